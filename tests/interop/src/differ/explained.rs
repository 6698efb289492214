//! The tester's exclusions and their reasons. docs/reference/differences.md lists the deliberate differences for
//! users.

use serde_json::{Value, json};

use super::client::Reply;
use super::pair::Setup;
use super::state::State;
use super::step::Step;

/// Commands that are not generated, by their prefix or its first word.
const NOT_GENERATED: &[(&[&str], &str)] = &[
    (
        &["mon add", "mon rm", "mon remove", "mon set-addrs", "mon enable-msgr2"],
        "they change the members or their addresses, which the cases `leader` and `cli` cover",
    ),
    (&["mon set"], "it can lock the client out"),
    (&["nvme-gw"], "they need gateways, which `gateways.rs` plays"),
    (&["tell"], "the CLI sends it to the daemon, as the call `tell` does"),
    (&["config reset"], "the two clusters number the versions of their config databases differently"),
];

/// Commands that are generated only with `--quorum`, by the start of their prefix.
const NEEDS_QUORUM: &[&str] = &[
    "mon add",
    "mon rm",
    "mon set",
    "mon enable",
    "mon disable",
    "mon feature set",
    "mon scrub",
    "osd force_",
];

/// Commands whose output is not compared, by the start of their prefix.
const OWN_OUTPUT: &[(&[&str], &str)] = &[
    (
        &["mon ", "fsid", "quorum_status", "features", "versions", "node ls", "time-sync-status"],
        "it describes the monitor's process, host or address",
    ),
    (&["config generate-minimal-conf", "mds metadata", "mgr dump", "mgr metadata"], "it has addresses"),
    (&["log last", "config log", "config-key ls", "config-key list"], "it has a history with times"),
    (&["osd getmap"], "it is binary, with times"),
    (&["auth get-key", "auth print", "auth get-or-create-key", "fs authorize"], "it is a random key"),
    (&["auth dump-keys"], "it has the rotating secrets, and ceph-mon prints caps with their length prefix"),
    (&["config help"], "moncluster has its own help texts"),
    (&["osd last-stat-seq", "osd pool availability-status"], "it has statistics that change over time"),
];

/// Health checks that are not compared.
const HEALTH_NOT_COMPARED: &[(&[&str], &str)] = &[
    (&["MON_DISK_CRIT", "MON_DISK_LOW"], "it depends on the host's free space when each monitor looks"),
    (&["MON_DISK_SLOW"], "it depends on the host's load, and ceph-mon does not have it"),
    (&["MON_CLOCK_SKEW"], "on a busy host a delayed message looks like a skew"),
    (&["MON_NETSPLIT"], "after a restart it depends on timing, and moncluster counts other links"),
    (&["MGR_DOWN"], "it is raised, and becomes an error, after a time that differs between the clusters"),
    (
        &["AUTH_BAD_CAPS"],
        "after the caps are repaired, ceph-mon 16 and 18 keep it until the next auth change",
    ),
    (&["OSD_NO_DOWN_OUT_INTERVAL"], "ceph-mon raises it only at a later tick"),
    (&["POOL_ERASURE_CODE_MISMATCH"], "ceph-mon does not have it"),
];

/// Commands that are generated but cannot succeed.
const NEVER_SUCCEEDS: &[(&[&str], &str)] = &[
    (&["mds set_state"], "the two clusters give an MDS different global IDs"),
    (&["mon ok-to-add-offline"], "it needs several monitors"),
    (&["osd set-allow-crimson"], "it needs an experimental option"),
];

/// Commands that succeed only with `--live --frozen`, because they need a daemon or its reports.
const NEEDS_DAEMONS: &[&str] = &[
    "mds freeze",
    "mds last-seen",
    "osd pg-upmap-primary",
    "osd pool availability-status",
    "osd pool clear-availability-status",
    "osd pool get-quota",
    "pg repeer",
];

/// Returns why a command may never have succeeded in a run.
pub(super) fn why_no_success(prefix: &str) -> Option<&'static str> {
    let never = NEVER_SUCCEEDS.iter().find(|(prefixes, _)| prefixes.contains(&prefix));
    never
        .map(|(_, why)| *why)
        .or_else(|| NEEDS_DAEMONS.contains(&prefix).then_some("it needs --live --frozen"))
}

/// Commands with parameters that the generated arguments do not make fail on both monitors.
const NEVER_FAILS: &[(&[&str], &str)] = &[
    (
        &[
            "config log",
            "config-key dump",
            "df",
            "health",
            "log last",
            "mds count-metadata",
            "mgr count-metadata",
            "mon count-metadata",
            "mon feature ls",
            "node ls",
            "osd count-metadata",
            "osd crush class ls-osd",
            "osd crush get-tunable",
            "osd crush tree",
            "osd last-stat-seq",
            "osd pool ls",
            "report",
        ],
        "its arguments only select what is printed",
    ),
    (
        &["config-key del", "config-key rm", "health unmute", "mgr fail", "osd crush class create"],
        "it succeeds whether or not the name exists",
    ),
    (
        &["log", "osd set-backfillfull-ratio", "osd set-full-ratio", "osd set-nearfull-ratio"],
        "ceph-mon accepts every value that the signature allows",
    ),
    (&["config-key put", "config-key set"], "only a value over the size limit fails, and none is generated"),
    (
        &["mds compat rm_compat", "mds compat rm_incompat", "mds set_state"],
        "only moncluster rejects invalid arguments",
    ),
    (&["mds rm"], "it needs an active MDS's global ID, which differs between the clusters"),
    (&["mds fail"], "it needs --live --frozen, and an MDS that the caps hide"),
    (
        &["osd crush tunables"],
        "it fails only with require_min_compat_client below jewel, which few seeds reach",
    ),
    (&["mgr set"], "ceph-mon never replies to an invalid value"),
];

/// Returns why only caps may have made a command fail in a run.
pub(super) fn why_no_failure(prefix: &str, has_parameters: bool) -> Option<&'static str> {
    let never = NEVER_FAILS.iter().find(|(prefixes, _)| prefixes.contains(&prefix));
    never.map(|(_, why)| *why).or_else(|| (!has_parameters).then_some("it has no arguments"))
}

pub(super) fn is_generated(prefix: &str, setup: Setup<'_>) -> bool {
    // ceph-mon 16 leaks the snapshot's clones, while moncluster has them trimmed as later releases do.
    let leaks = setup.ceph_root.release == 16 && prefix == "osd pool rmsnap";
    let mut excluded = NOT_GENERATED.iter().flat_map(|(names, _)| *names);
    !leaks
        && (setup.is_live || !prefix.starts_with("mgr "))
        && (setup.is_quorum || !NEEDS_QUORUM.iter().any(|start| prefix.starts_with(start)))
        && !excluded.any(|name| *name == prefix || prefix.split(' ').next() == Some(name))
}

/// Whether a command is skipped in this state, because it would end the seed for a known reason.
pub(super) fn is_avoided(command: &Value, state: &State, release: u8) -> bool {
    let list = |command, name: &str| state.of(command)[name].as_array().into_iter().flatten();
    let (osds, buckets) = (|| list("osd dump", "osds"), || list("osd crush dump", "buckets"));
    let sets =
        || state.of("osd crush dump")["choose_args"].as_object().into_iter().flat_map(|sets| sets.values());
    let base_pool = list("osd dump", "pools")
        .find(|pool| pool["pool_name"] == command["pool"] && !pool["tiers"][0].is_null());
    let names_osd =
        command["id"].is_number() || command["name"].as_str().is_some_and(|name| name.starts_with("osd."));
    match command["prefix"].as_str().unwrap_or_default() {
        // ceph-mon 16 and 18 assert on a new OSD in a host that is down. With frozen daemons the hosts are up.
        "osd new" | "osd create" if release < 20 && osds().all(|osd| osd["up"] == 0) => {
            let is_in_use = |id: i64| {
                osds().any(|osd| osd["osd"] == id && !osd["state"].to_string().contains("destroyed"))
            };
            let items = buckets().filter_map(|bucket| bucket["items"].as_array()).flatten();
            items.filter_map(|item| item["id"].as_i64()).any(|id| id >= 0 && !is_in_use(id))
        }
        // When ceph-mon rejects these, it still copies the pool's snapshots to its tiers with the next epoch.
        "osd pool force-remove-snap" => base_pool.is_some(),
        "mon enable_stretch_mode" => list("osd dump", "pools").any(|pool| !pool["tiers"][0].is_null()),
        "osd pool mksnap" => base_pool.is_some_and(|pool| {
            list("fs dump", "filesystems").map(|fs| &fs["mdsmap"]).any(|fs| {
                fs["metadata_pool"] == pool["pool"]
                    || fs["data_pools"].as_array().is_some_and(|ids| ids.contains(&pool["pool"]))
            })
        }),
        // With one unknown name, ceph-mon reports success whichever other monitors are named.
        "mon ok-to-stop" => command["ids"][1].is_string() && command["ids"][0] != command["ids"][1],
        // ceph-mon ignores a word that is not `type=name`, and then reports another error first.
        "osd crush set" if command["args"][0].as_str().is_some_and(|word| !word.contains('=')) => true,
        // ceph-mon asserts when it moves an OSD while a weight-set lacks a bucket.
        "osd crush set" | "osd crush create-or-move" | "osd crush move"
            if names_osd && sets().any(|set| set[buckets().count().saturating_sub(1)].is_null()) =>
        {
            true
        }
        // moncluster dumps at most 4,096 entries of the grade table.
        "osd pool set" if command["var"] == "hit_set_count" => {
            command["val"].as_str().and_then(|count| count.parse::<u32>().ok()) > Some(4096)
        }
        // ceph-mon then has no read balance score, unless the pool's OSDs have the IDs 0 to N.
        "osd pool set" if command["var"] == "read_ratio" => osds().any(|osd| osd["up"] == 1),
        // ceph-mon asserts on a device beyond `max_osd`, on the weight-set of a deleted pool, and on equal buckets.
        "osd tree" | "osd tree-from" => list("osd crush dump", "devices")
            .any(|device| device["id"].as_i64() >= state.of("osd dump")["max_osd"].as_i64()),
        "osd crush weight-set ls" => {
            let ids = state.of("osd crush dump")["choose_args"].as_object().into_iter().flatten();
            ids.filter_map(|(id, _)| id.parse::<u64>().ok())
                .any(|id| list("osd dump", "pools").all(|pool| pool["pool"] != id))
        }
        // ceph-mon keeps the disallowed leaders, and asserts when the classic strategy elects one.
        "mon set election_strategy" => {
            command["strategy"] == "classic" && state.of("mon dump")["disallowed_leaders"] != ""
        }
        // moncluster stops a rank once its MDS has sent this leader a beacon as active, which a frozen MDS may not have.
        "fs set" if command["var"] == "down" && state.raw("fs dump").contains("up:active") => true,
        // ceph-mon 16 resets `max_mds` of a file system that is not down.
        "fs set" if release == 16 && command["var"] == "down" => {
            ["0", "false", "no"].iter().any(|word| command["val"] == *word)
                && list("fs dump", "filesystems")
                    .map(|fs| &fs["mdsmap"])
                    .any(|fs| fs["fs_name"] == command["fs_name"] && fs["max_mds"] != 0)
        }
        // ceph-mon applies the device class of osd.0 to the section of all OSDs.
        "config get" if command["who"] == "osd" => {
            let first = list("osd crush dump", "devices").find(|device| device["id"] == 0);
            let mut options = state.of("config dump").as_array().into_iter().flatten();
            first
                .and_then(|osd| osd["class"].as_str())
                .is_some_and(|class| options.any(|set| set["device_class"] == class))
        }
        // If the value is invalid, ceph-mon keeps the previous one until it restarts.
        "config set" if command["force"] == true => {
            let is_for_mons = |who: &Value| {
                who.as_str().is_some_and(|who| who.starts_with("mon") || who.starts_with("global"))
            };
            let mut options = state.of("config dump").as_array().into_iter().flatten();
            is_for_mons(&command["who"])
                && options.any(|set| set["name"] == command["name"] && is_for_mons(&set["section"]))
        }
        // ceph-mon fails while the shadow bucket of a rule has the old name of a renamed bucket.
        "osd crush rule ls-by-class" => buckets()
            .filter_map(|shadow| shadow["name"].as_str()?.split_once('~'))
            .any(|(name, _)| buckets().all(|bucket| bucket["name"] != name)),
        // ceph-mon follows only the first parent of a linked bucket, so a swap with another ancestor creates a loop.
        "osd crush swap-bucket" => {
            let all: Vec<&Value> = buckets().collect();
            let named = |which: &str| all.iter().find(|bucket| bucket["name"] == command[which]);
            let is_missed = |(a, b): (&&Value, &&Value)| {
                [(a, b), (b, a)]
                    .iter()
                    .any(|(a, b)| is_ancestor(&all, a, b, usize::MAX) && !is_ancestor(&all, a, b, 1))
            };
            command["source"] == command["dest"] || named("source").zip(named("dest")).is_some_and(is_missed)
        }
        // ceph-mon 20 garbles grants that it did not write, and a grant to read removes the right to write.
        "fs authorize" if release >= 20 => {
            let known = list("auth ls", "auth_dump").find(|known| known["entity"] == command["entity"]);
            known.map(|known| known["caps"].to_string()).is_some_and(|caps| {
                command["caps"][1] == "r"
                    || ["profile", "pool", "nonsense", "allow rw\""].iter().any(|word| caps.contains(word))
            })
        }
        // ceph-mon overflows a heap buffer when a location creates a bucket, and a weight-set has several positions.
        _ => {
            let mut names = command["args"]
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(|word| word.as_str()?.split_once('='));
            sets().any(|set| !set[0]["weight_set"][1].is_null())
                && names.any(|(_, name)| buckets().all(|bucket| bucket["name"] != name))
        }
    }
}

/// Whether `ancestor` is above `bucket`, following at most `parents_max` parents of each bucket.
fn is_ancestor(all: &[&Value], ancestor: &Value, bucket: &Value, parents_max: usize) -> bool {
    let is_parent = |other: &&&Value| {
        other["items"].as_array().into_iter().flatten().any(|item| item["id"] == bucket["id"])
    };
    let mut parents = all.iter().filter(is_parent).take(parents_max);
    parents.any(|parent| parent["id"] == ancestor["id"] || is_ancestor(all, ancestor, parent, parents_max))
}

/// Whether only ceph-mon entered degraded stretch mode after a command that causes an election. Its election may leave
/// a monitor out for a moment, and without running OSDs that monitor's site then fails.
pub(super) fn is_site_lost_in_election(step_name: &str, moncluster: &State, ceph_mon: &State) -> bool {
    let degraded = |state: &State| state.of("osd dump")["stretch_mode"]["degraded_stretch_mode"].as_u64();
    (step_name.starts_with("mon ") || step_name == "auth wipe-rotating-service-keys")
        && (degraded(moncluster), degraded(ceph_mon)) == (Some(0), Some(1))
}

/// Returns the monitors that may be restarted while no OSD runs. In stretch mode a site then fails with its monitor.
/// moncluster notices that at once, and ceph-mon only if the restart is slow.
pub(super) fn restartable<'a>(mons: &[&'a str], state: &State) -> Vec<&'a str> {
    let map = state.of("mon dump");
    mons.iter()
        .copied()
        .filter(|name| map["stretch_mode"] != true || map["tiebreaker_mon"] == *name)
        .collect()
}

/// Returns the command that must come next, because this one leaves a state in which later steps differ for a known reason.
pub(super) fn follow_up(command: &Value, release: u8) -> Option<Value> {
    match command["prefix"].as_str()? {
        // ceph-mon checks mutes only at its tick, so it is chance whether a brief change of a check ends one.
        "health mute" if command["sticky"] != true => {
            Some(json!({"prefix": "health unmute", "code": command["code"]}))
        }
        // ceph-mon stores the second entry of a service behind the first, after which no caps compare equal to them.
        "auth caps" if release < 20 && command["caps"][0] == command["caps"][2] => {
            Some(json!({"prefix": "auth caps", "entity": command["entity"], "caps": ["mon", "allow r"]}))
        }
        // ceph-mon commits an empty epoch for some requests that change nothing.
        _ => lasts_one_epoch(command).then(|| json!({"prefix": "osd unpause"})),
    }
}

/// Whether the next epoch undoes a command. In a mixed quorum moncluster commits that epoch at once, for the health checks.
pub(super) fn lasts_one_epoch(command: &Value) -> bool {
    command["ratio"] == 0.0
}

/// Whether the plain output of a command has epochs, times or keys, which can be removed only from JSON.
pub(super) fn has_varying_text(prefix: &str) -> bool {
    let starts =
        ["auth ", "health", "osd dump", "osd info", "osd stat", "osd map", "pg map", "osd pool ls", "osd bl"];
    starts
        .iter()
        .chain(&["fs dump", "fs get", "mds last-seen", "osd getmaxosd"])
        .any(|start| prefix.starts_with(start))
}

/// Whether the XML output of a command has elements that only one cluster has. The case `shapes::xml` covers these.
pub(super) fn has_varying_xml(prefix: &str) -> bool {
    ["health", "config-key dump"].contains(&prefix)
}

pub(super) fn is_compared_check(code: &str) -> bool {
    !HEALTH_NOT_COMPARED.iter().any(|(codes, _)| codes.contains(&code))
}

pub(super) fn has_own_output(prefix: &str) -> bool {
    OWN_OUTPUT.iter().flat_map(|(starts, _)| *starts).any(|start| prefix.starts_with(start))
}

/// Whether ceph-mon's output is wrong. When ceph-mon 20 lists an entity's options, each row has the section, mask and
/// flags of another row. The config database is still compared after the step.
pub(super) fn is_garbled(step: &Step, release: u8) -> bool {
    let Step::Command { command, .. } = step else { return false };
    release >= 20 && command["prefix"] == "config get" && command["key"].as_str().is_none_or(str::is_empty)
}

/// Whether ceph-mon's output has file systems that the user's `fsname=` caps hide in every other command.
pub(super) fn is_unfiltered(step: &Step) -> bool {
    let Step::Command { command, user, .. } = step else { return false };
    user == "files" && command["prefix"] == "mds stat" && command["format"] != "plain"
}

/// Whether ceph-mon shows a heap address as the ID of a data pool. ceph-mon 18 has done so in a run that could not be
/// repeated. Its memory is then corrupt, which counts as a crash.
pub(super) fn is_freed_memory(path: &str, ceph_mon: &str) -> bool {
    path.contains(".data_pools[") && ceph_mon.parse::<i64>().is_ok_and(|id| id > i64::from(u32::MAX))
}

/// Whether ceph-mon rejected `osd pool get-quota` of a pool that the manager has not reported. With an active manager,
/// moncluster prints a usage of 0.
pub(super) fn is_unreported_quota(moncluster: &Reply, ceph_mon: &Reply) -> bool {
    moncluster.code == 0 && ceph_mon.message.starts_with("no stats for pool")
}
