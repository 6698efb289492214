//! Episodes on an administrator's routine work with OSDs and pools.

use rand::RngExt;
use serde_json::json;

use super::{Episode, call, event, on_osd, relayed, set_pool};
use crate::differ::live::OSDS;
use crate::differ::step::{Event, Step};

pub(super) const EPISODES: &[Episode] = &[
    |draw| kept_down(draw.rng.random_bool(0.5), draw.osd, draw.name),
    |draw| purged_and_created(draw.osd),
    |draw| device_class(draw.osd, draw.name),
    |draw| host_maintenance(draw.osd, draw.name),
    |draw| upmap_and_size(draw.osd, draw.name),
    |draw| renamed_pool(draw.name),
];

fn flag(verb: &str, key: &str) -> Step {
    Step::command(json!({"prefix": format!("osd {verb}"), "key": key}))
}

/// Marks a running OSD down while `noup` is set, for the cluster or for that OSD.
fn kept_down(is_global: bool, id: usize, text: &str) -> Vec<Step> {
    let [set, unset] = match is_global {
        true => [flag("set", "noup"), flag("unset", "noup")],
        false => [on_osd("osd add-noup", id), on_osd("osd rm-noup", id)],
    };
    vec![set, on_osd("osd down", id), call("write", &["p0", "object", text]), unset]
}

/// Removes an OSD as cephadm does, and creates it again while `noin` is set.
fn purged_and_created(id: usize) -> Vec<Step> {
    let osd = format!("osd.{id}");
    vec![
        on_osd("osd out", id),
        relayed(json!({"prefix": "osd safe-to-destroy", "ids": [id.to_string()]})),
        event(Event::Stop, &osd),
        Step::command(json!({"prefix": "osd purge-actual", "id": id, "yes_i_really_mean_it": true})),
        flag("set", "noin"),
        event(Event::Recreate, &osd),
        flag("unset", "noin"),
        on_osd("osd in", id),
    ]
}

/// Moves a pool to a device class that all OSDs but one have, and back.
fn device_class(excluded: usize, name: &str) -> Vec<Step> {
    let ids: Vec<String> = (0..OSDS).filter(|id| *id != excluded).map(|id| id.to_string()).collect();
    let rule = json!({
        "prefix": "osd crush rule create-replicated", "name": name, "root": "default", "type": "osd", "class": name,
    });
    let remove_class = Step::command(json!({"prefix": "osd crush rm-device-class", "ids": ids}));
    vec![
        remove_class.clone(),
        Step::command(json!({"prefix": "osd crush set-device-class", "class": name, "ids": ids})),
        Step::command(rule),
        set_pool("p0", "crush_rule", name),
        call("write", &["p0", "object", name]),
        set_pool("p0", "crush_rule", "replicated_rule"),
        Step::command(json!({"prefix": "osd crush rule rm", "name": name})),
        remove_class,
    ]
}

/// Stops an OSD under `noout`, as cephadm and Rook do.
fn host_maintenance(id: usize, text: &str) -> Vec<Step> {
    let osd = format!("osd.{id}");
    let group = |prefix: &str| Step::command(json!({"prefix": prefix, "flags": "noout", "who": ["default"]}));
    vec![
        relayed(json!({"prefix": "osd ok-to-stop", "ids": [id.to_string()]})),
        group("osd set-group"),
        event(Event::Stop, &osd),
        call("write", &["p0", "object", text]),
        event(Event::Start, &osd),
        group("osd unset-group"),
    ]
}

/// Changes the size of a pool whose PG has upmap entries, some of which then no longer apply.
fn upmap_and_size(id: usize, pool: &str) -> Vec<Step> {
    let for_pg = |prefix: &str, ids| Step::command(json!({"prefix": prefix, "pgid": "1.0", "id": ids}));
    vec![
        Step::command(json!({"prefix": "osd set-require-min-compat-client", "version": "luminous"})),
        for_pg("osd pg-upmap-items", [id, (id + 1) % OSDS]),
        set_pool("p0", "size", "3"),
        call("write", &["p0", "object", pool]),
        set_pool("p0", "size", "2"),
        Step::command(json!({"prefix": "osd rm-pg-upmap-items", "pgid": "1.0"})),
    ]
}

fn renamed_pool(pool: &str) -> Vec<Step> {
    let renamed = format!("{pool}-renamed");
    vec![
        call("create_pool", &[pool]),
        call("write", &[pool, "object", "data"]),
        set_pool(pool, "pg_num", "8"),
        Step::command(json!({"prefix": "osd pool rename", "srcpool": pool, "destpool": renamed})),
        call("read", &[&renamed, "object"]),
        set_pool(&renamed, "nodelete", "true"),
        call("delete_pool", &[&renamed]),
        set_pool(&renamed, "nodelete", "false"),
        call("delete_pool", &[&renamed]),
    ]
}
