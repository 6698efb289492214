//! Episodes on OSDs that fail, fill up or are replaced. Each ends with all OSDs up and in.

use rand::RngExt;
use rand::seq::IndexedRandom;
use serde_json::{Value, json};

use super::{Draw, Episode, call, event, has_flag, on_osd, with_option};
use crate::differ::live::OSDS;
use crate::differ::step::{Event, Step};

pub(super) const EPISODES: &[Episode] = &[
    |draw| vec![draw.event(Event::Stop), draw.write(), draw.event(Event::Start)],
    |draw| vec![draw.event(Event::Kill), draw.write(), draw.event(Event::Start)],
    |draw| vec![draw.event(Event::Pause), draw.write()],
    |draw| vec![on_osd("osd out", draw.osd), on_osd("osd in", draw.osd)],
    filled,
    full_and_out,
    full_maps_requested,
    config_mask,
    host_mask,
    class_mask,
    trimmed_while_down,
    |draw| trimmed_with_lost_pg(draw.name),
    marked_out_automatically,
    |draw| subtree_down(draw, "zone", "rack"),
    |draw| subtree_down(draw, "host", "host"),
    |_| marked_out_between_elections(),
    replaced,
    host_moved_with_weight_set,
    primary_affinity,
];

/// The option that config masks set, and its default.
const MASKED_OPTION: &str = "osd_max_trimming_pgs";
const MASKED_DEFAULT: &str = "2";

/// The ID of an OSD that never runs.
const SPARE: usize = OSDS;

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

    /// Returns the name of the host that has all OSDs.
    fn host(&self) -> String {
        let buckets = self.state.of("osd crush dump")["buckets"].as_array().into_iter().flatten();
        let hosts = buckets.filter(|bucket| bucket["type_name"] == "host");
        // The shadow buckets of device classes have a tilde.
        let mut names = hosts.filter_map(|host| host["name"].as_str());
        names.find(|name| !name.contains('~')).unwrap_or_default().to_owned()
    }
}

fn is_in(id: usize, expected: bool) -> Step {
    Step::call("has_state", vec![json!(id), json!("in"), json!(u8::from(expected))])
}

fn has_masked_option(id: usize, value: &str) -> Step {
    Step::call("has_option", vec![json!(id), json!(MASKED_OPTION), json!(value)])
}

/// Adds the OSD [`SPARE`] to the map for the duration of some steps. It is down, and outside the CRUSH map.
fn with_spare(mut steps: Vec<Step>) -> Vec<Step> {
    let uuid = "ffffffff-0000-4000-8000-000000000000";
    steps.insert(0, Step::command(json!({"prefix": "osd new", "uuid": uuid, "id": SPARE})));
    steps.push(Step::command(
        json!({"prefix": "osd purge-actual", "id": SPARE, "yes_i_really_mean_it": true}),
    ));
    steps.push(Step::command(json!({"prefix": "osd setmaxosd", "newmax": OSDS})));
    steps
}

/// Has the monitor trim OSD maps as early as it may, for the duration of some steps.
fn with_early_trimming(steps: Vec<Step>) -> Vec<Step> {
    with_option("mon", "mon_min_osdmap_epochs", "2", with_option("mon", "paxos_service_trim_min", "1", steps))
}

fn filled(draw: &mut Draw<'_>) -> Vec<Step> {
    let state = ["nearfull", "backfillfull", "full"].choose(draw.rng);
    vec![
        Step::call("fill_osd", vec![json!(draw.osd), json!(state)]),
        draw.event(Event::Stop),
        draw.event(Event::Start),
    ]
}

/// A full OSD that is down and out no longer blocks writes to its pools.
fn full_and_out(draw: &mut Draw<'_>) -> Vec<Step> {
    vec![
        Step::call("fill_osd", vec![json!(draw.osd), json!("full")]),
        has_flag("p0", "full", true),
        draw.event(Event::Stop),
        on_osd("osd out", draw.osd),
        has_flag("p0", "full", false),
        draw.write(),
        draw.event(Event::Start),
        on_osd("osd in", draw.osd),
    ]
}

fn full_maps_requested(draw: &mut Draw<'_>) -> Vec<Step> {
    let check = Step::call("gets_full_maps", vec![json!(draw.osd)]);
    let steps = vec![check, draw.event(Event::Stop), draw.event(Event::Start)];
    with_option(&draw.osd_name(), "osd_inject_bad_map_crc_probability", "1", steps)
}

fn config_mask(draw: &mut Draw<'_>) -> Vec<Step> {
    let value = draw.rng.random_range(3..100).to_string();
    with_option("osd/root:default", MASKED_OPTION, &value, vec![has_masked_option(draw.osd, &value)])
}

/// An OSD gets the option of its host, and not that of another host.
fn host_mask(draw: &mut Draw<'_>) -> Vec<Step> {
    let who = format!("osd/host:{}", draw.host());
    let mut steps = with_option(&who, MASKED_OPTION, "3", vec![has_masked_option(draw.osd, "3")]);
    steps.push(has_masked_option(draw.osd, MASKED_DEFAULT));
    with_option(&format!("osd/host:{}", draw.name), MASKED_OPTION, "4", steps)
}

/// Only the OSD with a device class gets the option of that class.
fn class_mask(draw: &mut Draw<'_>) -> Vec<Step> {
    let ids = [draw.osd.to_string()];
    let remove_class = on_osd("osd crush rm-device-class", draw.osd);
    let set_class = |class: &str| {
        Step::command(json!({"prefix": "osd crush set-device-class", "class": class, "ids": ids}))
    };
    let previous = draw.state.of("osd crush dump")["devices"][draw.osd].get("class").and_then(Value::as_str);
    let checks =
        vec![has_masked_option(draw.osd, "5"), has_masked_option((draw.osd + 1) % OSDS, MASKED_DEFAULT)];
    let mut steps = vec![remove_class.clone(), set_class(draw.name)];
    steps.extend(with_option(&format!("osd/class:{}", draw.name), MASKED_OPTION, "5", checks));
    steps.push(remove_class);
    steps.extend(previous.map(set_class));
    steps
}

/// The OSD stops first: ceph-mon 16 does not trim past the last beacon of an OSD that was out already.
fn trimmed_while_down(draw: &mut Draw<'_>) -> Vec<Step> {
    let steps = vec![
        draw.event(Event::Stop),
        on_osd("osd out", draw.osd),
        call("trims_maps", &[]),
        draw.event(Event::Start),
        on_osd("osd in", draw.osd),
    ];
    with_early_trimming(steps)
}

/// Trimming stops while a PG is lost, and continues when its OSD returns.
fn trimmed_with_lost_pg(pool: &str) -> Vec<Step> {
    with_early_trimming(vec![
        Step::command(json!({"prefix": "osd pool create", "pool": pool, "pg_num": 1})),
        Step::command(
            json!({"prefix": "osd pool set", "pool": pool, "var": "size", "val": "1", "yes_i_really_mean_it": true}),
        ),
        call("write", &[pool, "object", "data"]),
        call("trims_maps", &[]),
        call("keeps_maps_of_lost_pg", &[pool]),
        call("read", &[pool, "object"]),
        call("trims_maps", &[]),
        call("delete_pool", &[pool]),
    ])
}

fn marked_out_automatically(draw: &mut Draw<'_>) -> Vec<Step> {
    let mut steps = vec![draw.event(Event::Stop), is_in(draw.osd, false)];
    if draw.rng.random_bool(0.5) {
        steps.extend([draw.destroy(), draw.event(Event::Recreate)]);
    }
    steps.extend([draw.event(Event::Start), is_in(draw.osd, true)]);
    with_option("mon", "mon_osd_down_out_interval", "3", steps)
}

/// The only OSD in a bucket of type `kind` stays in while it is down. [`SPARE`] goes down later and is marked out, which
/// shows that the interval has expired.
fn subtree_down(draw: &Draw<'_>, kind: &str, limit: &str) -> Vec<Step> {
    let move_osd = |bucket: String| {
        Step::command(
            json!({"prefix": "osd crush move", "name": draw.osd_name(), "args": [bucket, "root=default"]}),
        )
    };
    let checks = vec![is_in(SPARE, false), is_in(draw.osd, true)];
    let mut while_down = vec![on_osd("osd in", SPARE)];
    while_down.extend(with_option("mon", "mon_osd_down_out_interval", "3", checks));
    let mut steps = vec![move_osd(format!("{kind}={}", draw.name)), draw.event(Event::Stop)];
    steps.extend(with_spare(while_down));
    // An OSD moves itself back to its host when it starts.
    steps.push(draw.event(Event::Start));
    steps.push(Step::command(json!({"prefix": "osd crush rm", "name": draw.name})));
    // An OSD that was laggy in an earlier episode would get a longer interval than the spare.
    let steps = with_option("mon", "mon_osd_adjust_down_out_interval", "false", steps);
    with_option("mon", "mon_osd_down_out_subtree_limit", limit, steps)
}

/// Elections do not restart the down-to-out timer.
fn marked_out_between_elections() -> Vec<Step> {
    let check = Step::call("marks_out_between_elections", vec![json!(SPARE)]);
    let mut steps = vec![on_osd("osd out", SPARE)];
    steps.extend(with_option("mon", "mon_osd_down_out_interval", "10", vec![check]));
    with_spare(steps)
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
    let host = draw.host();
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
