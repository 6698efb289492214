//! Compares the stores at the end of a seed: which keys are replicated and which are local, and whether the versions and
//! full copies are as a ceph-mon needs them.

use std::collections::BTreeSet;

use anyhow::Result;
use rustix::process::Signal;

use super::state::Mismatch;
use crate::cluster::{Cluster, Kind};
use crate::outcome::RunOutcome;

/// The setting that keeps all Paxos values of a seed.
pub(super) const SETTINGS: &str = "paxos min = 100000\n";

/// Prefixes whose keys are chosen by users or daemons.
const DATA_PREFIXES: &[&str] = &["mds_health", "mgr_metadata", "mon_config_key", "moncluster", "osd_snap"];

/// The starts of the kinds of keys that only one cluster's values may write.
const ONE_SIDED: &[&str] = &[
    "moncluster/",
    // Beside a ceph-mon that led first.
    "auth/moncluster_taken_over",
    // ceph-mon writes its first full copy with version 2, and the checks of a service also while there are none.
    "auth/full_",
    "health/",
    // The settings keep ceph-mon's own entries out of the log.
    "logm/",
    // Without this key, ceph-mon uses its built-in list of manager commands.
    "mgr_command_descs/",
];

/// The services with full copies, and how many versions a ceph-mon leader keeps of them.
const VERSIONS_KEPT: [(&str, u64); 3] = [("auth", 20), ("logm", 500), ("osdmap", 0)];

/// The store of a cluster's first monitor.
pub(super) struct Store {
    keys: Vec<(String, String)>,
    /// The kinds of keys that Paxos values have written.
    replicated: BTreeSet<String>,
    /// A line in which a ceph-mon of the cluster rejects the checksum of an incremental.
    crc_mismatch: Option<String>,
}

impl Store {
    /// Stops the monitor and reads its store.
    pub(super) fn read(cluster: &mut Cluster) -> Result<Self> {
        cluster.stop("a", Signal::TERM)?;
        let dump = |arguments: &[&str]| {
            let mut tool = cluster.ceph_root.tool("ceph-monstore-tool");
            RunOutcome::run(tool.arg(cluster.chroot_path("mon.a")).args(arguments), "")?.ok()
        };
        let keys = dump(&["dump-keys"])?;
        let keys = keys.lines().filter_map(|line| line.split_once(" / "));
        let values = dump(&["dump-paxos", "--", "--start", "1", "--end", "100000"])?;
        let fields: Vec<&str> = values
            .lines()
            .filter_map(|line| line.split_once("\": \"")?.1.rsplit_once('"'))
            .map(|it| it.0)
            .collect();
        let puts = fields.windows(3).filter(|op| op[0] == "PUT");
        let ceph_mons = cluster.mons.iter().filter(|mon| mon.kind == Kind::CephMon);
        let logs: String = ceph_mons.map(|mon| cluster.log(&mon.name)).collect();
        Ok(Self {
            keys: keys.map(|(prefix, key)| (prefix.into(), key.into())).collect(),
            replicated: puts.map(|op| kind(op[1], op[2])).collect(),
            crc_mismatch: logs.lines().find(|line| line.contains("CRC mismatch")).map(str::to_owned),
        })
    }

    /// Returns the first difference from ceph-mon's store.
    pub(super) fn mismatch(&self, ceph_mon: &Self) -> Option<Mismatch> {
        let found = |path: &str, describe: &dyn Fn(&Self) -> String| Mismatch {
            path: format!("store {path}"),
            moncluster: describe(self),
            ceph_mon: describe(ceph_mon),
        };
        if self.crc_mismatch.is_some() && ceph_mon.crc_mismatch.is_none() {
            return Some(found("checksum", &|store| format!("{:?}", store.crc_mismatch)));
        }
        for kind in self.replicated.symmetric_difference(&ceph_mon.replicated) {
            let is_local = [self, ceph_mon].iter().any(|store| store.state_of(kind) == "local");
            if is_local || !ONE_SIDED.iter().any(|start| kind.starts_with(start)) {
                return Some(found(kind, &|store| store.state_of(kind).into()));
            }
        }
        let services = ["auth", "kv", "logm", "mdsmap", "mgr", "mgrstat", "monmap", "nvmeofgw", "osdmap"];
        let broken = services.into_iter().find(|service| !self.is_loadable(service))?;
        let describe = |store: &Self| {
            format!("full copies {:?} of {:?}", store.numbers(broken, "full_"), store.numbers(broken, ""))
        };
        Some(found(broken, &describe))
    }

    fn state_of(&self, wanted: &str) -> &'static str {
        if self.replicated.contains(wanted) {
            "replicated"
        } else if self.keys.iter().any(|(prefix, key)| kind(prefix, key) == wanted) {
            "local"
        } else {
            "absent"
        }
    }

    /// Whether the versions of a service have no gap, and its newest full copy outlives a trim by ceph-mon.
    fn is_loadable(&self, service: &str) -> bool {
        let versions = self.numbers(service, "");
        let Some((first, last)) = versions.first().zip(versions.last()) else { return true };
        let full = self.numbers(service, "full_").pop_last().unwrap_or(0);
        let kept = VERSIONS_KEPT.iter().find(|(name, _)| *name == service);
        versions.len() as u64 == last - first + 1
            && kept.is_none_or(|(_, kept)| full + kept >= *last && full.max(1) >= *first)
    }

    fn numbers(&self, service: &str, start: &str) -> BTreeSet<u64> {
        let keys = self.keys.iter().filter(|(prefix, _)| prefix == service);
        keys.filter_map(|(_, key)| key.strip_prefix(start)?.parse().ok()).collect()
    }
}

/// Returns a key without its numbers and names.
fn kind(prefix: &str, key: &str) -> String {
    match DATA_PREFIXES.contains(&prefix) || key.contains('/') {
        true => format!("{prefix}/*"),
        false => format!("{prefix}/{}", key.trim_end_matches(|letter: char| letter.is_ascii_digit())),
    }
}
