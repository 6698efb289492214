//! A member acks one candidate per epoch, even across a restart, and a winner was acked by every member of its
//! quorum. This holds without ceph-mon. In Ceph's elections both depend on timing.

use std::collections::{BTreeMap, BTreeSet};

use mon_types::encode::Decode;
use mon_types::id::Epoch;
use mon_types::message::{ElectionOp, Envelope, MMonElection, Message};
use mon_types::monmap::MonMap;

use super::{CheckResult, Invariant, Subject};
use crate::node::{index_of, name};

/// The metadata key that identifies the sender as moncluster.
const PEER_INFO_KEY: &str = "moncluster";

/// See the module documentation.
#[derive(Debug, Default)]
pub struct Votes {
    /// The candidate that each member acknowledged in an epoch.
    given: BTreeMap<(Epoch, usize), usize>,
    /// Votes of members that were wiped since. A victory that waits for a slow disk still counts them.
    forgotten: BTreeSet<((Epoch, usize), usize)>,
}

impl Invariant for Votes {
    fn name(&self) -> &'static str {
        "votes"
    }

    fn replaced(&mut self, node: usize) {
        self.forgotten.extend(self.given.extract_if(.., |(_, voter), _| *voter == node));
    }

    fn sent_to(&mut self, at: &Subject<'_>, to: usize, message: &Envelope) -> CheckResult {
        let Message::Election(m) = &message.message else { return Ok(()) };
        if !m.metadata.contains_key(PEER_INFO_KEY) {
            // ceph-mon may ack a better candidate after a worse one.
            return Ok(());
        }
        match m.op {
            ElectionOp::Ack => {
                let first = *self.given.entry((m.epoch, at.node)).or_insert(to);
                match first == to {
                    true => Ok(()),
                    false => {
                        Err(format!("acknowledges {} in epoch {}, after {}", name(to), m.epoch, name(first)))
                    }
                }
            }
            ElectionOp::Victory => self.victory(at, m),
            ElectionOp::Propose | ElectionOp::Nak => Ok(()),
        }
    }
}

impl Votes {
    fn victory(&self, at: &Subject<'_>, m: &MMonElection) -> CheckResult {
        // The ranks refer to the monmap in the message. The winner may have a newer one by the time the epoch is on
        // disk and the message is sent.
        let Ok(map) = MonMap::from_bytes(&m.monmap) else {
            return Err("claims victory without a monmap".to_owned());
        };
        let epoch = Epoch(m.epoch.0.saturating_sub(1));
        for rank in &m.quorum {
            let voter = map.name_of(*rank).map_or(usize::MAX, index_of);
            let given = self.given.get(&(epoch, voter)).copied();
            let voted_for_winner = given == Some(at.node) || voter == at.node && given.is_none();
            if !voted_for_winner && !self.forgotten.contains(&((epoch, voter), at.node)) {
                return Err(format!(
                    "claims epoch {} with {}, which did not vote for it",
                    m.epoch,
                    name(voter)
                ));
            }
        }
        Ok(())
    }
}
