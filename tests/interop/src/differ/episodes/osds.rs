//! Episodes on OSDs that fail, fill up or are replaced. Each ends with all OSDs up and in.

use rand::RngExt;
use rand::seq::IndexedRandom;
use serde_json::json;

use super::{Draw, Episode, call, event, on_osd, with_option};
use crate::differ::step::{Event, Step};

pub(super) const EPISODES: &[Episode] = &[
    |draw| vec![draw.event(Event::Stop), draw.write(), draw.event(Event::Start)],
    |draw| vec![draw.event(Event::Kill), draw.write(), draw.event(Event::Start)],
    |draw| vec![draw.event(Event::Pause), draw.write()],
    |draw| vec![on_osd("osd out", draw.osd), on_osd("osd in", draw.osd)],
    filled,
    full_maps_requested,
    config_mask,
    trimmed_while_down,
    marked_out_automatically,
    replaced,
    host_moved_with_weight_set,
    primary_affinity,
];

impl Draw<'_> {
    fn osd_name(&self) -> String {
        format!("osd.{}", self.osd)
    }

    fn event(&self, kind: Event) -> Step {
        event(kind, &self.osd_name())
    }

    fn write(&self) -> Step {
        call("write", &["p0", "object", self.name])
    }

    fn destroy(&self) -> Step {
        Step::command(json!({"prefix": "osd destroy-actual", "id": self.osd, "yes_i_really_mean_it": true}))
    }
}

fn filled(draw: &mut Draw<'_>) -> Vec<Step> {
    let state = ["nearfull", "backfillfull", "full"].choose(draw.rng);
    vec![
        Step::call("fill_osd", vec![json!(draw.osd), json!(state)]),
        draw.event(Event::Stop),
        draw.event(Event::Start),
    ]
}

fn full_maps_requested(draw: &mut Draw<'_>) -> Vec<Step> {
    let check = Step::call("gets_full_maps", vec![json!(draw.osd)]);
    let steps = vec![check, draw.event(Event::Stop), draw.event(Event::Start)];
    with_option(&draw.osd_name(), "osd_inject_bad_map_crc_probability", "1", steps)
}

fn config_mask(draw: &mut Draw<'_>) -> Vec<Step> {
    let (option, value) = ("osd_max_trimming_pgs", draw.rng.random_range(3..100).to_string());
    let check = Step::call("has_option", vec![json!(draw.osd), json!(option), json!(value)]);
    with_option("osd/root:default", option, &value, vec![check])
}

fn trimmed_while_down(draw: &mut Draw<'_>) -> Vec<Step> {
    let steps = vec![
        on_osd("osd out", draw.osd),
        draw.event(Event::Stop),
        call("trims_maps", &[]),
        draw.event(Event::Start),
        on_osd("osd in", draw.osd),
    ];
    with_option("mon", "mon_min_osdmap_epochs", "2", with_option("mon", "paxos_service_trim_min", "1", steps))
}

fn marked_out_automatically(draw: &mut Draw<'_>) -> Vec<Step> {
    let [is_out, is_in] =
        [0, 1].map(|value| Step::call("has_state", vec![json!(draw.osd), json!("in"), json!(value)]));
    let mut steps = vec![draw.event(Event::Stop), is_out];
    if draw.rng.random_bool(0.5) {
        steps.extend([draw.destroy(), draw.event(Event::Recreate)]);
    }
    steps.extend([draw.event(Event::Start), is_in]);
    with_option("mon", "mon_osd_down_out_interval", "3", steps)
}

fn replaced(draw: &mut Draw<'_>) -> Vec<Step> {
    vec![
        on_osd("osd out", draw.osd),
        draw.event(Event::Stop),
        draw.destroy(),
        draw.event(Event::Recreate),
        on_osd("osd in", draw.osd),
    ]
}

fn host_moved_with_weight_set(draw: &mut Draw<'_>) -> Vec<Step> {
    let mut buckets = draw.state.of("osd crush dump")["buckets"].as_array().into_iter().flatten();
    let host = buckets.find(|bucket| bucket["type_name"] == "host").map(|host| &host["name"]);
    let commands = [
        json!({"prefix": "osd crush weight-set create-compat"}),
        json!({"prefix": "osd crush weight-set reweight-compat", "item": draw.osd_name(), "weight": [0.5]}),
        json!({"prefix": "osd crush move", "name": host, "args": ["rack=rack0", "root=default"]}),
        json!({"prefix": "osd crush move", "name": host, "args": ["root=default"]}),
        json!({"prefix": "osd crush weight-set rm-compat"}),
    ];
    commands.map(Step::command).into()
}

fn primary_affinity(draw: &mut Draw<'_>) -> Vec<Step> {
    let weight = [0.0, 0.5, 1.0].choose(draw.rng);
    vec![Step::command(json!({"prefix": "osd primary-affinity", "id": draw.osd, "weight": weight}))]
}
