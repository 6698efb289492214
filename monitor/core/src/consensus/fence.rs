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

use std::collections::BTreeSet;

use mon_types::addr::AddrVec;
use mon_types::encode::Encode;
use mon_types::id::{MapEpoch, Version};
use mon_types::kv::{KvRead, StoreError, Transaction};
use mon_types::message::{MMonSync, SyncOp};
use mon_types::monmap::MonMap;
use mon_types::time::UTime;

use crate::consensus::paxos::log;
use crate::consensus::{Consensus, Role};
use crate::cx::Cx;
use crate::effect::{Halt, Level, WriteId};

const KEY: (&str, &str) = ("moncluster", "fence");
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
    /// The committed monmap epoch at which the store was last checked for a fence.
    checked: MapEpoch,
    /// The pending write that restarts the log.
    pub(super) write: Option<WriteId>,
    /// While the OSD map is paused: the ceph-mons that wait for a full sync.
    held_back: Option<BTreeSet<AddrVec>>,
}

/// Makes the next quorum of this store fence off all other histories.
pub fn request_fence(write: &mut Transaction) {
    write.put_u64(KEY.0, KEY.1, 0);
}

impl Fence {
    pub(super) fn load(store: &dyn KvRead) -> Result<Self, StoreError> {
        // Only a fence trims monmaps.
        let first = u32::try_from(store.read_version("monmap", "first_committed")?.0).unwrap_or(0);
        let epoch = MapEpoch(if is_fenced(MapEpoch(first)) { first } else { 0 });
        Ok(Self { is_due: store.read_u64(KEY.0, KEY.1)? == Some(0), epoch, ..Self::default() })
    }

    /// Whether the OSD map is paused after a recovery.
    pub(super) fn is_paused(&self) -> bool {
        self.held_back.is_some()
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

/// Returns the latest time at which the fence of a monmap can have been set.
pub(super) fn time_of(map: &MonMap) -> UTime {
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
    /// Proposes the fence if it is due, and returns whether it did. A ceph-mon would not restart its log, so a mixed
    /// quorum sets no fence. `changes` returns the rest of the value, for the fence's epoch.
    ///
    /// # Errors
    /// When the store is damaged.
    pub fn propose_fence(
        &mut self,
        cx: &mut Cx<'_>,
        changes: impl FnOnce(&dyn KvRead, MapEpoch) -> Result<Transaction, Halt>,
    ) -> Result<bool, Halt> {
        let is_native = || self.view.as_ref().is_some_and(|view| view.all_moncluster);
        if !self.fence.is_due || !self.can_propose() || !is_native() || self.last_committed().0 == 0 {
            return Ok(false);
        }
        let old = self.members.monmap();
        let mut map =
            MonMap { epoch: next_epoch(old.epoch, cx.now.wall), changed: cx.now.wall, ..old.clone() };
        map.removed_ranks.clear();
        let mut value = changes(cx.store, map.epoch)?;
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
        self.fence =
            Fence { checked: epoch, held_back: self.fence.held_back.take(), ..Fence::load(cx.store)? };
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
        write.erase(KEY.0, KEY.1);
        self.fence.write = Some(cx.out.persist(write, true));
        Ok(())
    }

    /// Records whether the OSD map is paused after a recovery. When the pause ends, waiting ceph-mons retry their sync.
    pub fn set_paused(&mut self, cx: &mut Cx<'_>, is_paused: bool) {
        if is_paused {
            self.fence.held_back.get_or_insert_default();
            return;
        }
        for peer in self.fence.held_back.take().into_iter().flatten() {
            cx.out.send(&peer, MMonSync::new(SyncOp::NoCookie, 0), None);
        }
    }

    /// Returns whether a ceph-mon must wait for its full sync, without which it cannot join. As the leader it would ignore
    /// the pause. It may sync if this monitor needs it for a quorum, and outranks it.
    pub(super) fn holds_back_ceph_mon(&mut self, cx: &mut Cx<'_>, peer: &AddrVec) -> bool {
        let reachable =
            self.members.others().filter(|(_, it)| self.liveness.is_confirmed_moncluster(&it.addrs));
        let is_needed = self.view.is_none()
            && reachable.count() + 1 < self.members.majority()
            && self.members.rank_of(peer) > self.members.me();
        let Some(waiting) = self.fence.held_back.as_mut().filter(|_| !is_needed) else { return false };
        waiting.insert(peer.clone());
        let text = format!(
            "the ceph-mon at {peer} cannot join while the OSD map is paused after a recovery: see `ceph osd restore \
             status`, or run this version of moncluster there"
        );
        cx.out.log(Level::Warn, text);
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
