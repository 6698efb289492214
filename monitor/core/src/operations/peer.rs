//! Service messages from other monitors.

use std::sync::Arc;

use bytes::Bytes;
use mon_types::addr::AddrVec;
use mon_types::encode::{Decode, Encode};
use mon_types::feature_map::FeatureMap;
use mon_types::id::Version;
use mon_types::message::{Envelope, MMonPaxos, Message, PaxosOp};

use super::Operations;
use super::operation::{Operation, Origin};
use crate::command::parsed::Parsed;
use crate::cx::Cx;
use crate::effect::Halt;
use crate::service::cluster::features;
use crate::service::handler::find_handler;
use crate::service::request::Requester;

impl Operations {
    /// Handles a message from another monitor that is not for the consensus. Returns the message if no service
    /// handles it either.
    ///
    /// # Errors
    /// When the store is damaged.
    pub fn peer_message(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        envelope: Envelope,
        parsed: Option<Box<Parsed>>,
    ) -> Result<Option<Envelope>, Halt> {
        let Envelope { tid, message } = envelope;
        match message {
            Message::Forward(forward) => self.handle_forward(cx, from, forward, parsed)?,
            Message::Route(route) => self.handle_route(cx, route, Version(tid)),
            // ceph-mon's responses to requests that this monitor does not send.
            Message::Subscribe(_) | Message::MonGetMap(_) => {}
            unknown @ Message::Unknown(_) => {
                self.drop_unhandled(cx, format!("the monitor at {from}"), &unknown);
            }
            message if matches!(message, Message::MonCommand(_)) || find_handler(&message).is_some() => {
                self.handle_monitor_request(cx, from, tid, message);
            }
            message if self.state.handle_peer_message(cx, from, &message) => {}
            other => return Ok(Some(other.with_tid(tid))),
        }
        Ok(None)
    }

    /// Extracts the features of a peon's sessions from its lease acknowledgement, which is otherwise for the
    /// consensus.
    pub fn record_lease_ack_features(&mut self, cx: &mut Cx<'_>, from: &AddrVec, message: &Message) {
        if let Message::Paxos(ack @ MMonPaxos { op: PaxosOp::LeaseAck, .. }) = message
            && let Ok(report) = FeatureMap::from_bytes(&ack.feature_map)
        {
            features::handle_report(&mut self.state.local_context(cx), from, report);
        }
    }

    /// Returns the encoded features of this peon's sessions for its lease acknowledgements, if they have changed.
    pub fn take_feature_map(&mut self) -> Option<Bytes> {
        self.state.live.cluster.take_changed().map(Encode::to_bytes)
    }

    /// Handles a request that another monitor sends on its own behalf, with full caps.
    fn handle_monitor_request(&mut self, cx: &mut Cx<'_>, from: &AddrVec, tid: u64, message: Message) {
        let Some(quorum) = &self.state.quorum else { return };
        if !quorum.is_leader {
            let leader = quorum.leader_addrs.clone();
            if leader != *from {
                cx.out.send(&leader, message.with_tid(tid), None);
            }
            return;
        }
        // tid 0: no client waits for the reply.
        let origin = Origin::Peer { addrs: from.clone(), tid: 0 };
        let requester = Arc::new(Requester { addrs: from.clone(), ..Requester::own() });
        self.submit(cx, Operation::new(origin, requester, tid, message, cx.now.mono));
    }
}
