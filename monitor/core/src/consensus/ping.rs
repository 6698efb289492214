//! Pings between all connected monitors, for liveness and for the connection scores of ceph-mon peers.

use std::time::Duration;

use bytes::Bytes;
use mon_types::addr::AddrVec;
use mon_types::connection_tracker::ConnectionTracker;
use mon_types::encode::{Decode, Encode};
use mon_types::id::Rank;
use mon_types::message::{MMonPing, MTimeCheck2, MonPingOp};

use crate::consensus::disks::STATUS_TTL_PINGS;
use crate::consensus::members::Members;
use crate::consensus::{Consensus, Role};
use crate::cx::Cx;
use crate::effect::Halt;

impl Consensus {
    pub(super) fn tick_ping(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let now = cx.now.mono;
        if now < self.next_ping {
            return Ok(());
        }
        self.tick_rivals(cx)?;
        let is_first = self.next_ping.is_zero();
        self.next_ping = now + self.config.ping_interval;
        let tracker = self.elector.scores.tracker().to_bytes();
        let ping = MMonPing { op: MonPingOp::Ping, stamp: cx.now.wall, tracker };
        if !self.config.sync_time_max.is_zero() {
            self.round_trips.ping_sent(ping.stamp, now);
        }
        for (rank, info) in self.members.others() {
            if self.liveness.is_reachable(&info.addrs, now) && self.may_ping(&info.addrs) {
                cx.out.send(&info.addrs, ping.clone(), None);
            }
            // No peer is connected yet at the first ping. With all of them reported as dead, this monitor would be
            // the best candidate by its own scores, and by no others.
            if !is_first {
                let alive = self.liveness.answers_pings(&info.addrs, now);
                self.elector.scores.record_ping(rank, alive, self.config.ping_interval);
            }
        }
        self.elector.store_scores(cx);
        self.tick_disks(cx)
    }

    /// Whether it is safe to ping a peer. ceph-mon aborts on a ping or a ping reply from an address that its monmap
    /// lacks: `Elector::handle_ping` passes rank -1 to `MonMap::get_addrs`. That rules out a monitor that has yet to
    /// join, and one that is being removed. The peer may commit the removal first, but never before this monitor
    /// has accepted it. A moncluster peer that has reconnected may be a ceph-mon by now.
    fn may_ping(&self, peer: &AddrVec) -> bool {
        let keeps_rank = || {
            let next = self.paxos.accepted_map().map(|map| Members::new(map, &self.identity).me());
            next.is_none_or(|rank| rank == self.members.me())
        };
        self.leaving.is_none()
            && (self.liveness.is_confirmed_moncluster(peer) || (self.is_listed_by(peer) && keeps_rank()))
    }

    /// Whether a peer's monmap is known to have this monitor's address.
    fn is_listed_by(&self, peer: &AddrVec) -> bool {
        let view = self.view.as_ref().filter(|view| !view.learner);
        let shares_quorum =
            view.zip(self.members.rank_of(peer)).is_some_and(|(view, rank)| view.members.contains(&rank));
        shares_quorum || self.liveness.lists_this_monitor(peer)
    }

    /// Records whether the monmap in a peer's probe reply or election message has this monitor's address.
    pub(super) fn record_peer_monmap(&mut self, peer: &AddrVec, encoded: &Bytes) {
        let Ok(other) = self.members.decode_if_different(encoded) else { return };
        let map = other.as_ref().unwrap_or_else(|| self.members.monmap());
        let lists = map.rank_of_addrs(&self.identity.addrs).is_some();
        self.liveness.set_lists_this_monitor(peer, lists);
    }

    pub(super) fn handle_ping(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: &MMonPing) {
        if let Ok(view) = ConnectionTracker::from_bytes(&m.tracker) {
            self.elector.scores.merge(view);
        }
        if m.op == MonPingOp::Ping && !self.fence.is_recovered() {
            // A monitor pings only the members of its monmap. After a recovery, that may be the old one.
            self.liveness.set_lists_this_monitor(from, true);
        }
        match m.op {
            MonPingOp::Ping if !self.may_ping(from) => {}
            MonPingOp::Ping => {
                let tracker = self.elector.scores.tracker().to_bytes();
                let reply = MMonPing { op: MonPingOp::PingReply, stamp: m.stamp, tracker };
                cx.out.send(from, reply, None);
            }
            MonPingOp::PingReply if self.members.rank_of(from).is_none() => {}
            MonPingOp::PingReply => {
                let valid_for = self.config.ping_interval * STATUS_TTL_PINGS;
                self.round_trips.reply_received(from, m.stamp, cx.now.mono, valid_for);
            }
        }
    }

    pub(super) fn tick_timecheck(&mut self, cx: &mut Cx<'_>) {
        let Some(view) = self.view.as_ref().filter(|view| view.is_leader) else { return };
        let (epoch, me) = (view.epoch, view.leader);
        let peers = self.quorum_peers();
        self.timecheck.tick(cx, &self.config, (epoch, self.elector.epoch_write()), me, &peers);
    }

    /// Returns the other quorum members.
    pub(super) fn quorum_peers(&self) -> Vec<(Rank, AddrVec)> {
        let members = self.view.iter().flat_map(|view| view.members.iter().copied());
        let others = members.filter(|rank| Some(*rank) != self.members.me());
        others.filter_map(|rank| self.members.addrs_of(rank).map(|addrs| (rank, addrs.clone()))).collect()
    }

    pub(super) fn timecheck_deadline(&self) -> Option<Duration> {
        (self.role == Role::Leader).then(|| self.timecheck.next_deadline())
    }

    pub(super) fn handle_timecheck(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: MTimeCheck2) {
        let (Some(rank), Some(view)) = (self.members.rank_of(from), &self.view) else { return };
        if m.epoch == u64::from(view.epoch.0) {
            let leader = view.leader;
            let peers = self.quorum_peers();
            self.timecheck.handle(cx, &self.config, (rank, from), leader, &peers, m);
        }
    }
}
