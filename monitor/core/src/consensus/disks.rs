//! Slow and full disks. Timeouts are extended for a slow disk, and a monitor with a slow or full disk yields
//! leadership.
//!
//! Votes, victories and promises are sent only after an fsync, so an election takes several consecutive fsyncs on
//! each member. A monitor whose fsync latency is significant relative to the timeouts reports it to its peers with
//! each ping. Healthy monitors send nothing.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::Rank;
use mon_types::message::DiskStatus;

use super::sync_times::SyncTimes;
use super::timeouts::{self, Latencies, SLOW_SYNC_MIN};
use crate::bug::{self, Bug};
use crate::consensus::{AfterStepDown, Consensus, Role};
use crate::cx::Cx;
use crate::effect::{Halt, Level, WriteId};
use crate::quorum::QuorumView;

/// Number of ping intervals for which a peer's disk status and round-trip time stay valid.
pub(super) const STATUS_TTL_PINGS: u32 = 3;
/// A slow leader hands over only to a peer whose disk is faster by this factor.
const HANDOVER_SPEEDUP_MIN: u32 = 4;
const HANDOVER_INTERVAL: Duration = Duration::from_secs(30);
/// A slow disk without writes is measured again after this time.
const REMEASURE_AFTER: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Default)]
pub(crate) struct Disks {
    own: SyncTimes,
    is_full: bool,
    /// Disk status of each peer, with its expiry time.
    peers: BTreeMap<AddrVec, (DiskStatus, Duration)>,
    next_handover: Duration,
}

impl Consensus {
    /// Returns this monitor's fsync latency if its disk has been slow for a while.
    #[must_use]
    pub fn slow_sync(&self, now: Duration) -> Option<Duration> {
        let is_slow = !self.config.sync_time_warn.is_zero() && self.disks.own.is_slow(now);
        is_slow.then(|| self.disks.own.expected(now))
    }

    /// Records whether this monitor's disk is nearly full, so that another member should lead.
    ///
    /// # Errors
    /// When the monitor must halt.
    pub fn set_disk_full(&mut self, cx: &mut Cx<'_>, is_full: bool) -> Result<(), Halt> {
        if std::mem::replace(&mut self.disks.is_full, is_full) == is_full {
            return Ok(());
        }
        for (_, info) in self.members.others() {
            self.send_disk_status(cx, &info.addrs);
        }
        self.yield_to_better_disk(cx)?;
        self.run_until_idle(cx)
    }

    pub(super) fn sync_done(&mut self, cx: &Cx<'_>, id: WriteId) {
        self.disks.own.persisted(cx.now.mono, id, self.config.sync_time_warn);
    }

    /// Starts timing new fsyncs, and extends the timeouts according to the known fsync and network latencies, and
    /// to recent stalls.
    pub(super) fn adapt_timeouts(&mut self, cx: &Cx<'_>) {
        let now = cx.now.mono;
        self.disks.own.started(now, cx.out.last_sync());
        let sync_of = |addrs| sync_time(self.peer_disk(addrs, now));
        let leader = self.view.as_ref().filter(|view| !view.is_leader).map(|view| &view.leader_addrs);
        let round_trip = self.round_trips.longest(now);
        let seen = Latencies {
            own_sync: self.disks.own.expected(now),
            peer_syncs: self.disks.peers.keys().map(sync_of),
            round_trip,
            stalls: self.stall_slack(now),
            leader: leader.map(|addrs| (sync_of(addrs), self.liveness.stall_slack(addrs, now))),
        };
        let slack = timeouts::slack(&self.config, seen);
        self.paxos.set_slack(slack.paxos, slack.stalls, round_trip);
        (self.elector.slack, self.elector.vote_delay) = (slack.election, slack.vote_delay);
        self.review_reelection(now);
    }

    /// Whether a write is still in progress, on a disk that does not count as hung.
    pub(super) fn is_worth_awaiting(&self, write: WriteId, now: Duration) -> bool {
        let own = &self.disks.own;
        !own.is_persisted(write)
            && own.expected(now) < self.config.sync_time_max
            && !bug::is_on(Bug::SlowDisksTimeOut)
    }

    /// Sends the disk status and checks whether to yield leadership. Called with each ping.
    pub(super) fn tick_disks(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let now = cx.now.mono;
        self.disks.peers.retain(|_, (_, expires)| now < *expires);
        if self.own_disk(now) == DiskStatus::default() {
            return Ok(());
        }
        for (_, info) in self.members.others() {
            self.send_disk_status(cx, &info.addrs);
        }
        let own = &self.disks.own;
        if self.view.is_some() && own.expected(now) >= SLOW_SYNC_MIN && own.idle(now) >= REMEASURE_AFTER {
            self.elector.write_scores(cx, true);
        }
        self.yield_to_better_disk(cx)
    }

    /// Sends a bad disk status at once: a peer's election timeout is shorter than the ping interval.
    pub(super) fn warn_of_disk(&self, cx: &mut Cx<'_>, peer: &AddrVec) {
        if self.own_disk(cx.now.mono) != DiskStatus::default() {
            self.send_disk_status(cx, peer);
        }
    }

    pub(super) fn send_disk_status(&self, cx: &mut Cx<'_>, peer: &AddrVec) {
        let (now, liveness) = (cx.now.mono, &self.liveness);
        let is_member = |view: &QuorumView| {
            view.all_moncluster && self.members.rank_of(peer).is_some_and(|rank| view.members.contains(&rank))
        };
        let is_moncluster =
            liveness.is_confirmed_moncluster(peer) || self.view.as_ref().is_some_and(is_member);
        if !self.config.ceph_mon_rule && is_moncluster && liveness.is_reachable(peer, now) {
            cx.out.send(peer, self.own_disk(now), None);
        }
    }

    pub(super) fn handle_disk_status(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        status: DiskStatus,
    ) -> Result<(), Halt> {
        if self.members.rank_of(from).is_none() {
            return Ok(());
        }
        let expires = cx.now.mono + self.config.ping_interval * STATUS_TTL_PINGS;
        self.disks.peers.insert(from.clone(), (status, expires));
        if status == DiskStatus::HUNG { self.peer_disk_hung(cx, from) } else { Ok(()) }
    }

    fn own_disk(&self, now: Duration) -> DiskStatus {
        if self.is_disk_hung() {
            return DiskStatus::HUNG;
        }
        let sync = self.disks.own.expected(now);
        let is_measured = sync >= SLOW_SYNC_MIN && !self.config.sync_time_max.is_zero();
        DiskStatus {
            sync_ms: if is_measured { u32::try_from(sync.as_millis()).unwrap_or(u32::MAX - 1) } else { 0 },
            is_slow: is_measured && self.slow_sync(now).is_some(),
            is_full: self.disks.is_full,
        }
    }

    fn peer_disk(&self, peer: &AddrVec, now: Duration) -> DiskStatus {
        let known = self.disks.peers.get(peer).filter(|(_, expires)| now < *expires);
        known.map(|(status, _)| *status).unwrap_or_default()
    }

    pub(super) fn disk_of(&self, rank: Rank, now: Duration) -> DiskStatus {
        self.members.addrs_of(rank).map(|addrs| self.peer_disk(addrs, now)).unwrap_or_default()
    }

    /// Abstains from elections, and steps down if leading, while another eligible member has a better disk.
    fn yield_to_better_disk(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let (now, own) = (cx.now.mono, self.own_disk(cx.now.mono));
        let is_better = |disk: DiskStatus| {
            let is_faster = own.is_slow && sync_time(disk) * HANDOVER_SPEEDUP_MIN <= sync_time(own);
            !disk.is_full && sync_time(disk) <= self.config.sync_time_max && (own.is_full || is_faster)
        };
        if !self.successors(now).any(|rank| is_better(self.disk_of(rank, now))) {
            return Ok(());
        }
        self.elector.abstain(now);
        if self.role != Role::Leader || self.stepping.is_some() || now < self.disks.next_handover {
            return Ok(());
        }
        self.disks.next_handover = now + HANDOVER_INTERVAL;
        let why = match own.is_full {
            true => "is nearly full".to_owned(),
            false => format!("takes {} ms to sync", own.sync_ms),
        };
        cx.out.log(Level::Warn, format!("stepping down: the disk of this monitor {why}"));
        self.step_down(cx, AfterStepDown::TakePart)
    }
}

fn sync_time(disk: DiskStatus) -> Duration {
    Duration::from_millis(disk.sync_ms.into())
}
