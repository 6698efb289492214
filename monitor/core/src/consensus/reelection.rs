//! Keeps the peons waiting while their leader calls an election on a slow disk.
//!
//! A leader admits a returning member with a new election. Its PROPOSE waits for the fsync of the new epoch. If
//! that takes longer than the peons' leader timeout, they would call an election of their own. So the leader keeps
//! sending heartbeats of the old term until its PROPOSE has left. They have round 0, which confirms no read.

use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::message::Heartbeat;

use crate::consensus::{Consensus, Role};
use crate::cx::Cx;
use crate::effect::{Halt, WriteId};

/// The heartbeats of a term that this monitor led until the current election.
#[derive(Debug, Clone)]
pub(crate) struct Reelection {
    pub(super) heartbeat: Heartbeat,
    pub(super) peons: Vec<AddrVec>,
    /// The write that every heartbeat of the term waits for.
    pub(super) after: Option<WriteId>,
    pub(super) next_heartbeat: Duration,
}

impl Consensus {
    /// Stops the heartbeats once the PROPOSE has left, the candidacy has ended, or the disk counts as hung.
    pub(super) fn review_reelection(&mut self, now: Duration) {
        let is_waiting = self.role == Role::Electing
            && self.elector.is_candidate()
            && self.elector.epoch_write().is_some_and(|write| self.is_worth_awaiting(write, now));
        if !is_waiting {
            self.reelection = None;
        }
    }

    pub(super) fn tick_reelection(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let now = cx.now.mono;
        if let Some(term) = self.reelection.as_mut().filter(|term| now >= term.next_heartbeat) {
            term.next_heartbeat = now + self.config.heartbeat_interval;
            for peon in &term.peons {
                cx.out.send(peon, term.heartbeat.clone(), term.after);
            }
        }
        Ok(())
    }

    pub(super) fn reelection_deadline(&self) -> Option<Duration> {
        self.reelection.as_ref().map(|term| term.next_heartbeat)
    }
}
