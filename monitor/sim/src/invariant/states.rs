//! The role, the quorum, the sync and the conditions that keep a monitor out form a legal combination.

use super::{CheckResult, Invariant, Subject};

#[derive(Debug, Default)]
pub struct States;

impl Invariant for States {
    fn name(&self) -> &'static str {
        "states"
    }

    fn after_event(&mut self, at: &Subject<'_>) -> CheckResult {
        let Some(consensus) = at.consensus else { return Ok(()) };
        consensus
            .check_invariants()
            .map_err(|rule| format!("as {:?}, it breaks the rule: {rule}", consensus.role()))
    }
}
