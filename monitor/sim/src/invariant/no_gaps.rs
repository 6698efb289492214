//! Every committed version from the first to the last exists. `last_committed` never decreases except during a
//! sync, which must end at or after the version where it began.

use mon_types::kv::KvRead;

use super::{CheckResult, Disk, Invariant, Subject};

/// See the module documentation.
#[derive(Debug, Default)]
pub struct NoGaps {
    /// The last committed version of each node before its current sync.
    floors: std::collections::BTreeMap<usize, u64>,
}

impl Invariant for NoGaps {
    fn name(&self) -> &'static str {
        "no gaps"
    }

    fn started(&mut self, at: &Subject<'_>) -> CheckResult {
        let now = at.disk().seen;
        if now.in_sync { Ok(()) } else { check_range(at, now.first.0.max(1), now.last.0) }
    }

    fn replaced(&mut self, node: usize) {
        self.floors.remove(&node);
    }

    fn wrote(&mut self, at: &Subject<'_>, before: &Disk) -> CheckResult {
        let (now, old) = (at.disk().seen, before.seen);
        if now.in_sync {
            if !old.in_sync {
                let floor = self.floors.entry(at.node).or_default();
                *floor = (*floor).max(old.last.0);
            }
            return Ok(());
        }
        if old.in_sync {
            let floor = self.floors.remove(&at.node).unwrap_or(0);
            if now.last.0 < floor {
                return Err(format!("a sync ends at {}, before what was there: {floor}", now.last));
            }
            return check_range(at, now.first.0.max(1), now.last.0);
        }
        if now.last < old.last || now.first < old.first {
            return Err(format!("{}..{} became {}..{}", old.first, old.last, now.first, now.last));
        }
        if now.first > now.last {
            return Err(format!("the first version {} is after the last {}", now.first, now.last));
        }
        check_range(at, now.first.0.max(old.last.0 + 1), now.last.0)?;
        // Trimming removes whole versions, the oldest first.
        if now.first > old.first { check_range(at, now.first.0, now.first.0) } else { Ok(()) }
    }
}

/// Checks that every version in `from..=to` has a value.
fn check_range(at: &Subject<'_>, from: u64, to: u64) -> CheckResult {
    for version in from..=to {
        if !at.store.read("paxos", &version.to_string()).is_ok_and(|value| value.is_some()) {
            return Err(format!("committed version {version} of {from}..{to} is missing"));
        }
    }
    Ok(())
}
