//! Dispatch of peer messages and connection events.

use mon_types::addr::AddrVec;
use mon_types::features::Features;
use mon_types::id::{Epoch, Fsid};
use mon_types::message::{ElectionOp, Envelope, MMonElection, MMonPaxos, Message};

use crate::consensus::election::PeerInfo;
use crate::consensus::{Consensus, Role, sync};
use crate::cx::Cx;
use crate::effect::{Halt, Level};

/// Maximum number of monitors of other clusters that are logged.
const FOREIGN_MONITORS_MAX: usize = 32;

impl Consensus {
    /// Handles a message from another monitor. Returns it if it is not a consensus message.
    ///
    /// # Errors
    /// When the monitor must halt.
    pub fn handle_peer(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        envelope: Envelope,
    ) -> Result<Option<Envelope>, Halt> {
        let from = &self.canonical(from);
        if !self.is_disk_hung() && self.screen_message(cx, from, &envelope.message)? {
            return self.run_until_idle(cx).map(|()| None);
        }
        self.liveness.record_message(from, cx.now.mono);
        self.measure_delay(cx, from);
        match envelope.message {
            // Replies for this monitor's own requests need no disk.
            Message::Route(_) => return Ok(Some(envelope)),
            Message::Sync(m) if self.is_disk_hung() => sync::reject_request(cx, from, &m),
            _ if self.is_disk_hung() => {}
            Message::Probe(m) => self.handle_probe(cx, from, m)?,
            Message::Election(m) => {
                self.handle_election(cx, from, m)?;
                self.warn_of_disk(cx, from);
            }
            Message::DiskStatus(m) => self.handle_disk_status(cx, from, m)?,
            Message::Paxos(m) => self.handle_paxos(cx, from, m)?,
            Message::Sync(m) => self.handle_sync(cx, from, m)?,
            Message::MonPing(m) => self.handle_ping(cx, from, &m),
            Message::TimeCheck(m) => self.handle_timecheck(cx, from, m),
            Message::Scrub(m) => self.handle_scrub(cx, from, m)?,
            Message::Heartbeat(m) => {
                self.learn_term(cx, from, &m);
                if self.is_current(cx, m.epoch)? {
                    self.paxos.handle_heartbeat(cx, from, &m);
                }
            }
            Message::HeartbeatAck(m) => {
                if self.is_current(cx, m.epoch)? {
                    self.paxos.handle_heartbeat_ack(cx, from, &m)?;
                }
            }
            Message::ReadIndex(m) => {
                if self.is_current(cx, m.epoch)? {
                    self.paxos.handle_read_index(cx, from, &m);
                }
            }
            Message::StepDown(m) => self.handle_step_down(cx, from, &m)?,
            Message::Follow(m) => {
                if m.fsid == self.identity.fsid {
                    self.paxos.handle_follow(cx, from, &m)?;
                }
            }
            message => return Ok(Some(Envelope { tid: envelope.tid, message })),
        }
        self.run_until_idle(cx)?;
        Ok(None)
    }

    /// Sets the encoded features of this monitor's sessions, which its lease acknowledgements carry.
    pub fn set_feature_map(&mut self, features: bytes::Bytes) {
        self.paxos.feature_map = features;
    }

    /// Handles a new session with another monitor. Messages sent before it may be lost.
    ///
    /// # Errors
    /// When the monitor must halt.
    pub fn peer_connected(&mut self, cx: &mut Cx<'_>, peer: &AddrVec, features: u64) -> Result<(), Halt> {
        let peer = &self.canonical(peer);
        self.liveness.connected(peer, cx.now.mono, Features(features));
        self.histories.connected(peer);
        self.fence.connected(peer);
        match self.role {
            Role::Probing if self.is_disk_hung() => {}
            Role::Probing => self.send_probe(cx, peer)?,
            Role::Electing => {
                self.with_elector(cx, |elector, cx, input| elector.resend_to(cx, input, peer));
                self.probe_for_rival(cx, peer)?;
            }
            Role::Leader | Role::Peon | Role::Learner => {
                self.paxos.peer_connected(cx, peer);
                self.probe_for_rival(cx, peer)?;
            }
            Role::Synchronizing => self.sync_peer_connected(cx, peer)?,
        }
        self.run_until_idle(cx)
    }

    /// Handles a peer that has exited or is unreachable. `refused` means that its host refused the connection.
    ///
    /// # Errors
    /// When the monitor must halt.
    pub fn peer_down(&mut self, cx: &mut Cx<'_>, peer: &AddrVec, refused: bool) -> Result<(), Halt> {
        let peer = &self.canonical(peer);
        self.liveness.down(peer, cx.now.mono, refused);
        self.lost_peer(cx, peer, "its connection closed")?;
        if refused {
            self.check_lease_holder_exited(cx, peer)?;
        }
        if self.view.is_some() && self.extra_peers.contains(peer) {
            // The peer was probably removed or replaced. If it returns, it probes by itself.
            if !self.identity.extra_probe_peers.contains(peer) {
                self.extra_peers.remove(peer);
            }
            self.publish_peers(cx);
        }
        self.run_until_idle(cx)
    }

    /// Returns a peer's addresses as listed in the monmap. The peer may present more or fewer.
    fn canonical(&self, addrs: &AddrVec) -> AddrVec {
        let known = self.members.rank_of(addrs).and_then(|rank| self.members.addrs_of(rank));
        known.unwrap_or(addrs).clone()
    }

    /// Whether a message belongs to the current term. A newer epoch means a missed election, and triggers a
    /// bootstrap.
    fn is_current(&mut self, cx: &mut Cx<'_>, epoch: Epoch) -> Result<bool, Halt> {
        let Some(view) = &self.view else {
            if self.role == Role::Electing && epoch > self.elector.epoch().next() {
                self.bootstrap(cx, "missed an election")?;
            }
            return Ok(false);
        };
        if epoch > view.epoch && !view.learner {
            self.bootstrap(cx, "missed an election")?;
            return Ok(false);
        }
        Ok(epoch == view.epoch)
    }

    pub(super) fn handle_paxos(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: MMonPaxos) -> Result<(), Halt> {
        if !self.histories.hold_collect(from, &m) && self.is_current(cx, m.epoch)? {
            self.paxos.handle(cx, from, m)?;
        }
        Ok(())
    }

    fn handle_election(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: MMonElection) -> Result<(), Halt> {
        if m.fsid != self.identity.fsid {
            self.log_foreign_monitor(cx, from, "a monitor", m.fsid);
            return Ok(());
        }
        if !self.reads_elections() {
            return Ok(());
        }
        self.record_peer_monmap(from, &m.monmap);
        if PeerInfo::of(&m).is_none() && self.holds_back_ceph_mon(cx, from) {
            return Ok(());
        }
        if self.role == Role::Probing
            && self.histories.any_diverged()
            && let Some(peer_info) = PeerInfo::of(&m)
        {
            self.start_comparison(cx, from, peer_info.first, peer_info.last);
        }
        if self.histories.hold_election(cx.now.mono, self.elector.epoch(), from, &m)
            || self.histories.has_diverged(from)
        {
            return Ok(());
        }
        self.dispatch_election(cx, from, m)
    }

    /// Handles an election message from a peer whose history matches, as far as it can be compared. The local state
    /// may have changed during the comparison.
    pub(crate) fn dispatch_election(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        m: MMonElection,
    ) -> Result<(), Halt> {
        if !self.reads_elections() || self.compare_maps(cx, from, &m)? {
            return Ok(());
        }
        let (Some(rank), Some(_)) = (self.members.rank_of(from), self.members.me()) else { return Ok(()) };
        if m.strategy != self.members.monmap().strategy as u8 {
            return Ok(());
        }
        if self.role == Role::Probing && !self.may_elect_with(from, &m) {
            if m.op == ElectionOp::Propose {
                self.probe.early_proposals.insert(rank, m);
            }
            return Ok(());
        }
        self.with_elector(cx, |elector, cx, input| elector.handle(cx, input, rank, from, m));
        Ok(())
    }

    /// Logs a monitor of another cluster, most likely the result of a copied configuration. It gets no reply and is
    /// logged only once, although it may retry forever.
    pub(crate) fn log_foreign_monitor(&mut self, cx: &mut Cx<'_>, from: &AddrVec, who: &str, fsid: Fsid) {
        if self.foreign_monitors.len() >= FOREIGN_MONITORS_MAX
            || !self.foreign_monitors.insert((from.clone(), fsid))
        {
            return;
        }
        let local = self.identity.fsid;
        cx.out.log(
            Level::Warn,
            format!(
                "{who} at {from} belongs to cluster {fsid}, not {local}: rejected; check its fsid and mon_host"
            ),
        );
    }

    /// Compares the monmap in an election message with the local one. Returns true if the message must be dropped.
    fn compare_maps(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: &MMonElection) -> Result<bool, Halt> {
        let map = match self.members.decode_if_different(&m.monmap) {
            Ok(Some(map)) => map,
            Ok(None) => return Ok(false),
            Err(_) => return Ok(true),
        };
        let own_epoch = self.members.monmap().epoch;
        if map.fsid != self.identity.fsid {
            return Ok(true);
        }
        let is_ceph_mon = PeerInfo::of(m).is_none();
        if map.epoch < own_epoch {
            // The peer will adopt the newer monmap and retry.
            if is_ceph_mon && self.members.rank_of(from).is_some() {
                self.with_elector(cx, |elector, cx, input| elector.send_monmap(cx, input, from));
            } else {
                self.send_probe_reply(cx, from, true, self.paxos.last_committed())?;
            }
            return Ok(true);
        }
        if map.epoch == own_epoch {
            return Ok(false);
        }
        if self.role == Role::Leader && self.paxos.is_busy() {
            // Most likely this is the change that this leader has just committed, and the peons applied it first.
            // The leader's own election follows shortly, and the client still gets its reply.
            return Ok(true);
        }
        let was_past_probing = self.role != Role::Probing;
        self.leave_quorum(cx);
        self.elector.withdraw();
        self.role = Role::Probing;
        self.adopt_monmap(cx, map)?;
        self.bootstrap(cx, "the monmap changed")?;
        // A member that was in the quorum a moment ago is not behind, and can take part at once. A ceph-mon's
        // proposal is kept until its probe reply shows whether this monitor is behind.
        Ok(!was_past_probing && !is_ceph_mon)
    }
}
