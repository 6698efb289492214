//! A member takes part in no election between `quorum exit` and `quorum enter` or a restart.

use std::collections::BTreeMap;

use mon_types::id::Epoch;
use mon_types::message::{ElectionOp, Envelope, Message};

use super::{CheckResult, Invariant, Subject};

/// See the module documentation.
#[derive(Debug, Default)]
pub struct Exits {
    /// The epoch in which a process left.
    left: BTreeMap<usize, Epoch>,
}

impl Invariant for Exits {
    fn name(&self) -> &'static str {
        "exits"
    }

    fn started(&mut self, at: &Subject<'_>) -> CheckResult {
        self.left.remove(&at.node);
        Ok(())
    }

    fn after_event(&mut self, at: &Subject<'_>) -> CheckResult {
        match at.consensus.filter(|consensus| consensus.has_exited()) {
            Some(consensus) => _ = self.left.entry(at.node).or_insert_with(|| consensus.epoch()),
            None => _ = self.left.remove(&at.node),
        }
        Ok(())
    }

    fn sent(&mut self, at: &Subject<'_>, message: &Envelope) -> CheckResult {
        let (Some(left), Message::Election(m)) = (self.left.get(&at.node), &message.message) else {
            return Ok(());
        };
        let takes_part = match m.op {
            ElectionOp::Propose | ElectionOp::Ack | ElectionOp::Victory => true,
            ElectionOp::Nak => false,
        };
        // A message that waited for a write may leave a moment later.
        let still_out = at.consensus.is_some_and(|consensus| consensus.has_exited());
        match takes_part && still_out && m.epoch > *left {
            true => Err(format!("takes part in epoch {}, but exited the quorum in epoch {left}", m.epoch)),
            false => Ok(()),
        }
    }
}
