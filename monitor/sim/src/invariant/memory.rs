//! The in-memory state of a participating process is not older than its disk.

use mon_core::consensus::Role;

use super::{CheckResult, Invariant, Subject};

/// See the module documentation.
#[derive(Debug, Default)]
pub struct Memory;

impl Invariant for Memory {
    fn name(&self) -> &'static str {
        "memory"
    }

    fn after_event(&mut self, at: &Subject<'_>) -> CheckResult {
        let Some(consensus) = at.consensus else { return Ok(()) };
        let (disk, last) = (at.disk().seen, consensus.last_committed());
        let counts = match consensus.role() {
            Role::Leader | Role::Peon | Role::Learner | Role::Electing => true,
            // The store may be about to be deleted.
            Role::Probing | Role::Synchronizing => false,
        };
        match !counts || disk.in_sync || last >= disk.last {
            true => Ok(()),
            false => Err(format!("is at version {last}, but its disk has {}", disk.last)),
        }
    }
}
