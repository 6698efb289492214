//! Forwarding of writes from a peon to the leader, and routing of the replies.
//!
//! ```text
//!   client --> peon --- Forward(tid) ------> leader: prepared, result put into the same value (see `reply_cache`)
//!                 <---- Route(tid) ---------
//! ```
//! After an election, or when the session with the leader was replaced, the peon resends all unanswered operations.
//! A leader that finds an operation's result in the store returns it and does nothing else. The upper half of a
//! forward tid is random and chosen once per process; the lower half is a counter.

use std::sync::Arc;
use std::time::Duration;

use mon_types::addr::{AddrType, AddrVec, EntityAddr};
use mon_types::entity::{EntityInstanceName, EntityType};
use mon_types::id::{GlobalId, MapEpoch, Version};
use mon_types::message::{EmbeddedMessage, Envelope, MForward, MRoute, Message, RawMessage};

use rand_chacha::rand_core::Rng;

use super::Operations;
use super::operation::{Operation, Origin};
use crate::bug::{self, Bug};
use crate::command::parsed::Parsed;
use crate::cx::Cx;
use crate::effect::{CommandReply, Halt, Level};
use crate::event::IdOrigin;
use crate::quorum::QuorumView;
use crate::service::request::{Answer, Requester};

/// How long a peon waits for a ceph-mon leader's reply to a daemon's message: two of that leader's accept timeouts, and
/// less than `mon_op_complaint_time`.
const CEPH_MON_REPLY_TIMEOUT: Duration = Duration::from_secs(20);

impl Operations {
    pub(super) fn forward(&mut self, cx: &mut Cx<'_>, mut operation: Operation) {
        if operation.forward_tid == 0 {
            if self.forward_counter == 0 {
                // Random rather than time-based: a process that restarts within a second, or with its clock set
                // back, must not reuse the tids of its predecessor, whose results are still cached.
                self.forward_counter = u64::from(self.state.rng.next_u32()) << 32;
            }
            self.forward_counter += 1;
            operation.forward_tid = self.forward_counter;
        }
        self.send_forward(cx, &operation);
        self.forwarded.insert(operation.forward_tid, operation.into());
    }

    fn send_forward(&self, cx: &mut Cx<'_>, operation: &Operation) {
        let Some(quorum) = &self.state.quorum else { return };
        let requester = &operation.requester;
        let message = EmbeddedMessage {
            seq: 0,
            // ceph-mon takes an OSD's ID from the source. moncluster takes it from the entity name, and needs the
            // global ID to detect duplicates.
            source: if quorum.all_moncluster { requester.global_instance() } else { requester.instance() },
            raw: RawMessage { tid: operation.tid, ..operation.message.to_raw() },
        };
        let kind = if requester.socket.is_some() { AddrType::Any } else { AddrType::None };
        let forward = MForward {
            tid: operation.forward_tid,
            client_type: requester.entity.kind as u8,
            client_addrs: requester.addrs.clone(),
            client_socket_addr: EntityAddr { kind, nonce: 0, socket: requester.socket },
            client_caps: requester.caps.clone(),
            message,
            con_features: requester.features,
            entity_name: requester.entity.clone(),
        };
        self.trace_command(cx, operation, || {
            format!("forwarded to the leader at {} with tid {}", quorum.leader_addrs, operation.forward_tid)
        });
        cx.out.send(&quorum.leader_addrs, forward, None);
    }

    /// Completes the messages that a ceph-mon leader has ignored, which would otherwise be slow ops until the next
    /// election. It does not answer what its own peons drop unforwarded, such as the `up_thru` request of an OSD that is
    /// down (`OSDMonitor::preprocess_alive`, `preprocess_boot`, `preprocess_full`).
    pub(super) fn expire_ignored_forwards(&mut self, cx: &mut Cx<'_>) {
        if !self.is_quorum_mixed() {
            return;
        }
        // An election forwards them again.
        let (now, formed) = (cx.now.mono, self.state.quorum_changed);
        let ignored = self.forwarded.extract_if(.., |_, operation| {
            !matches!(operation.message, Message::MonCommand(_) | Message::PoolOp(_))
                && now >= operation.arrived.max(formed) + CEPH_MON_REPLY_TIMEOUT
        });
        for (_, operation) in ignored.collect::<Vec<_>>() {
            self.deliver(cx, &operation, Answer::Nothing);
        }
    }

    fn is_quorum_mixed(&self) -> bool {
        self.state.quorum.as_ref().is_some_and(|quorum| !quorum.all_moncluster)
    }

    /// Returns whether clients of this monitor wait for replies from the leader.
    #[must_use]
    pub fn has_pending_forwards(&self) -> bool {
        let held = self.held_replies.iter().map(|reply| &reply.operation);
        self.forwarded.values().chain(held).any(|operation| self.has_waiting_requester(operation))
    }

    /// Handles a new session with another monitor. If that is the leader, forwarded operations or their replies may
    /// have been lost, so the operations are resent. They are not resent to a ceph-mon leader, which does not
    /// detect duplicates.
    pub fn peer_connected(&mut self, cx: &mut Cx<'_>, peer: &AddrVec) {
        let leads =
            |quorum: &QuorumView| quorum.all_moncluster && !quorum.is_leader && quorum.leader_addrs == *peer;
        if self.state.quorum.as_ref().is_some_and(leads) {
            self.resubmit_pending(cx);
        }
    }

    /// On the leader: handles an operation forwarded by a peon.
    pub(super) fn handle_forward(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        forward: MForward,
        parsed: Option<Box<Parsed>>,
    ) -> Result<(), Halt> {
        if !self.is_leader() {
            // The peon resends it once it knows the leader.
            return Ok(());
        }
        let envelope = match forward.message.envelope() {
            Ok(envelope) => envelope,
            Err(error) => {
                cx.out.log(
                    Level::Warn,
                    format!("cannot decode the message that the monitor at {from} forwarded: {error}"),
                );
                // Reply anyway, or the peon would keep waiting.
                let route = MRoute { session_mon_tid: forward.tid, ..MRoute::default() };
                cx.out.send(from, route, None);
                return Ok(());
            }
        };
        if matches!(envelope.message, Message::Unknown(_)) {
            self.drop_unhandled(cx, &forward.entity_name, &envelope.message);
            cx.out.send(from, MRoute { session_mon_tid: forward.tid, ..MRoute::default() }, None);
            return Ok(());
        }
        let requester = Requester {
            con_type: forward.entity_name.kind,
            entity: forward.entity_name,
            global_id: GlobalId(u64::try_from(forward.message.source.number).unwrap_or(0)),
            id_origin: IdOrigin::None,
            challenge: 0,
            caps: forward.client_caps,
            addrs: forward.client_addrs,
            socket: forward.client_socket_addr.socket,
            features: forward.con_features,
        };
        let Envelope { tid, message } = envelope;
        let origin = Origin::Peer { addrs: from.clone(), tid: forward.tid };
        self.begin(cx, Operation::new(origin, Arc::new(requester), tid, message, cx.now.mono), parsed)
    }

    /// On the leader: sends a `Route` to a peon, with the version that it must apply first.
    pub(super) fn send_to_peon(&self, cx: &mut Cx<'_>, peon: &AddrVec, route: MRoute) {
        cx.out.send(peon, Message::from(route).with_tid(self.log_position.committed.0), None);
    }

    /// On a peon: handles a reply that the leader sent at `version`.
    pub(super) fn handle_route(&mut self, cx: &mut Cx<'_>, route: MRoute, version: Version) {
        let Some(operation) = self.take_forwarded(route.session_mon_tid) else { return };
        // A ceph-mon leader sends an empty route before this ack (`OSDMonitor::preprocess_remove_snaps`). Its own peons
        // acknowledge the MDS's next attempt themselves.
        if route.message.is_none()
            && matches!(operation.message, Message::RemoveSnaps(_))
            && self.is_quorum_mixed()
        {
            self.forwarded.insert(operation.forward_tid, operation);
            return;
        }
        if route.message.is_none() && route.send_osdmap_first > 0 {
            // Wait for a confirmed read, because the map for the reply may not be in the local store yet.
            return self.reads.answered(*operation, Answer::OsdMaps(MapEpoch(route.send_osdmap_first)));
        }
        let answer = decode_route(cx, &operation, route);
        self.relay(cx, operation, answer, version);
    }

    /// Removes and returns the operation that a reply of the leader is for; `None` if it was already answered.
    fn take_forwarded(&mut self, forward_tid: u64) -> Option<Box<Operation>> {
        let forward_tid = match self.forwarded.first_key_value() {
            Some((oldest, _)) if bug::is_on(Bug::RoutedToAnother) => *oldest,
            _ => forward_tid,
        };
        self.forwarded.remove(&forward_tid)
    }

    /// Returns this monitor's entity type and rank, as messages carry them.
    pub(super) fn instance(&self) -> EntityInstanceName {
        let rank = self.monmap().rank_of(&self.state.identity.name);
        EntityInstanceName { kind: EntityType::Mon as u8, number: rank.map_or(-1, |rank| rank.0.into()) }
    }
}

fn decode_route(cx: &mut Cx<'_>, operation: &Operation, route: MRoute) -> Answer {
    let envelope = match route.message.map(|message| message.envelope()) {
        None => return Answer::Nothing,
        Some(Ok(envelope)) => envelope,
        Some(Err(error)) => {
            cx.out.log(
                Level::Warn,
                format!("cannot decode the leader's reply to a forwarded message: {error}"),
            );
            return Answer::Nothing;
        }
    };
    match (&operation.origin, envelope.message) {
        (Origin::Admin(_), Message::MonCommandAck(ack)) => {
            Answer::Command(CommandReply { code: ack.code, message: ack.message, output: ack.output })
        }
        (_, message) => Answer::Message(Box::new(message)),
    }
}
