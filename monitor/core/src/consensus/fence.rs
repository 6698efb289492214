//! Fences off the old monitors after a restore or a forced monmap change.
//!
//! A monitor adopts any newer monmap, and copies the store of any peer that is far ahead (`Monitor::handle_probe_reply`).
//! So a lost monitor that returns would overwrite the new quorum. That quorum therefore moves both numbers beyond all
//! that were ever issued, and the same two rules make the old monitor yield, also if it is a ceph-mon.
//! `rivals.rs` keeps them from applying to old monitors that still have a quorum.
//!
//! ```text
//! offline         moncluster/fence = 0        a store that finds no majority still yields to its peers
//! first value v   moncluster/fence = v        the monmap epoch becomes the time in seconds
//! each member     the log restarts at epoch * 1,000,000, and the key is erased
//! ```
//! No member proposes or accepts anything between committing `v` and restarting its log, so all have the same state
//! then. A member that misses `v` does a full sync. The epoch comes from the clock, so that a second restore also
//! overtakes the first, whatever the age of its backup.
//!
//! A ceph-mon would neither restart its log nor pause the OSD map. It gets no sync and no vote until both are over.

use std::collections::BTreeSet;

use mon_types::addr::AddrVec;
use mon_types::encode::Encode;
use mon_types::id::{MapEpoch, Version};
use mon_types::kv::{KvRead, StoreError, Transaction};
use mon_types::message::{MMonProbe, MMonSync, SyncOp};
use mon_types::monmap::MonMap;
use mon_types::time::UTime;

use crate::consensus::paxos::log;
use crate::consensus::{Consensus, Role};
use crate::cx::Cx;
use crate::effect::{Halt, Level, WriteId};

const KEY: (&str, &str) = ("moncluster", "fence");
/// The last version before the fence, on the members that have committed it.
const BASE: (&str, &str) = ("monitor", "fence_base");
/// The Unix time of the offline step. It differs between the monitors.
const REQUESTED_AT: (&str, &str) = ("monitor", "fence_requested_at");
/// The start of 2025 in Unix time.
const EPOCH_ORIGIN_SECS: u32 = 1_735_689_600;
/// The lowest epoch of a fence, and the step that is taken if the clock is behind.
const EPOCHS_SKIPPED: u32 = 100_000;
/// More monmap changes than a member misses.
const EPOCHS_MISSED_MAX: u32 = 60;
/// More than a quorum commits in a second.
const VERSIONS_PER_EPOCH: u64 = 1_000_000;

#[derive(Debug, Clone, Default)]
pub(crate) struct Fence {
    /// Whether the store was changed offline, and no quorum has set the fence yet.
    pub(super) is_due: bool,
    /// The epoch of the store's fence, or 0 if it has none.
    pub(super) epoch: MapEpoch,
    /// The last version before that fence, or 0 if it is unknown.
    base: Version,
    /// The committed monmap epoch at which the store was last checked for a fence.
    checked: MapEpoch,
    /// The pending write that restarts the log.
    pub(super) write: Option<WriteId>,
    /// Whether the OSD map is paused after a recovery.
    is_paused: bool,
    /// The ceph-mons that have tried to sync or to vote during the recovery.
    held_back: BTreeSet<AddrVec>,
}

/// Makes the next quorum of this store fence off all other histories.
pub fn request_fence(write: &mut Transaction) {
    write.put_u64(KEY.0, KEY.1, 0);
}

pub(crate) fn put_request_time(write: &mut Transaction, now: UTime) {
    write.put_u64(REQUESTED_AT.0, REQUESTED_AT.1, now.sec.into());
}

pub(crate) fn erase_request(write: &mut Transaction) {
    write.erase(KEY.0, KEY.1);
    write.erase(REQUESTED_AT.0, REQUESTED_AT.1);
}

pub(crate) fn is_requested(store: &dyn KvRead) -> Result<bool, StoreError> {
    Ok(store.read_u64(KEY.0, KEY.1)? == Some(0))
}

pub(crate) fn is_requested_by(write: &Transaction) -> bool {
    let mut request = Transaction::new();
    request_fence(&mut request);
    write.ops().iter().any(|op| request.ops().contains(op))
}

impl Fence {
    pub(super) fn load(store: &dyn KvRead) -> Result<Self, StoreError> {
        // Only a fence trims monmaps.
        let first = u32::try_from(store.read_version("monmap", "first_committed")?.0).unwrap_or(0);
        let epoch = MapEpoch(if is_fenced(MapEpoch(first)) { first } else { 0 });
        let base = store.read_version(BASE.0, BASE.1)?;
        Ok(Self { is_due: is_requested(store)?, epoch, base, ..Self::default() })
    }

    /// Whether the fence or the end of the pause is still to come.
    pub(super) fn is_recovering(&self) -> bool {
        self.is_due || self.is_paused
    }

    /// Returns the ceph-mons that must get no proposal. Each would end the term of their own quorum.
    pub(super) fn held_back(&self) -> Option<&BTreeSet<AddrVec>> {
        self.is_recovering().then_some(&self.held_back)
    }

    /// Forgets a peer that has reconnected, because it may run moncluster now.
    pub(super) fn connected(&mut self, peer: &AddrVec) {
        self.held_back.remove(peer);
    }

    /// Whether the recovered store had reached `last`, a version of the history that the fence has ended.
    pub(super) fn includes(&self, last: Version) -> bool {
        last <= self.base && !skips_versions(last, self.base)
    }

    /// Whether the store was restored, salvaged or shrunk at some time.
    pub(super) fn is_recovered(&self) -> bool {
        self.supersedes(Version(0))
    }

    /// Whether this store has fenced off a store that ends at `last`, or is about to.
    pub(super) fn supersedes(&self, last: Version) -> bool {
        self.is_due || last < first_version(self.epoch)
    }
}

/// Whether a monmap with this epoch follows a fence.
#[must_use]
pub fn is_fenced(epoch: MapEpoch) -> bool {
    epoch.0 >= EPOCHS_SKIPPED
}

/// Whether two monmap epochs are so far apart that a fence lies between them.
pub(super) fn lies_between(old: MapEpoch, new: MapEpoch) -> bool {
    is_fenced(new) && new.0.saturating_sub(old.0) > EPOCHS_MISSED_MAX
}

/// Whether two Paxos versions are so far apart that a fence may lie between them.
pub(super) fn skips_versions(old: Version, new: Version) -> bool {
    new.0.saturating_sub(old.0) > VERSIONS_PER_EPOCH
}

/// Returns the time of the recovery that led to a monmap. After later changes, it is the time of the fence.
pub(crate) fn time_of(map: &MonMap) -> UTime {
    let by_epoch = UTime { sec: map.epoch.0.saturating_add(EPOCH_ORIGIN_SECS + 1), nsec: 0 };
    if is_fenced(map.epoch) { map.changed.min(by_epoch) } else { map.changed }
}

fn first_version(epoch: MapEpoch) -> Version {
    Version(u64::from(epoch.0) * VERSIONS_PER_EPOCH)
}

fn next_epoch(epoch: MapEpoch, now: UTime) -> MapEpoch {
    let secs = now.sec.saturating_sub(EPOCH_ORIGIN_SECS);
    // Even a wrong clock tells two restores of one backup apart.
    let stepped = epoch.0.saturating_add(EPOCHS_SKIPPED + now.sec % EPOCHS_SKIPPED);
    MapEpoch(if secs > epoch.0.max(EPOCHS_SKIPPED) { secs } else { stepped })
}

impl Consensus {
    /// Proposes the fence if it is due, and returns whether it did. `changes` returns the rest of the value, for the
    /// fence's epoch and time.
    ///
    /// # Errors
    /// When the store is damaged.
    pub fn propose_fence(
        &mut self,
        cx: &mut Cx<'_>,
        changes: impl FnOnce(&dyn KvRead, MapEpoch, UTime) -> Result<Transaction, Halt>,
    ) -> Result<bool, Halt> {
        if !self.fence.is_due || !self.can_propose() || self.last_committed().0 == 0 {
            return Ok(false);
        }
        let (old, now) = (self.members.monmap(), cx.now.wall);
        // The store may have been recovered long before it first ran. The old monitors compare their service with that time.
        let requested_at =
            cx.store.read_u64(REQUESTED_AT.0, REQUESTED_AT.1)?.and_then(|it| it.try_into().ok());
        let changed =
            requested_at.map_or(now, |sec: u32| now.min(UTime { sec: sec.saturating_add(1), nsec: 0 }));
        let mut map = MonMap { epoch: next_epoch(old.epoch, now), changed, ..old.clone() };
        map.removed_ranks.clear();
        let mut value = changes(cx.store, map.epoch, now)?;
        let epoch = u64::from(map.epoch.0);
        let first = cx.store.read_version("monmap", "first_committed")?;
        let last = cx.store.read_version("monmap", "last_committed")?;
        (first.0..=last.0).for_each(|version| value.erase("monmap", version.to_string()));
        value.put_version("monmap", Version(epoch), map.to_bytes());
        value.put_u64("monmap", "first_committed", epoch);
        value.put_u64("monmap", "last_committed", epoch);
        value.put_u64(KEY.0, KEY.1, self.last_committed().next().0);
        self.propose(cx, value)?;
        Ok(true)
    }

    /// Restarts the log if the last committed value is the fence. `epoch` is that of the committed monmap.
    pub(super) fn restart_log_at_fence(&mut self, cx: &mut Cx<'_>, epoch: MapEpoch) -> Result<(), Halt> {
        if !is_fenced(epoch) || epoch == self.fence.checked || self.marks.is_half_filled() {
            return Ok(());
        }
        let (is_paused, held_back) = (self.fence.is_paused, std::mem::take(&mut self.fence.held_back));
        self.fence = Fence { checked: epoch, is_paused, held_back, ..Fence::load(cx.store)? };
        let (last, first) = (self.last_committed(), first_version(epoch));
        if cx.store.read_u64(KEY.0, KEY.1)? != Some(last.0) || self.fence.is_due || last >= first {
            return Ok(());
        }
        let text = format!("fencing off the old monitors: monmap epoch {epoch}, Paxos version {first}");
        cx.out.log(Level::Info, text);
        self.leave_quorum(cx);
        self.elector.withdraw();
        self.provider.close_all();
        (self.role, self.sync) = (Role::Synchronizing, None);
        let mut write = Transaction::new();
        (self.first_committed().0..=last.0).for_each(|version| write.erase(log::PREFIX, version.to_string()));
        write.put_version(log::PREFIX, first, Transaction::new().to_bytes());
        write.put_u64(log::PREFIX, log::FIRST_COMMITTED, first.0);
        log::put_last_committed(&mut write, first);
        erase_request(&mut write);
        self.fence.base = last.previous();
        write.put_u64(BASE.0, BASE.1, self.fence.base.0);
        self.fence.write = Some(cx.out.persist(write, true));
        Ok(())
    }

    /// Drops the request, because this store's history has a quorum that sets no fence. It would otherwise pause the
    /// cluster whenever this monitor first leads.
    pub(super) fn drop_request(&mut self, cx: &mut Cx<'_>) {
        if std::mem::take(&mut self.fence.is_due) {
            cx.out.log(
                Level::Warn,
                "a quorum serves this store's history without a fence: the recovery is cancelled",
            );
            let mut write = Transaction::new();
            erase_request(&mut write);
            cx.out.persist(write, true);
        }
    }

    /// Records whether the OSD map is paused after a recovery. When that is over, waiting ceph-mons retry their sync.
    ///
    /// # Errors
    /// When the store is damaged.
    pub fn set_paused(&mut self, cx: &mut Cx<'_>, is_paused: bool) -> Result<(), StoreError> {
        if is_paused && !self.fence.is_paused {
            // The value of a restore, which a peer may have sent, also has the request.
            self.fence.is_due |= is_requested(cx.store)?;
        }
        self.fence.is_paused = is_paused;
        if !self.fence.is_recovering() {
            for peer in std::mem::take(&mut self.fence.held_back) {
                cx.out.send(&peer, MMonSync::new(SyncOp::NoCookie, 0), None);
            }
        }
        Ok(())
    }

    /// Returns whether a probe reply is from a ceph-mon with the same history, with which no election may be held.
    pub(super) fn holds_back_reply(&mut self, cx: &mut Cx<'_>, peer: &AddrVec, m: &MMonProbe) -> bool {
        let is_ceph_mon = m.past.is_empty() && m.paxos_last_version.0 > 0;
        if is_ceph_mon && !m.quorum.is_empty() && !self.fence.is_paused {
            self.drop_request(cx);
        }
        is_ceph_mon && self.holds_back_ceph_mon(cx, peer)
    }

    /// Returns whether a ceph-mon's request for a sync or its election message must be dropped.
    pub(super) fn holds_back_ceph_mon(&mut self, cx: &mut Cx<'_>, peer: &AddrVec) -> bool {
        if !self.fence.is_recovering() {
            return false;
        }
        self.liveness.suspect(peer);
        if self.fence.held_back.insert(peer.clone()) {
            let text = format!(
                "the ceph-mon at {peer} cannot join before the OSD map's pause after the recovery has ended: see `ceph \
                 osd restore status`. If the quorum needs that monitor, run this version of moncluster there, or see `mon \
                 abandon-recovery --help`"
            );
            cx.out.log(Level::Warn, text);
        }
        true
    }

    /// Whether the administrator has dropped a peer from the monmap. Until the fence, its monmap and its store may look
    /// newer than the local ones.
    pub(super) fn is_dropped(&self, peer: &AddrVec) -> bool {
        self.fence.is_due && self.members.me().is_some() && self.members.rank_of(peer).is_none()
    }

    /// Whether a full sync from a peer whose log starts at `first` replaces the local history by another one: a fence lies
    /// between them, or this store was restored and yields.
    pub(super) fn crosses_fence(&self, store: &dyn KvRead, first: Version) -> Result<bool, StoreError> {
        let epoch = (first.0 / VERSIONS_PER_EPOCH).min(self.members.monmap().epoch.0.into());
        let is_skipped =
            epoch >= EPOCHS_SKIPPED.into() && epoch > store.read_version("monmap", "last_committed")?.0;
        let last = self.last_committed().0;
        Ok(last > 0 && (self.fence.is_due || is_skipped && last < epoch * VERSIONS_PER_EPOCH))
    }

    pub(super) fn fence_persisted(&mut self, cx: &mut Cx<'_>, id: WriteId) -> Result<(), Halt> {
        if self.fence.write.take_if(|write| id >= *write).is_none() {
            return Ok(());
        }
        self.paxos.reload(cx.store)?;
        self.histories.forget();
        self.bootstrap(cx, "the old monitors are fenced off")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_fence_is_higher_also_with_a_wrong_clock() {
        let at = |epoch, sec| next_epoch(MapEpoch(epoch), UTime { sec, nsec: 0 }).0;
        let now = EPOCH_ORIGIN_SECS + 60_000_000;
        assert_eq!([at(70, now), at(3, now + 1)], [60_000_000, 60_000_001]);
        assert_eq!([at(3, 0), at(3, 7), at(60_000_000, now)], [100_003, 100_010, 60_189_600]);
    }
}
