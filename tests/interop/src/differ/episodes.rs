//! The steps of live mode.
//!
//! Random commands would soon leave PGs inactive and clients blocked on both sides, after which nothing more is learned. So
//! live steps come in episodes, each of which leaves the cluster able to serve I/O.

mod filesystem;
mod maintenance;
mod manager;

use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use super::live::OSDS;
use super::pair::Pair;
use super::step::{Event, Step};

/// Number of episodes in [`basic`].
const BASIC: usize = 26;

/// Probability that a monitor restarts during an episode.
const RESTART_PROBABILITY: f64 = 0.25;

/// Generates an episode's steps, given a new name for the pools or other things that it creates.
type Episode = fn(&mut ChaCha8Rng, &str) -> Vec<Step>;

/// Draws episodes at random, and each of them once before it repeats one.
#[derive(Default)]
pub(super) struct Episodes {
    left: Vec<usize>,
}

impl Episodes {
    /// Generates the next episode of steps.
    pub(super) fn next(&mut self, rng: &mut ChaCha8Rng, pair: &Pair, mons: &[&str]) -> Vec<Step> {
        let others = [filesystem::EPISODES, manager::EPISODES, maintenance::EPISODES].concat();
        if self.left.is_empty() {
            self.left = (0..BASIC + others.len()).collect();
            self.left.shuffle(rng);
        }
        let (number, name) =
            (self.left.pop().unwrap_or_default(), format!("n{}", rng.random_range(0..1_000_000)));
        let mut steps = match number.checked_sub(BASIC) {
            Some(index) => others[index](rng, &name),
            None => basic(number, name, rng, pair, mons),
        };
        if rng.random_bool(RESTART_PROBABILITY) {
            steps.insert(rng.random_range(1..=steps.len()), Step::restart_monitor(rng, mons));
        }
        steps
    }
}

/// Generates one of the episodes on OSD failures, pools and snapshots.
fn basic(number: usize, name: String, rng: &mut ChaCha8Rng, pair: &Pair, mons: &[&str]) -> Vec<Step> {
    let id = rng.random_range(0..OSDS);
    let (osd, ids) = (format!("osd.{id}"), json!([id.to_string()]));
    let command = Step::command;
    let event = |event| Step::Event { event, daemon: osd.clone() };
    let write = |pool: &str, text: &str| Step::call("write", vec![json!(pool), json!("object"), json!(text)]);
    let fill = |kind: &str| Step::call("fill_osd", vec![json!(id), json!(kind)]);
    let delete = |pool: &str| Step::call("delete_pool", vec![json!(pool)]);
    let pgs = pair.state().of("osd dump")["pools"][0]["pg_num"].as_u64().unwrap_or(1);
    match number {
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
            call("remove_cephfs_snap", &[&name]),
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
        8 => vec![Step::restart_monitor(rng, mons)],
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
        14 => vec![event(Event::Kill), write("p0", &name), event(Event::Start)],
        15 => vec![event(Event::Pause), write("p0", &name)],
        16 => {
            let has_weight =
                |weight: u8| Step::call("has_state", vec![json!(id), json!("in"), json!(weight)]);
            let mut steps = vec![event(Event::Stop), has_weight(0)];
            if rng.random_bool(0.5) {
                steps.push(command(
                    json!({"prefix": "osd destroy-actual", "id": id, "yes_i_really_mean_it": true}),
                ));
                steps.push(event(Event::Recreate));
            }
            steps.extend([event(Event::Start), has_weight(1)]);
            with_option("mon", "mon_osd_down_out_interval", "3", steps)
        }
        17 => vec![
            command(json!({"prefix": "osd out", "ids": ids})),
            event(Event::Stop),
            command(json!({"prefix": "osd destroy-actual", "id": id, "yes_i_really_mean_it": true})),
            event(Event::Recreate),
            command(json!({"prefix": "osd in", "ids": ids})),
        ],
        18 => vec![
            Step::Event { event: Event::Restart, daemon: "mds.m".into() },
            call("write_file", &["/file", &name]),
        ],
        19 => vec![
            command(json!({"prefix": "mds fail", "role_or_gid": "f0:0"})),
            call("write_file", &["/file", &name]),
        ],
        20 => {
            let words = [
                json!({"prefix": "pg stat"}),
                json!({"prefix": "osd df"}),
                json!({"prefix": "config show", "who": "mon.a"}),
            ];
            vec![self::event(Event::Restart, "mgr.x"), relayed(json!(words.choose(rng)))]
        }
        21 => exceeded_quota(&name),
        22 => vec![
            call("create_pool", &[&name]),
            call("create_self_managed_snap", &[&name]),
            call("write", &[&name, "object", "data"]),
            Step::call("remove_self_managed_snap", vec![json!(name), json!(2)]),
            call("purges_snaps", &[]),
            delete(&name),
        ],
        23 => vec![
            command(json!({"prefix": "osd crush weight-set create-compat"})),
            command(json!({"prefix": "osd crush weight-set reweight-compat", "item": osd, "weight": [0.5]})),
            command(
                json!({"prefix": "osd crush move", "name": host(pair), "args": ["rack=rack0", "root=default"]}),
            ),
            command(json!({"prefix": "osd crush move", "name": host(pair), "args": ["root=default"]})),
            command(json!({"prefix": "osd crush weight-set rm-compat"})),
        ],
        24 => {
            let pgid = format!("1.{:x}", rng.random_range(0..pgs));
            vec![
                command(json!({"prefix": "osd set-require-min-compat-client", "version": "luminous"})),
                command(json!({"prefix": "osd pg-upmap", "pgid": pgid, "id": [id, (id + 1) % OSDS]})),
                command(json!({"prefix": "osd out", "ids": ids})),
                command(json!({"prefix": "osd in", "ids": ids})),
            ]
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

fn event(event: Event, daemon: &str) -> Step {
    Step::Event { event, daemon: daemon.to_owned() }
}

/// Sends a command of the manager to the monitor, until it succeeds.
fn relayed(command: Value) -> Step {
    Step::call("manager_command", vec![command])
}

fn has_check(code: &str, is_raised: bool) -> Step {
    Step::call("has_check", vec![json!(code), json!(is_raised)])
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
    let is_full =
        |is_set: bool| Step::call("has_flag", vec![json!(pool), json!("full_quota"), json!(is_set)]);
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

/// Returns the name of the host bucket, which the OSDs have created.
fn host(pair: &Pair) -> Value {
    let mut buckets = pair.state().of("osd crush dump")["buckets"].as_array().into_iter().flatten();
    buckets.find(|bucket| bucket["type_name"] == "host").map(|host| host["name"].clone()).unwrap_or_default()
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
