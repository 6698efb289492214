//! Episodes on MDS ranks and standbys. Each starts and ends with `mds.m` as the only MDS, active in `f0`.

use serde_json::json;

use super::{Episode, call, event, has_check, with_option};
use crate::differ::step::{Event, Step};

const ACTIVE: Option<&str> = Some("up:active");
const STANDBY: Option<&str> = Some("up:standby");
const STANDBY_REPLAY: Option<&str> = Some("up:standby-replay");

pub(super) const EPISODES: &[Episode] = &[
    |draw| {
        with_standby(
            [fail_over("m", "n", STANDBY, draw.name), fail_over("n", "m", STANDBY, draw.name)].concat(),
        )
    },
    |draw| with_standby(second_rank(draw.name)),
    |draw| with_standby(standby_replay(draw.name)),
    |draw| with_standby(affinity(draw.name)),
    |draw| with_standby(second_filesystem(draw.name)),
    |draw| failed_and_rejoined(draw.name),
    |draw| stopped_and_started(draw.name),
    |draw| missing_daemons(draw.name),
    |draw| second_data_pool(draw.name),
    |draw| snapshot(draw.name),
    |draw| vec![event(Event::Restart, "mds.m"), write(draw.name)],
    |draw| vec![Step::command(json!({"prefix": "mds fail", "role_or_gid": "f0:0"})), write(draw.name)],
];

fn has_state(mds: &str, state: Option<&str>) -> Step {
    Step::call("has_mds_state", vec![json!(mds), json!(state)])
}

fn set(var: &str, val: &str) -> Step {
    Step::command(json!({"prefix": "fs set", "fs_name": "f0", "var": var, "val": val}))
}

fn write(text: &str) -> Step {
    call("write_file", &["/file", text])
}

fn ok_to_stop(mds: &str) -> Step {
    Step::command(json!({"prefix": "mds ok-to-stop", "ids": [mds]}))
}

/// Runs `mds.n` for the duration of some steps, which leave it as a standby.
fn with_standby(steps: Vec<Step>) -> Vec<Step> {
    let start = vec![event(Event::Recreate, "mds.n"), has_state("n", STANDBY)];
    [start, steps, vec![event(Event::Stop, "mds.n"), has_state("n", None)]].concat()
}

/// Fails the active MDS, which respawns and comes back in the state `spare`.
fn fail_over(from: &str, to: &str, spare: Option<&str>, text: &str) -> Vec<Step> {
    vec![
        ok_to_stop(from),
        Step::command(json!({"prefix": "mds fail", "role_or_gid": from})),
        has_state(to, ACTIVE),
        has_state(from, spare),
        write(text),
    ]
}

fn second_rank(text: &str) -> Vec<Step> {
    vec![
        set("max_mds", "2"),
        has_state("n", ACTIVE),
        ok_to_stop("n"),
        write(text),
        Step::command(json!({"prefix": "mds fail", "role_or_gid": "f0:1"})),
        has_state("n", ACTIVE),
        set("max_mds", "1"),
        has_state("n", STANDBY),
    ]
}

fn standby_replay(text: &str) -> Vec<Step> {
    [
        vec![set("allow_standby_replay", "true"), has_state("n", STANDBY_REPLAY), ok_to_stop("n")],
        fail_over("m", "n", STANDBY_REPLAY, text),
        fail_over("n", "m", STANDBY_REPLAY, text),
        vec![set("allow_standby_replay", "false"), has_state("n", STANDBY)],
    ]
    .concat()
}

/// A standby with `mds_join_fs` replaces an active MDS without it.
fn affinity(text: &str) -> Vec<Step> {
    let replaces = |standby: &str, active: &str| {
        let steps = vec![has_state(standby, ACTIVE), has_state(active, STANDBY), write(text)];
        with_option(&format!("mds.{standby}"), "mds_join_fs", "f0", steps)
    };
    [replaces("n", "m"), replaces("m", "n")].concat()
}

fn second_filesystem(name: &str) -> Vec<Step> {
    let data = format!("{name}-data");
    let remove = Step::command(json!({"prefix": "fs rm", "fs_name": name, "yes_i_really_mean_it": true}));
    vec![
        call("create_pool", &[name]),
        call("create_pool", &[&data]),
        Step::command(json!({"prefix": "fs new", "fs_name": name, "metadata": name, "data": data})),
        has_state("n", ACTIVE),
        remove.clone(),
        call("delete_pool", &[name]),
        Step::command(json!({"prefix": "fs fail", "fs_name": name})),
        has_state("n", STANDBY),
        remove,
        call("delete_pool", &[name]),
        call("delete_pool", &[&data]),
    ]
}

fn failed_and_rejoined(text: &str) -> Vec<Step> {
    vec![
        Step::command(json!({"prefix": "fs fail", "fs_name": "f0"})),
        has_state("m", STANDBY),
        set("joinable", "true"),
        has_state("m", ACTIVE),
        write(text),
    ]
}

fn stopped_and_started(text: &str) -> Vec<Step> {
    vec![
        call("unmount", &[]),
        // With either monitor, a stopping MDS aborts if it purges a stray while it closes its journal.
        call("purge_strays", &["m"]),
        set("down", "true"),
        has_state("m", STANDBY),
        set("down", "false"),
        has_state("m", ACTIVE),
        write(text),
        // With either monitor, an MDS that replays this first journal segment hangs in a later rename.
        call("flush_journal", &["m"]),
    ]
}

/// Asks for a standby and for a rank that no MDS can fill.
fn missing_daemons(text: &str) -> Vec<Step> {
    vec![
        set("standby_count_wanted", "1"),
        has_check("MDS_INSUFFICIENT_STANDBY", true),
        set("max_mds", "2"),
        has_check("MDS_UP_LESS_THAN_MAX", true),
        ok_to_stop("m"),
        write(text),
        set("max_mds", "1"),
        set("standby_count_wanted", "0"),
    ]
}

fn second_data_pool(pool: &str) -> Vec<Step> {
    let command = |prefix: &str| Step::command(json!({"prefix": prefix, "fs_name": "f0", "pool": pool}));
    vec![
        call("create_pool", &[pool]),
        command("fs add_data_pool"),
        call("mkdir", &[&format!("/.snap/{pool}")]),
        call("remove_cephfs_snap", &[pool]),
        call("delete_pool", &[pool]),
        command("fs rm_data_pool"),
        call("delete_pool", &[pool]),
    ]
}

fn snapshot(name: &str) -> Vec<Step> {
    vec![call("mkdir", &[&format!("/.snap/{name}")]), write(name), call("remove_cephfs_snap", &[name])]
}
