//! No message that depends on a write is sent before the write is durable. The promises, accepts and epochs in a
//! message must survive a power loss at the moment it is sent.

use mon_types::message::{Envelope, MMonPaxos, Message, PaxosOp, SyncOp};

use super::{CheckResult, Disk, Facts, Invariant, Subject};

/// See the module documentation.
#[derive(Debug, Default)]
pub struct Durability;

impl Invariant for Durability {
    fn name(&self) -> &'static str {
        "durability"
    }

    fn sent(&mut self, at: &Subject<'_>, message: &Envelope) -> CheckResult {
        let Disk { seen, durable } = at.disk();
        match &message.message {
            Message::Paxos(m) => paxos(&durable, m),
            Message::Election(m) if m.epoch > durable.epoch => {
                Err(format!("sends {:?} of epoch {}, but has {} on disk", m.op, m.epoch, durable.epoch))
            }
            // A peer that syncs from this store may discard its own. The cookie of a recent sync repeats the requester's
            // version, which may be ahead of this store.
            Message::Sync(m) if m.op == SyncOp::Cookie && m.last_committed.min(seen.last) > durable.last => {
                Err(format!("offers its store up to {}, but has {} on disk", m.last_committed, durable.last))
            }
            Message::Heartbeat(m) if m.pn > durable.accepted_pn => {
                Err(format!("leads under {}, but has {} on disk", m.pn, durable.accepted_pn))
            }
            _ => Ok(()),
        }
    }
}

fn paxos(durable: &Facts, m: &MMonPaxos) -> CheckResult {
    let version = m.last_committed.next();
    let promised = durable.accepted_pn >= m.pn;
    match m.op {
        PaxosOp::Collect if !promised || durable.last_pn < m.pn => {
            Err(format!("collects under {}, but has {} on disk", m.pn, durable.last_pn))
        }
        // A rejection carries a number higher than any promise.
        PaxosOp::Last if !promised && m.pn.0 != durable.accepted_pn.0 + 100 => {
            Err(format!("promises {}, but has {} on disk", m.pn, durable.accepted_pn))
        }
        PaxosOp::Accept => {
            let accepted = durable.pending.0 >= version && durable.pending.1 >= m.pn;
            if promised && (accepted || durable.last >= version) {
                return Ok(());
            }
            Err(format!("accepts {version} under {}, but has {:?} on disk", m.pn, durable.pending))
        }
        PaxosOp::Collect
        | PaxosOp::Last
        | PaxosOp::Begin
        | PaxosOp::Commit
        | PaxosOp::Lease
        | PaxosOp::LeaseAck => Ok(()),
    }
}
