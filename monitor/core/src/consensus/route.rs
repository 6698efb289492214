//! Where messages of other monitors go, and what connections tell.

use mon_types::addr::AddrVec;
use mon_types::features::Features;
use mon_types::id::{Epoch, Fsid};
use mon_types::message::{Envelope, MMonElection, Message};

use crate::bug::{self, Bug};
use crate::consensus::election::PeerInfo;
use crate::consensus::{Consensus, Role};
use crate::cx::Cx;
use crate::effect::{Halt, Level};

/// How many monitors of other clusters are told of.
const FOREIGN_MONITORS_MAX: usize = 32;

impl Consensus {
    /// A message of another monitor; returns what is not for the consensus.
    ///
    /// # Errors
    /// When we must stop.
    pub fn handle_peer(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        envelope: Envelope,
    ) -> Result<Option<Envelope>, Halt> {
        let from = &self.canonical(from);
        self.liveness.heard(from, cx.now.mono);
        match envelope.message {
            Message::Probe(m) => self.handle_probe(cx, from, m)?,
            Message::Election(m) => {
                self.handle_election(cx, from, m)?;
                self.warn_of_disk(cx, from);
            }
            Message::DiskStatus(m) => self.handle_disk_status(cx, from, m),
            Message::Paxos(m) => {
                if self.is_current(cx, m.epoch)? {
                    self.paxos.handle(cx, from, m)?;
                }
            }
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
            Message::StepDown(m) => self.handle_step_down(cx, from, &m),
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

    /// A session with another monitor stands; what was sent before may be lost.
    ///
    /// # Errors
    /// When we must stop.
    pub fn peer_connected(&mut self, cx: &mut Cx<'_>, peer: &AddrVec, features: u64) -> Result<(), Halt> {
        let peer = &self.canonical(peer);
        self.liveness.connected(peer, cx.now.mono, Features(features));
        self.histories.connected(peer);
        match self.role {
            Role::Probing => self.send_probe(cx, peer)?,
            Role::Electing => {
                self.with_elector(cx, |elector, cx, input| elector.say_again(cx, input, peer));
            }
            Role::Leader | Role::Peon | Role::Learner => self.paxos.peer_connected(cx, peer),
            Role::Synchronizing => self.sync_peer_connected(cx, peer)?,
        }
        self.run_until_idle(cx)
    }

    /// A monitor's process is gone or cannot be reached; `refused` when its host says that nobody listens there.
    ///
    /// # Errors
    /// When we must stop.
    pub fn peer_down(&mut self, cx: &mut Cx<'_>, peer: &AddrVec, refused: bool) -> Result<(), Halt> {
        let peer = &self.canonical(peer);
        self.liveness.down(peer, cx.now.mono, refused);
        self.lost_peer(cx, peer)?;
        if refused {
            self.review_lease_holder(cx, peer)?;
        }
        if self.view.is_some() && self.extra_peers.contains(peer) {
            // Removed, say, or replaced. If it comes back, it will say so by itself.
            if !self.identity.extra_probe_peers.contains(peer) {
                self.extra_peers.remove(peer);
            }
            self.publish_peers(cx);
        }
        self.run_until_idle(cx)
    }

    /// The addresses under which the map knows a peer, which may show more or fewer of them.
    fn canonical(&self, addrs: &AddrVec) -> AddrVec {
        let known = self.members.rank_of(addrs).and_then(|rank| self.members.addrs_of(rank));
        known.unwrap_or(addrs).clone()
    }

    /// Whether a message belongs to the term that we are in. A newer one means that we missed an election.
    fn is_current(&mut self, cx: &mut Cx<'_>, epoch: Epoch) -> Result<bool, Halt> {
        let Some(view) = &self.view else {
            if self.role == Role::Electing && epoch > self.elector.epoch().next() {
                self.bootstrap(cx, "an election went on without us")?;
            }
            return Ok(false);
        };
        if epoch > view.epoch && !view.learner {
            self.bootstrap(cx, "an election went on without us")?;
            return Ok(false);
        }
        Ok(epoch == view.epoch)
    }

    fn handle_election(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: MMonElection) -> Result<(), Halt> {
        if m.fsid != self.identity.fsid {
            self.note_foreign_monitor(cx, from, "a monitor", m.fsid);
            return Ok(());
        }
        if self.stays_out() {
            return Ok(());
        }
        if self.role == Role::Probing
            && self.histories.is_known_to_part()
            && let Some(peer_info) = PeerInfo::take(&mut m.metadata.clone())
        {
            self.compare(cx, from, peer_info.first, peer_info.last);
        }
        if self.histories.hold_election(cx.now.mono, self.elector.epoch(), from, &m)
            || self.histories.has_parted(from)
        {
            return Ok(());
        }
        self.take_election(cx, from, m)
    }

    /// Whether elections are not for us.
    fn stays_out(&self) -> bool {
        let exited = self.exited && !bug::is_on(Bug::ExitedVotes);
        self.role == Role::Synchronizing || self.marks.must_sync() || exited
    }

    /// A message of an election, of a peer whose past is ours as far as it can be compared. Much may have happened while
    /// it was.
    pub(crate) fn take_election(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        m: MMonElection,
    ) -> Result<(), Halt> {
        if self.stays_out() || self.compare_maps(cx, from, &m)? {
            return Ok(());
        }
        let (Some(rank), Some(_)) = (self.members.rank_of(from), self.members.me()) else { return Ok(()) };
        if m.strategy != self.members.monmap().strategy as u8 {
            return Ok(());
        }
        if self.role == Role::Probing && !self.may_elect_with(from, &m) {
            return Ok(());
        }
        self.with_elector(cx, |elector, cx, input| elector.handle(cx, input, rank, from, m));
        Ok(())
    }

    /// A monitor of another cluster talks to us, most likely by a copied configuration: it gets no answer, and is told
    /// of once, though it may go on for ever.
    pub(crate) fn note_foreign_monitor(&mut self, cx: &mut Cx<'_>, from: &AddrVec, who: &str, fsid: Fsid) {
        if self.foreign_monitors.len() >= FOREIGN_MONITORS_MAX
            || !self.foreign_monitors.insert((from.clone(), fsid))
        {
            return;
        }
        let ours = self.identity.fsid;
        cx.out.log(
            Level::Warn,
            format!("{who} at {from} is of cluster {fsid}, not {ours}: refused; check its fsid and mon_host"),
        );
    }

    /// Looks at the map that came along. `true` when the message itself must not be looked at.
    fn compare_maps(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: &MMonElection) -> Result<bool, Halt> {
        let map = match self.members.other_map(&m.monmap) {
            Ok(Some(map)) => map,
            Ok(None) => return Ok(false),
            Err(_) => return Ok(true),
        };
        let ours = self.members.monmap().epoch;
        if map.fsid != self.identity.fsid {
            return Ok(true);
        }
        if map.epoch < ours {
            // It will take over ours, and come again.
            self.send_probe_reply(cx, from, true, self.paxos.last_committed())?;
            return Ok(true);
        }
        if map.epoch == ours {
            return Ok(false);
        }
        if self.role == Role::Leader && self.paxos.is_busy() {
            // Most likely the very change that we have just committed: our peons were quicker to apply it. Our
            // own election follows in a moment, and the client still hears that its change is made.
            return Ok(true);
        }
        let at_ease = self.role != Role::Probing;
        self.leave(cx);
        self.elector.withdraw();
        self.role = Role::Probing;
        self.adopt(cx, map)?;
        self.bootstrap(cx, "the monmap changed")?;
        // A member that was in the quorum a moment ago is not behind, and can take part at once.
        Ok(!at_ease)
    }
}
