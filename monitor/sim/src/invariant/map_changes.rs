//! Every majority of a new monmap includes a member that knows of the change, and an operation with an expected epoch
//! happens in that epoch.
//!
//! The simulator's operations carry the expected epoch in their IDs (`...-e7`).

use std::collections::BTreeSet;

use super::committed_log::{CommittedLog, CommittedValue};
use super::{CheckResult, Invariant};

/// See the module documentation.
#[derive(Debug, Default)]
pub struct MapChanges;

impl Invariant for MapChanges {
    fn name(&self) -> &'static str {
        "map changes"
    }

    fn chosen(&mut self, committed: &CommittedLog, chosen: &CommittedValue) -> CheckResult {
        let epoch = committed.map_epoch();
        for id in &chosen.operations {
            let expected = id.rsplit_once("-e").and_then(|(_, epoch)| epoch.parse::<u64>().ok());
            if expected.is_some_and(|expected| expected != epoch) {
                return Err(format!("operation {id} is done in epoch {epoch}"));
            }
        }
        let (Some(old), Some(new)) = (committed.map(), chosen.maps.last()) else { return Ok(()) };
        let names = |map: &mon_types::monmap::MonMap| map.mons.keys().cloned().collect::<BTreeSet<String>>();
        let (old, new) = (names(old), names(new));
        let staying = old.intersection(&new).count();
        let majority = new.len() / 2 + 1;
        // Enough members must remain that the new ones cannot form a majority on their own.
        if staying + majority <= new.len() {
            return Err(format!("epoch {} changes {old:?} to {new:?}: too few stay", epoch + 1));
        }
        if new.difference(&old).count() > 1 || old.difference(&new).count() > 1 {
            return Err(format!("epoch {} changes {old:?} to {new:?}: more than one change", epoch + 1));
        }
        Ok(())
    }
}
