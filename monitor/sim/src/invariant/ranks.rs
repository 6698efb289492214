//! A rank of a file system has at most one daemon, and a daemon appears once in the map. A rank is exactly one of
//! held, failed or damaged.

use std::collections::BTreeSet;

use mon_types::fsmap::MdsMap;

use super::committed_log::{CommittedLog, CommittedValue};
use super::{CheckResult, Invariant};

/// See the module documentation.
#[derive(Debug, Default)]
pub struct Ranks;

impl Invariant for Ranks {
    fn name(&self) -> &'static str {
        "ranks"
    }

    fn chosen(&mut self, _: &CommittedLog, chosen: &CommittedValue) -> CheckResult {
        let Some(map) = chosen.daemon_maps.fsmap() else { return Ok(()) };
        let mut names = BTreeSet::new();
        if let Some(twice) = map.daemons().find(|info| !names.insert(&info.name)) {
            return Err(format!("fsmap {} has mds.{} twice", map.epoch, twice.name));
        }
        map.filesystems.values().map(|fs| &fs.mds_map).try_for_each(|fs| {
            check(fs).map_err(|what| format!("file system {} in fsmap {}: {what}", fs.fs_name, map.epoch))
        })
    }
}

fn check(fs: &MdsMap) -> CheckResult {
    let holders = fs.daemons.values().filter(|info| info.state.holds_rank());
    let held: BTreeSet<_> = holders.map(|info| (&info.rank, &info.gid)).collect();
    if !held.iter().copied().eq(&fs.up) {
        return Err(format!("daemons hold {held:?}, but ranks belong to {:?}", fs.up));
    }
    let mut ranks: Vec<_> = fs.up.keys().chain(&fs.failed).chain(&fs.damaged).collect();
    ranks.sort();
    if !ranks.iter().copied().eq(&fs.in_ranks) || !fs.stopped.is_disjoint(&fs.in_ranks) {
        return Err(format!(
            "held, failed or damaged are {ranks:?}, stopped {:?}, of {:?}",
            fs.stopped, fs.in_ranks
        ));
    }
    Ok(())
}
