//! Feeds the trusted clock of the services (`service/clock.rs`).

use mon_types::addr::AddrVec;
use mon_types::message::{Message, MonPingOp, PaxosOp};

use super::Operations;
use crate::cx::Cx;
use crate::quorum::ConsensusCommand;

impl Operations {
    /// Records the host's clock. A leader whose clock has jumped away from the others' steps down.
    pub fn observe_clock(&mut self, cx: &mut Cx<'_>) {
        self.state.observe_clock(cx);
        let can_step_down = self.state.quorum.as_ref().is_some_and(|it| it.is_leader && it.all_moncluster);
        if can_step_down && self.state.clock.take_step_down(cx.now.mono) {
            self.consensus_commands.push(ConsensusCommand::StepDownIfReplaceable);
        }
    }

    /// Records a peer's clock from a ping, or from its promise, which a new leader gets before its first value.
    pub fn record_peer_clock(&mut self, cx: &mut Cx<'_>, peer: &AddrVec, message: &Message) {
        let wall = match message {
            Message::MonPing(ping) if ping.op == MonPingOp::Ping => ping.stamp,
            Message::Paxos(paxos) if paxos.op == PaxosOp::Last => paxos.sent_timestamp,
            _ => return,
        };
        if !wall.is_zero() && self.monmap().rank_of_addrs(peer).is_some() {
            self.state.clock.record_peer(peer, wall, cx.now.mono);
            self.observe_clock(cx);
        }
    }
}
