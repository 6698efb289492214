//! A hung disk: the monitor leaves the quorum until the disk responds again.
//!
//! ceph-mon blocks in its write, so its peers time it out. This monitor's event loop continues, and its heartbeats
//! would keep a quorum alive that commits nothing. So it notifies its peers once, and is then silent like a blocked
//! ceph-mon, except that it rejects sync requests. None of that needs a write.
//!
//! ```text
//!            a write or read is overdue          all have completed           in time
//!  healthy ------------------------------> hung --------------------> test ----------> healthy
//!                                            ^                          |
//!                                            '------- overdue ----------'
//! ```
//! The test sync keeps a disk on which every sync is overdue from causing one election after the other.

use std::time::Duration;

use mon_types::addr::AddrVec;

use crate::bug::{self, Bug};
use crate::consensus::{Consensus, Role};
use crate::cx::Cx;
use crate::effect::{Halt, Level, WriteId};

/// A write may take this many times as long as the syncs of the members that would continue. One that starts a new
/// WAL file takes several syncs.
const PEER_SYNCS_MAX: u32 = 5;
/// A monitor that the quorum cannot do without leaves after this many times `sync_time_max`.
const LAST_RESORT_FACTOR: u32 = 3;

#[derive(Debug, Clone, Default)]
pub(crate) struct HungDisk {
    state: State,
    persisted: WriteId,
    /// Since when writes are pending, and none has completed.
    waiting_since: Option<Duration>,
    /// When to check whether they are overdue.
    next_check: Option<Duration>,
    are_reads_hung: bool,
    /// The timeout of writes when this monitor left. Its peers stop their pings later, and then look dead.
    timeout: Duration,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum State {
    #[default]
    Healthy,
    Hung,
    /// A test sync began at this time.
    Testing(Duration),
}

impl Consensus {
    /// Whether this monitor stays out of the quorum because its disk is hung.
    #[must_use]
    pub fn is_disk_hung(&self) -> bool {
        self.hung_disk.state != State::Healthy
    }

    /// Records whether a read outside of the event loop is overdue.
    ///
    /// # Errors
    /// When the monitor must halt.
    pub fn set_reads_hung(&mut self, cx: &mut Cx<'_>, are_hung: bool) -> Result<(), Halt> {
        self.hung_disk.are_reads_hung = are_hung;
        if are_hung && !self.is_disk_hung() {
            self.leave_with_hung_disk(cx, "a read of the store does not return")?;
        }
        self.test_hung_disk(cx)?;
        self.run_until_idle(cx)
    }

    /// Starts the timeout of pending writes.
    pub(super) fn watch_writes(&mut self, cx: &Cx<'_>) {
        let (disk, limit) = (&mut self.hung_disk, self.config.sync_time_max);
        if disk.waiting_since.is_none() && cx.out.last_write() > disk.persisted && !limit.is_zero() {
            (disk.waiting_since, disk.next_check) = (Some(cx.now.mono), Some(cx.now.mono + limit));
        }
    }

    pub(super) fn write_completed(&mut self, cx: &mut Cx<'_>, id: WriteId) -> Result<(), Halt> {
        let disk = &mut self.hung_disk;
        (disk.persisted, disk.waiting_since, disk.next_check) = (disk.persisted.max(id), None, None);
        self.test_hung_disk(cx)
    }

    pub(super) fn hung_disk_deadline(&self) -> Option<Duration> {
        self.hung_disk.next_check
    }

    pub(super) fn tick_hung_disk(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let now = cx.now.mono;
        let is_due = self.hung_disk.next_check.is_some_and(|at| now >= at);
        let Some(since) = self.hung_disk.waiting_since.filter(|_| is_due) else { return Ok(()) };
        // A syncing monitor serves nobody, and would have to start its copy again.
        let may_leave = self.role != Role::Synchronizing && !bug::is_on(Bug::HungDiskStays);
        if may_leave && now >= since + self.write_timeout(now) {
            let why = format!("no write to the store has completed for {} s", (now - since).as_secs());
            return self.leave_with_hung_disk(cx, &why);
        }
        self.hung_disk.next_check = Some(now + self.config.probe_interval);
        Ok(())
    }

    /// Returns the time after which a write is overdue. Leaving helps only if the others are a majority with faster
    /// disks. If all disks stall together, as on shared storage, the quorum had better wait.
    fn write_timeout(&self, now: Duration) -> Duration {
        let (shortest, longest) = (self.config.sync_time_max, self.config.sync_time_max * LAST_RESORT_FACTOR);
        let others = self.members.others().filter(|(rank, info)| match &self.view {
            Some(view) => view.members.contains(rank),
            None => !self.liveness.is_dead(&info.addrs, now),
        });
        let mut syncs_ms: Vec<u32> = others.map(|(rank, _)| self.disk_of(rank, now).sync_ms).collect();
        syncs_ms.sort_unstable();
        let needed = syncs_ms.get(self.members.majority() - 1).map(|ms| Duration::from_millis((*ms).into()));
        needed.map_or(longest, |sync| (sync * PEER_SYNCS_MAX).clamp(shortest, longest))
    }

    fn leave_with_hung_disk(&mut self, cx: &mut Cx<'_>, why: &str) -> Result<(), Halt> {
        cx.out.log(Level::Error, format!("the disk is hung: {why}; leaving the quorum until it responds"));
        (self.hung_disk.state, self.hung_disk.timeout) = (State::Hung, self.write_timeout(cx.now.mono));
        for (_, info) in self.members.others() {
            self.send_disk_status(cx, &info.addrs);
        }
        self.bootstrap(cx, "the disk is hung")?;
        self.finish_step_down(cx)
    }

    /// Returns the time within which the test sync must complete: as long as a write could take without a new exit.
    fn test_timeout(&self) -> Duration {
        let connected = self.members.others().filter(|(_, info)| self.liveness.is_connected(&info.addrs));
        match connected.count() < self.members.majority() {
            true => self.config.sync_time_max * LAST_RESORT_FACTOR,
            false => self.hung_disk.timeout,
        }
    }

    /// Starts a test sync once nothing is pending, and rejoins if that has completed in time.
    fn test_hung_disk(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        if self.hung_disk.are_reads_hung || self.hung_disk.persisted < cx.out.last_write() {
            return Ok(());
        }
        match self.hung_disk.state {
            State::Healthy => {}
            State::Testing(since) if cx.now.mono < since + self.test_timeout() => {
                self.hung_disk.state = State::Healthy;
                self.bootstrap(cx, "the disk responds again")?;
            }
            State::Hung | State::Testing(_) => {
                self.hung_disk.state = State::Testing(cx.now.mono);
                self.elector.write_scores(cx, true);
            }
        }
        Ok(())
    }

    /// Handles a peer that has left the quorum because its disk is hung.
    pub(super) fn peer_disk_hung(&mut self, cx: &mut Cx<'_>, peer: &AddrVec) -> Result<(), Halt> {
        self.liveness.suspect(peer);
        self.lost_peer(cx, peer, "its disk is hung")
    }
}
