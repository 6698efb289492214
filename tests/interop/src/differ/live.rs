//! Live mode: each cluster has Ceph's OSDs, a manager and an MDS.
//!
//! Random commands would soon leave PGs inactive and clients blocked on both sides, after which nothing more is learned. So
//! live steps come in episodes, each of which leaves the cluster able to serve I/O.

use anyhow::Result;
use moncluster_wait as wait;
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use super::pair::Pair;
use super::side::Side;
use super::step::{Event, Step};
use crate::daemons::{self, DAEMON_TIMEOUT, active_ranks};

const OSDS: usize = 3;

/// Returns the live settings: daemons report often, and the manager changes nothing by itself but `pg_num` and
/// `pgp_num`.
pub(super) fn settings() -> String {
    let own = "osd pool default size = 2\nosd heartbeat interval = 1\nosd mon report interval = 1\n\
        osd beacon report interval = 5\nosd fast shutdown = false\nosd op queue = wpq\nosd crush initial weight = 1\n\
        osd heartbeat grace = 60\nmgr stats period = 1\nmgr tick period = 1\nmon tick interval = 1\nmds tick interval = 1\n\
        mgr initial modules = iostat\nmon warn on pool no app = false\nmds standby count wanted = 0\n\
        enable availability tracking = true\n\
        mds beacon grace = 3600\nmon mgr beacon grace = 3600\nmon osd report timeout = 3600\nmon session timeout = 3600\n";
    format!("{}{own}", daemons::SETTINGS)
}

/// Starts the daemons of both clusters, and creates the pool `p0` and a file system.
pub(super) fn deploy(mut sides: [&mut Side; 2], release: u8) -> Result<()> {
    for side in &mut sides {
        for (name, value) in
            [("mgr/balancer/active", "false"), ("mgr/devicehealth/enable_monitoring", "false")]
        {
            side.command(
                json!({"prefix": "config set", "who": "mgr", "name": name, "value": value, "force": true}),
            )?;
        }
        for pool in ["p0", "meta", "data"] {
            side.command(json!({"prefix": "osd pool create", "pool": pool}))?;
        }
        side.command(json!({"prefix": "fs new", "fs_name": "f0", "metadata": "meta", "data": "data"}))?;
        if release == 16 {
            // The manager would create this only if an OSD map reaches it before it has read its options.
            let pool = "device_health_metrics";
            side.command(json!({"prefix": "osd pool create", "pool": pool, "pg_num": 1}))?;
            side.command(
                json!({"prefix": "osd pool application enable", "pool": pool, "app": "mgr_devicehealth"}),
            )?;
        }
        side.daemons.new_manager(&side.cluster, "x")?;
        // One at a time, so that both CRUSH maps list them in the same order.
        for id in 0..OSDS {
            side.daemons.new_osd(&side.cluster, id)?;
            wait::until("an OSD to boot", DAEMON_TIMEOUT, || {
                Ok(daemons::up(id as u64 + 1)(&status(side)?).then_some(()))
            })?;
        }
        side.daemons.new_mds(&side.cluster, "m")?;
    }
    // The manager creates a pool of its own once there are enough OSDs.
    for side in sides {
        wait::until("the manager's pool", DAEMON_TIMEOUT, || {
            Ok((status(side)?["pgmap"]["num_pools"] == 4).then_some(()))
        })?;
    }
    Ok(())
}

fn status(side: &mut Side) -> Result<Value> {
    Ok(serde_json::from_str(&side.command(json!({"prefix": "status", "format": "json"}))?)?)
}

/// Returns what a cluster is still busy with, as of its last observation, or `None` if it is idle.
pub(super) fn activity(side: &mut Side) -> Result<Option<String>> {
    let status = status(side)?;
    let map = side.state.of("osd dump");
    let list = |name: &str| map[name].as_array().into_iter().flatten();
    if let Some(osd) =
        list("osds").find(|osd| (osd["up"] == 1) != side.daemons.is_running(&format!("osd.{}", osd["osd"])))
    {
        return Ok(Some(format!("osd.{} has up = {}", osd["osd"], osd["up"])));
    }
    let is_resizing = |pool: &&Value| {
        pool["pg_num"] != pool["pg_num_target"] || pool["pg_placement_num"] != pool["pg_placement_num_target"]
    };
    if let Some(pool) = list("pools").find(is_resizing) {
        return Ok(Some(format!("pool {} has not reached its pg_num", pool["pool_name"])));
    }
    let states = &status["pgmap"]["pgs_by_state"];
    let is_quiet = |state: &&Value| {
        let name = state["state_name"].as_str().unwrap_or_default();
        name.starts_with("active")
            && !["recover", "backfill", "snaptrim"].iter().any(|busy| name.contains(busy))
    };
    let quiet: u64 =
        states.as_array().into_iter().flatten().filter(is_quiet).filter_map(|s| s["count"].as_u64()).sum();
    Ok(if quiet != list("pools").filter_map(|pool| pool["pg_num"].as_u64()).sum::<u64>() {
        Some(format!("PGs: {states}"))
    } else if active_ranks(&status).is_empty() {
        Some("no MDS is active".into())
    } else {
        None
    })
}

/// Generates the next episode of steps.
pub(super) fn episode(rng: &mut ChaCha8Rng, pair: &Pair) -> Vec<Step> {
    let (id, tag) = (rng.random_range(0..OSDS), rng.random_range(0..1_000_000));
    let (osd, ids, name) = (format!("osd.{id}"), json!([id.to_string()]), format!("n{tag}"));
    let command = Step::command;
    let event = |event| Step::Event { event, daemon: osd.clone() };
    let write = |pool: &str, text: &str| Step::call("write", vec![json!(pool), json!("object"), json!(text)]);
    let fill = |kind: &str| Step::call("fill_osd", vec![json!(id), json!(kind)]);
    let delete = |pool: &str| Step::call("delete_pool", vec![json!(pool)]);
    let pgs = pair.state().of("osd dump")["pools"][0]["pg_num"].as_u64().unwrap_or(1);
    match rng.random_range(0..15) {
        0 => vec![event(Event::Stop), write("p0", &name), event(Event::Start)],
        1 => vec![
            command(json!({"prefix": "osd out", "ids": ids})),
            command(json!({"prefix": "osd in", "ids": ids})),
        ],
        2 => {
            let kind = ["nearfull", "backfillfull", "full"].choose(rng).copied().unwrap_or_default();
            vec![fill(kind), event(Event::Stop), event(Event::Start)]
        }
        3 => {
            vec![command(json!({"prefix": "pg repeer", "pgid": format!("1.{:x}", rng.random_range(0..pgs))}))]
        }
        4 => {
            let pg_num = rng.random_range(3..=6).to_string();
            vec![command(json!({"prefix": "osd pool set", "pool": "p0", "var": "pg_num", "val": pg_num}))]
        }
        5 => vec![
            write("p0", "before"),
            Step::call("create_snap", vec![json!("p0"), json!(name)]),
            write("p0", "after"),
            Step::call("read", vec![json!("p0"), json!("object"), json!(name)]),
            Step::call("remove_snap", vec![json!("p0"), json!(name)]),
        ],
        6 => vec![
            Step::call("mkdir", vec![json!(format!("/.snap/{name}"))]),
            Step::call("write_file", vec![json!("/file"), json!(name)]),
            Step::call("rmdir", vec![json!(format!("/.snap/{name}"))]),
        ],
        7 => {
            let codes = ["technique=reed_sol_van", "technique=cauchy_good", "technique=cauchy_orig"];
            let profile =
                json!(["plugin=jerasure", "k=2", "m=1", "crush-failure-domain=osd", codes.choose(rng)]);
            vec![
                command(json!({"prefix": "osd erasure-code-profile set", "name": name, "profile": profile})),
                command(
                    json!({"prefix": "osd pool create", "pool": name, "pool_type": "erasure", "erasure_code_profile": name}),
                ),
                write(&name, "data"),
                Step::call("read", vec![json!(name), json!("object")]),
                delete(&name),
            ]
        }
        8 => vec![Step::Event { event: Event::Restart, daemon: "mon.a".into() }],
        9 => with_option(
            &osd,
            "osd_inject_bad_map_crc_probability",
            "1",
            vec![event(Event::Stop), event(Event::Start)],
        ),
        10 => {
            let (option, value) = ("osd_max_trimming_pgs", rng.random_range(3..100).to_string());
            let check = Step::call("has_option", vec![json!(id), json!(option), json!(value)]);
            with_option("osd/root:default", option, &value, vec![check])
        }
        11 => snapshot_behind_tier(&name),
        12 => guards_of_used_pool(&name),
        13 => {
            let mark = |prefix: &str| command(json!({"prefix": prefix, "ids": ids}));
            let trims = Step::call("trims_maps", Vec::new());
            let steps = vec![mark("osd out"), event(Event::Stop), trims, event(Event::Start), mark("osd in")];
            let steps = with_option("mon", "paxos_service_trim_min", "1", steps);
            with_option("mon", "mon_min_osdmap_epochs", "2", steps)
        }
        _ => {
            let weight = [0.0, 0.5, 1.0].choose(rng);
            vec![command(json!({"prefix": "osd primary-affinity", "id": id, "weight": weight}))]
        }
    }
}

/// Sets an option for the duration of some steps.
fn with_option(who: &str, name: &str, value: &str, mut steps: Vec<Step>) -> Vec<Step> {
    steps.insert(0, Step::command(json!({"prefix": "config set", "who": who, "name": name, "value": value})));
    steps.push(Step::command(json!({"prefix": "config rm", "who": who, "name": name})));
    steps
}

fn call(name: &str, args: &[&str]) -> Step {
    Step::call(name, args.iter().map(|arg| json!(arg)).collect())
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

/// Freezes all daemons. The maps still show them as running, but no longer change by themselves, so any command can follow.
pub(super) fn freeze() -> Vec<Step> {
    let commands = [
        // ceph-mon primes only if a background job has finished in time.
        json!({"prefix": "config set", "who": "mon", "name": "mon_osd_prime_pg_temp", "value": "false"}),
        json!({"prefix": "osd set-require-min-compat-client", "version": "reef", "yes_i_really_mean_it": true}),
        json!({"prefix": "osd pool create", "pool": "p1", "pool_type": "erasure"}),
    ];
    let freeze = Step::Event { event: Event::Freeze, daemon: String::new() };
    [freeze].into_iter().chain(commands.map(Step::command)).collect()
}
