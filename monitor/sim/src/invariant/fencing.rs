//! A manager or MDS that is replaced may still run and write. So it must be blocklisted by then, in the OSD map
//! that its successor waits for. Only an MDS that has stopped its rank itself is exempt.

use std::collections::BTreeSet;

use mon_core::event::ClientInfo;
use mon_types::addr::AddrVec;
use mon_types::fsmap::{Gid, MdsState};
use mon_types::id::MapEpoch;
use mon_types::message::Message;

use super::committed_log::{CommittedLog, CommittedValue};
use super::{CheckResult, Invariant};

/// See the module documentation.
#[derive(Debug, Default)]
pub struct Fencing {
    stopped: BTreeSet<Gid>,
}

impl Invariant for Fencing {
    fn name(&self) -> &'static str {
        "fencing"
    }

    fn daemon_sent(&mut self, _: &ClientInfo, message: &Message) {
        if let Message::MdsBeacon(beacon) = message
            && beacon.state == MdsState::STOPPED
        {
            self.stopped.insert(beacon.gid);
        }
    }

    fn chosen(&mut self, committed: &CommittedLog, chosen: &CommittedValue) -> CheckResult {
        let (before, after) = (&committed.daemon_maps, &chosen.daemon_maps);
        let is_blocked = |addrs: &AddrVec, epoch: u32| {
            let stored = [after, before].into_iter().find_map(|maps| maps.osd.get(&MapEpoch(epoch)));
            addrs
                .0
                .iter()
                .all(|addr| stored.is_some_and(|stored| stored.map.blocklisted_until(addr).is_some()))
        };
        if let Some((old, new)) = before.mgr.as_ref().zip(after.mgr.as_ref())
            && old.active_gid != new.active_gid
            && !is_blocked(&old.active_addrs, new.last_failure_osd_epoch)
        {
            return Err(format!(
                "mgr.{} is replaced in mgrmap {}, and not blocklisted",
                old.active_name, new.epoch
            ));
        }
        let Some((old, new)) = before.fsmap().zip(after.fsmap()) else { return Ok(()) };
        for (id, fs) in &new.filesystems {
            let fs = &fs.mds_map;
            for holder in old.filesystems.get(id).into_iter().flat_map(|fs| fs.mds_map.holders()) {
                let is_ousted =
                    fs.up.get(&holder.rank) != Some(&holder.gid) && !self.stopped.contains(&holder.gid);
                if is_ousted && !is_blocked(&holder.addrs, fs.last_failure_osd_epoch) {
                    let (name, rank, epoch) = (&holder.name, holder.rank, new.epoch);
                    return Err(format!(
                        "mds.{name} loses rank {rank} in fsmap {epoch}, and is not blocklisted"
                    ));
                }
            }
        }
        Ok(())
    }
}
