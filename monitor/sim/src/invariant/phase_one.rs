//! A value is proposed only after a majority of the monmap has promised its number, on disk; and under one number only
//! one value is proposed for a version. Confirming a heartbeat refers to the promise under which it was sent.
//! A member promises a number in one term only.

use std::collections::{BTreeMap, BTreeSet};

use mon_types::id::{Epoch, Pn, Version};
use mon_types::message::{Envelope, Message, PaxosOp};

use super::disks::hash;
use super::{CheckResult, Invariant, Subject};
use crate::node::index_of;

/// See the module documentation.
#[derive(Debug, Default)]
pub struct PhaseOne {
    proposed: BTreeMap<(Version, Pn), u64>,
    beats: BTreeMap<(Epoch, u64), Pn>,
    collects: BTreeSet<(Epoch, Pn)>,
    /// The term in which each machine promised a number.
    promised: BTreeMap<(usize, Pn), Epoch>,
}

impl Invariant for PhaseOne {
    fn name(&self) -> &'static str {
        "phase one"
    }

    fn sent(&mut self, at: &Subject<'_>, message: &Envelope) -> CheckResult {
        let Some(consensus) = at.consensus else { return Ok(()) };
        match &message.message {
            Message::Paxos(m) if m.op == PaxosOp::Begin => {
                let Some((version, value)) = m.values.iter().next() else { return Ok(()) };
                let map = consensus.monmap();
                let promised = |name: &&String| at.disks.of(index_of(name)).durable.accepted_pn >= m.pn;
                let count = map.ranks.iter().filter(promised).count();
                if count < map.size() / 2 + 1 {
                    return Err(format!("offers {version} under {}, to which {count} have promised", m.pn));
                }
                let value = hash(value);
                match *self.proposed.entry((*version, m.pn)).or_insert(value) == value {
                    true => Ok(()),
                    false => Err(format!("offers a second value for {version} under {}", m.pn)),
                }
            }
            Message::Paxos(m) if m.op == PaxosOp::Collect => {
                self.collects.insert((m.epoch, m.pn));
                Ok(())
            }
            Message::Paxos(m) if m.op == PaxosOp::Last && self.collects.contains(&(m.epoch, m.pn)) => {
                match *self.promised.entry((at.node, m.pn)).or_insert(m.epoch) {
                    first if first == m.epoch => Ok(()),
                    first => Err(format!("promises {} in epoch {first}, and again in {}", m.pn, m.epoch)),
                }
            }
            Message::Heartbeat(m) => {
                self.beats.insert((m.epoch, m.round), m.pn);
                Ok(())
            }
            Message::HeartbeatAck(m) if m.round > 0 && consensus.rank().is_some() => {
                let (pn, has) = (self.beats.get(&(m.epoch, m.round)), at.disk().durable.accepted_pn);
                match pn.is_none_or(|pn| *pn == has) {
                    true => Ok(()),
                    false => Err(format!("confirms round {} of {pn:?}, but has promised {has}", m.round)),
                }
            }
            _ => Ok(()),
        }
    }
}
