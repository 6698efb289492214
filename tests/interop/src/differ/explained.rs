//! The tester's exclusions and their reasons. docs/reference/differences.md lists the deliberate differences for
//! users.

use super::client::Reply;
use super::step::Step;

/// Commands that are not generated, by the start of their prefix.
const NOT_GENERATED: &[(&[&str], &str)] = &[
    (
        &[
            "mon add",
            "mon rm",
            "mon remove",
            "mon set",
            "mon enable",
            "mon disable",
            "mon feature set",
            "mon scrub",
        ],
        "they change or need a quorum of several monitors, which the cases `leader` and `cli` cover",
    ),
    (&["osd force_healthy_stretch_mode", "osd force_recovery_stretch_mode"], "they need stretch mode"),
    (&["mgr "], "they depend on the modules that a manager reports"),
    (&["nvme-gw "], "NVMe-oF gateways are not served"),
    (&["tell", "auth import", "config assimilate-conf", "config reset"], "their input is not generated yet"),
];

/// Commands whose output is not compared, by the start of their prefix.
const OWN_OUTPUT: &[(&[&str], &str)] = &[
    (
        &[
            "mon ",
            "fsid",
            "quorum_status",
            "status",
            "report",
            "features",
            "versions",
            "node ls",
            "time-sync-status",
        ],
        "it describes the monitor's process, host or address",
    ),
    (&["config generate-minimal-conf", "osd metadata", "mds metadata", "osd find"], "it has addresses"),
    (&["log last", "config log", "config-key ls", "config-key list"], "it has a history with times"),
    (&["osd getmap"], "it is binary, with times"),
    (&["auth get-key", "auth print", "auth get-or-create-key", "fs authorize"], "it is a random key"),
    (&["auth dump-keys"], "it has the rotating secrets, and ceph-mon prints caps with their length prefix"),
    (&["config help"], "moncluster has its own help texts"),
    (&["df", "osd last-stat-seq"], "it has statistics that change over time"),
];

/// Steps that moncluster rejects and ceph-mon accepts: the start of the prefix, and a part of moncluster's message.
const REJECTED_ON_PURPOSE: &[(&str, &str)] = &[
    ("osd new", "the input is not valid JSON"),
    ("osd new", "ids must be below"),
    ("osd pool force-remove-snap", "still exists"),
    ("osd pool force-remove-snap", "are not assigned yet"),
    // ceph-mon checks the caps of `osd info` and `fs compat show` for these two, so that `allow r` is enough.
    ("osd in", "access denied"),
    ("fs compat", "access denied"),
    ("osd tier add", "cannot be a tier of itself"),
    ("osd tier add-cache", "is an ec pool"),
    ("osd tier add-cache", "has snapshot state"),
    ("mds compat rm_", "Invalid feature"),
    ("mds set_state", "does not exist"),
    ("fs set", "invalid hex value"),
    ("osd create", "ids must be below"),
];

fn is_listed(table: &[(&[&str], &str)], prefix: &str) -> bool {
    table.iter().flat_map(|(starts, _)| *starts).any(|start| prefix.starts_with(start))
}

pub(super) fn is_generated(prefix: &str, release: u8) -> bool {
    // ceph-mon 16 leaks the snapshot's clones, while moncluster has them trimmed as later releases do.
    let leaks = release == 16 && prefix == "osd pool rmsnap";
    !leaks && !is_listed(NOT_GENERATED, prefix)
}

pub(super) fn has_own_output(prefix: &str) -> bool {
    is_listed(OWN_OUTPUT, prefix)
}

/// Whether ceph-mon's output is wrong. When ceph-mon 20 lists an entity's options, each row has the section, mask and
/// flags of another row. The config database is still compared after the step.
pub(super) fn is_garbled(step: &Step, release: u8) -> bool {
    let Step::Command { command, .. } = step else { return false };
    release >= 20 && command["prefix"] == "config get" && command["key"].as_str().is_none_or(str::is_empty)
}

/// Whether ceph-mon shows a heap address as the ID of a data pool. ceph-mon 18 has done so in a run that could not be
/// repeated. Its memory is then corrupt, which counts as a crash.
pub(super) fn is_freed_memory(path: &str, ceph_mon: &str) -> bool {
    path.contains(".data_pools[") && ceph_mon.parse::<i64>().is_ok_and(|id| id > i64::from(u32::MAX))
}

pub(super) fn is_rejected_on_purpose(step: &Step, moncluster: &Reply) -> bool {
    let name = step.name();
    let applies =
        |(start, message): &(&str, &str)| name.starts_with(start) && moncluster.message.contains(message);
    moncluster.code != 0 && REJECTED_ON_PURPOSE.iter().any(applies)
}
