//! Message checks: the promises, accepts and epochs in a message must survive a power loss at the moment it is
//! sent.

use mon_types::message::{ElectionOp, Envelope, MMonPaxos, Message, PaxosOp};

use super::facts::Disk;

/// Whether a message implies durable state on its sender.
pub(super) fn implies_durable_state(message: &Envelope) -> bool {
    matches!(message.message, Message::Paxos(_) | Message::Election(_) | Message::Heartbeat(_))
}

/// Returns a violation if a message claims more than `durable` holds. `promising` is the number of a pending
/// promise.
pub(super) fn durability_violation(durable: &Disk, promising: u64, message: &Envelope) -> Option<String> {
    match &message.message {
        Message::Paxos(m) => paxos(durable, promising, m),
        Message::Election(m) => (u64::from(m.epoch.0) > durable.epoch)
            .then(|| format!("sends {:?} of epoch {}, but has {} on disk", m.op, m.epoch, durable.epoch)),
        Message::Heartbeat(m) => (m.pn.0 > durable.accepted_pn)
            .then(|| format!("leads under {}, but has {} on disk", m.pn, durable.accepted_pn)),
        _ => None,
    }
}

fn paxos(durable: &Disk, promising: u64, m: &MMonPaxos) -> Option<String> {
    let pn = m.pn.0;
    let version = m.last_committed.next().0;
    let promised = durable.accepted_pn >= pn;
    match m.op {
        PaxosOp::Collect if !promised || durable.last_pn < pn => {
            Some(format!("collects under {pn}, but has {} on disk", durable.last_pn))
        }
        // A rejection carries a number higher than any promise.
        PaxosOp::Last if !promised && (promising >= pn || pn != durable.accepted_pn + 100) => {
            Some(format!("promises {pn}, but has {} on disk", durable.accepted_pn))
        }
        PaxosOp::Accept => {
            let accepted = durable.pending.0 >= version && durable.pending.1 >= pn;
            let founded = promised && (accepted || durable.last >= version);
            (!founded).then(|| format!("accepts {version} under {pn}, but has {:?} on disk", durable.pending))
        }
        PaxosOp::Collect
        | PaxosOp::Last
        | PaxosOp::Begin
        | PaxosOp::Commit
        | PaxosOp::Lease
        | PaxosOp::LeaseAck => None,
    }
}

/// Returns the epoch of an election ack.
pub(super) fn vote(message: &Envelope) -> Option<u32> {
    match &message.message {
        Message::Election(m) if m.op == ElectionOp::Ack => Some(m.epoch.0),
        _ => None,
    }
}

/// Returns the term of a message that has no effect outside that term.
pub(super) fn term(message: &Envelope) -> Option<u32> {
    match &message.message {
        Message::Paxos(m) => Some(m.epoch.0),
        Message::Heartbeat(m) => Some(m.epoch.0),
        Message::HeartbeatAck(m) => Some(m.epoch.0),
        Message::TimeCheck(m) => u32::try_from(m.epoch).ok(),
        _ => None,
    }
}
