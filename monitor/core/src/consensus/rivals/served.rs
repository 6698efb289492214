//! Until when this monitor has served: the fact by which it tells a recovery that it has missed from a mistaken one.
//!
//! ```text
//! monitor/served   written while a member is missing, because only such a member can have been recovered by mistake
//! ```

use std::time::Duration;

use mon_types::encode::{Decode, Encode};
use mon_types::id::MapEpoch;
use mon_types::kv::{KvRead, StoreError, Transaction};
use mon_types::time::UTime;

use crate::consensus::{Consensus, fence};
use crate::cx::Cx;

const KEY: (&str, &str) = ("monitor", "served");
/// A younger quorum does not count, and the time is stored at this interval. Monitors that start together elect a leader
/// within milliseconds, before they have heard from a survivor. ceph-mon's election waits this long for it.
const SERVING_AFTER: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Copy, Default, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub(super) struct Served {
    until: UTime,
    /// The fenced monmap of another history that this monitor has met while it served. This holds with any clocks.
    outlived: MapEpoch,
}

impl Served {
    pub(super) fn load(store: &dyn KvRead) -> Result<Self, StoreError> {
        let Some(bytes) = store.read(KEY.0, KEY.1)? else { return Ok(Self::default()) };
        Self::from_stored(&bytes).map_err(|error| StoreError::undecodable(KEY.0, KEY.1, &error))
    }

    /// Whether the monitor has served since a monmap with this epoch was made, at the time `made_at`.
    pub(super) fn is_after(self, epoch: MapEpoch, made_at: UTime) -> bool {
        self.has_outlived(epoch) || !made_at.is_zero() && self.until >= made_at
    }

    fn has_outlived(self, epoch: MapEpoch) -> bool {
        fence::is_fenced(self.outlived)
            && epoch >= self.outlived
            && !fence::lies_between(self.outlived, epoch)
    }
}

impl Consensus {
    /// Records that this monitor was in a quorum at that time, as the cluster log shows also for ceph-mon.
    pub fn set_served_at(&mut self, wall: UTime) {
        self.rivals.served.until = wall.max(self.rivals.served.until);
    }

    pub(super) fn is_serving(&self, now: Duration) -> bool {
        // After a suspension the timer is late, and the quorum may have ended long ago.
        let is_awake = self.members.size() == 1 || now < self.next_ping + self.config.ping_interval;
        is_awake && self.view.is_some() && now >= self.rivals.joined_at + SERVING_AFTER
    }

    /// Records that this monitor serves now.
    pub(super) fn record_service(&mut self, cx: &mut Cx<'_>) {
        self.set_served_at(cx.now.wall);
        let lacks_member = self.view.as_ref().is_some_and(|view| view.members.len() < self.members.size());
        if lacks_member && cx.now.mono >= self.rivals.stored_at + SERVING_AFTER {
            self.store_served(cx);
        }
    }

    /// Records that this monitor serves beside a history with this fenced monmap.
    pub(super) fn record_outlived(&mut self, cx: &mut Cx<'_>, epoch: MapEpoch) {
        if !self.rivals.served.has_outlived(epoch) && epoch > self.rivals.served.outlived {
            self.rivals.served.outlived = epoch;
            self.store_served(cx);
        }
    }

    fn store_served(&mut self, cx: &mut Cx<'_>) {
        let mut write = Transaction::new();
        write.put(KEY.0, KEY.1, self.rivals.served.to_bytes());
        cx.out.persist(write, true);
        self.rivals.stored_at = cx.now.mono;
    }
}
