//! Episodes on pools, their PGs and their snapshots.

use rand::RngExt;
use serde_json::json;

use super::{Draw, Episode, call, event, has_flag, on_osd, set_pool};
use crate::differ::live::OSDS;
use crate::differ::step::{Event, Step};

pub(super) const EPISODES: &[Episode] = &[
    |draw| vec![Step::command(json!({"prefix": "pg repeer", "pgid": any_pg(draw)}))],
    |draw| vec![set_pool("p0", "pg_num", &draw.rng.random_range(3..=6).to_string())],
    upmap_to_an_out_osd,
    jerasure,
    // Ceph 20 rejects clay with m=1. With four chunks on three OSDs the PGs are undersized, but active.
    |draw| erasure_coded(draw.name, "plugin=clay k=2 m=2 crush-failure-domain=osd"),
    erasure_code_plugins,
    |draw| pool_snapshot(draw.name),
    |draw| self_managed_snapshot(draw.name),
    |draw| snapshot_behind_tier(draw.name),
    |draw| exceeded_quota(draw.name),
    |draw| guards_of_used_pool(draw.name),
];

/// Plugins besides jerasure, each with a profile of three chunks.
const PLUGIN_PROFILES: [(&str, &str); 3] = [
    ("isa", "k=2 m=1 crush-failure-domain=osd"),
    ("shec", "k=2 m=1 c=1 crush-failure-domain=osd"),
    ("lrc", r#"mapping=DD_ layers=[["DDc",""]] crush-steps=[["choose","osd",0]]"#),
];

/// Returns a PG of the pool `p0`.
fn any_pg(draw: &mut Draw<'_>) -> String {
    let pg_num = draw.state.of("osd dump")["pools"][0]["pg_num"].as_u64().unwrap_or(1);
    format!("1.{:x}", draw.rng.random_range(0..pg_num))
}

fn upmap_to_an_out_osd(draw: &mut Draw<'_>) -> Vec<Step> {
    let osds = [draw.osd, (draw.osd + 1) % OSDS];
    vec![
        Step::command(json!({"prefix": "osd set-require-min-compat-client", "version": "luminous"})),
        Step::command(json!({"prefix": "osd pg-upmap", "pgid": any_pg(draw), "id": osds})),
        on_osd("osd out", draw.osd),
        on_osd("osd in", draw.osd),
    ]
}

/// Creates a profile and a pool with the same name, and writes an object.
fn create_erasure_coded(name: &str, profile: &str) -> Vec<Step> {
    let profile: Vec<&str> = profile.split(' ').collect();
    vec![
        Step::command(json!({"prefix": "osd erasure-code-profile set", "name": name, "profile": profile})),
        Step::command(
            json!({"prefix": "osd pool create", "pool": name, "pool_type": "erasure", "erasure_code_profile": name}),
        ),
        call("write", &[name, "object", "data"]),
    ]
}

/// Deletes a pool with its CRUSH rule and its profile.
fn delete_erasure_coded(name: &str) -> [Step; 3] {
    [
        call("delete_pool", &[name]),
        Step::command(json!({"prefix": "osd crush rule rm", "name": name})),
        Step::command(json!({"prefix": "osd erasure-code-profile rm", "name": name})),
    ]
}

fn erasure_coded(name: &str, profile: &str) -> Vec<Step> {
    let mut steps = create_erasure_coded(name, profile);
    steps.push(call("read", &[name, "object"]));
    steps.extend(delete_erasure_coded(name));
    steps
}

fn jerasure(draw: &mut Draw<'_>) -> Vec<Step> {
    let technique = ["reed_sol_van", "cauchy_good", "cauchy_orig"][draw.rng.random_range(0..3_usize)];
    erasure_coded(
        draw.name,
        &format!("plugin=jerasure k=2 m=1 crush-failure-domain=osd technique={technique}"),
    )
}

/// Writes to a pool for each of [`PLUGIN_PROFILES`], and reads while an OSD is down.
fn erasure_code_plugins(draw: &mut Draw<'_>) -> Vec<Step> {
    let osd = format!("osd.{}", draw.osd);
    let pools = PLUGIN_PROFILES.map(|(plugin, _)| format!("{}-{plugin}", draw.name));
    let mut steps = Vec::new();
    for (pool, (plugin, profile)) in pools.iter().zip(PLUGIN_PROFILES) {
        steps.extend(create_erasure_coded(pool, &format!("plugin={plugin} {profile}")));
    }
    steps.push(event(Event::Stop, &osd));
    steps.extend(pools.iter().map(|pool| call("read", &[pool.as_str(), "object"])));
    steps.push(event(Event::Start, &osd));
    steps.extend(pools.iter().flat_map(|pool| delete_erasure_coded(pool)));
    steps
}

fn pool_snapshot(name: &str) -> Vec<Step> {
    vec![
        call("write", &["p0", "object", "before"]),
        call("create_snap", &["p0", name]),
        call("write", &["p0", "object", "after"]),
        call("read", &["p0", "object", name]),
        call("remove_snap", &["p0", name]),
    ]
}

fn self_managed_snapshot(pool: &str) -> Vec<Step> {
    vec![
        call("create_pool", &[pool]),
        call("create_self_managed_snap", &[pool]),
        call("write", &[pool, "object", "data"]),
        Step::call("remove_self_managed_snap", vec![json!(pool), json!(2)]),
        call("purges_snaps", &[]),
        call("delete_pool", &[pool]),
    ]
}

fn snapshot_behind_tier(base: &str) -> Vec<Step> {
    let cache = format!("{base}-cache");
    vec![
        call("create_pool", &[base]),
        call("create_pool", &[&cache]),
        Step::command(
            json!({"prefix": "osd tier add-cache", "pool": base, "tierpool": cache, "size": 1 << 30}),
        ),
        call("write", &[base, "object", "before"]),
        call("create_snap", &[base, "s"]),
        call("write", &[base, "object", "after"]),
        call("read", &[base, "object", "s"]),
        Step::command(json!({"prefix": "osd tier remove-overlay", "pool": base})),
        Step::command(json!({"prefix": "osd tier remove", "pool": base, "tierpool": cache})),
        call("delete_pool", &[&cache]),
        call("delete_pool", &[base]),
    ]
}

/// Fills a pool up to its quota, and raises the quota.
fn exceeded_quota(pool: &str) -> Vec<Step> {
    let quota = |val| {
        Step::command(
            json!({"prefix": "osd pool set-quota", "pool": pool, "field": "max_objects", "val": val}),
        )
    };
    let is_full = |is_set: bool| has_flag(pool, "full_quota", is_set);
    vec![
        call("create_pool", &[pool]),
        call("write", &[pool, "object", "data"]),
        quota("1"),
        is_full(true),
        quota("0"),
        is_full(false),
        call("write", &[pool, "other", "data"]),
        call("delete_pool", &[pool]),
    ]
}

/// Tries commands that must be rejected for a pool with objects.
fn guards_of_used_pool(pool: &str) -> Vec<Step> {
    vec![
        call("create_pool", &[pool]),
        call("write", &[pool, "object", "data"]),
        call("has_objects", &[pool]),
        Step::command(json!({"prefix": "fs new", "fs_name": pool, "metadata": pool, "data": "p0"})),
        Step::command(json!({"prefix": "osd tier add", "pool": "p0", "tierpool": pool})),
        call("delete_pool", &[pool]),
    ]
}
