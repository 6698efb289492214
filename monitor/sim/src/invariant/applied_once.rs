//! A request is applied once. This covers commands, membership operations with an ID, and log entries.
//!
//! Every write has a unique value, so the same value twice under a key means that a command ran twice: [`Twice`].
//! In a quorum with a ceph-mon, commands are applied at least once, as in Ceph, and such registers are excluded
//! from the history. A client that retries uses the same tids for commands, sequence numbers for log entries, and
//! IDs for operations.

use std::collections::BTreeMap;

use mon_types::log::LogEntryKey;

use super::committed_log::{CommittedLog, CommittedValue};
use super::{CheckResult, Invariant};

/// The log service detects duplicates only among its newest entries, of which it keeps at least this many.
const LOG_DEDUP_ENTRIES: u64 = 50;

/// See the module documentation.
#[derive(Debug, Default)]
pub struct AppliedOnce {
    /// The position of each entry in the log.
    logged: BTreeMap<(String, LogEntryKey), u64>,
    entries: u64,
}

impl Invariant for AppliedOnce {
    fn name(&self) -> &'static str {
        "applied once"
    }

    fn chosen(&mut self, committed: &CommittedLog, chosen: &CommittedValue) -> CheckResult {
        for id in &chosen.operations {
            if committed.operations.contains(id) {
                return Err(format!("operation {id} is done again in value {}", chosen.version));
            }
        }
        for mark in &chosen.done {
            if let Some(before) = committed.done.get(mark) {
                return Err(format!(
                    "command {mark} is done in value {before} and again in {}",
                    chosen.version
                ));
            }
        }
        for entry in chosen.log.iter().flat_map(|(_, entries)| entries) {
            self.entries += 1;
            // The sequence numbers of a monitor's own entries restart with its process.
            if !entry.message.starts_with("user ") {
                continue;
            }
            let before = self.logged.insert((entry.message.clone(), entry.key()), self.entries);
            if before.is_some_and(|before| self.entries - before < LOG_DEDUP_ENTRIES) {
                return Err(format!("log entry '{}' is there twice", entry.message));
            }
        }
        Ok(())
    }
}

#[derive(Debug, Default)]
pub struct Twice {
    /// The version that set each value under each key.
    set: BTreeMap<(String, Vec<u8>), u64>,
}

impl Invariant for Twice {
    fn name(&self) -> &'static str {
        "applied once"
    }

    fn chosen(&mut self, _committed: &CommittedLog, chosen: &CommittedValue) -> CheckResult {
        for (version, delta) in &chosen.kv {
            for (key, value) in delta.iter().filter_map(|(key, value)| Some((key, value.as_ref()?))) {
                if let Some(before) = self.set.insert((key.clone(), value.to_vec()), *version) {
                    let shown = String::from_utf8_lossy(value);
                    return Err(format!(
                        "{key} is set to {shown} in kv version {before} and again in {version}"
                    ));
                }
            }
        }
        Ok(())
    }
}
