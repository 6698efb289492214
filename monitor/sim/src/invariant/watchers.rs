//! A process reports changes of config keys to its watchers (HTTP streams) as they were committed: each version
//! completely, in order, and once.

use std::collections::BTreeMap;

use mon_core::effect::KvChange;

use super::committed_log::{CommittedLog, Delta};
use super::{CheckResult, Invariant, Subject};

/// See the module documentation.
#[derive(Debug, Default)]
pub struct Watchers {
    /// The newest version that each process has reported.
    reported: BTreeMap<usize, u64>,
}

impl Invariant for Watchers {
    fn name(&self) -> &'static str {
        "watchers"
    }

    fn started(&mut self, at: &Subject<'_>) -> CheckResult {
        self.reported.remove(&at.node);
        Ok(())
    }

    fn notified_watchers(
        &mut self,
        at: &Subject<'_>,
        committed: &CommittedLog,
        changes: &[KvChange],
    ) -> CheckResult {
        let mut versions: BTreeMap<u64, Delta> = BTreeMap::new();
        for change in changes {
            versions.entry(change.version.0).or_default().insert(change.key.clone(), change.value.clone());
        }
        for (version, delta) in versions {
            let before = self.reported.insert(at.node, version);
            if before.is_some_and(|before| before >= version) {
                return Err(format!("notifies its watchers of version {version} of the keys again"));
            }
            if committed.kv.get(&version) != Some(&delta) {
                return Err(format!(
                    "notifies its watchers of {delta:?}, which differs from version {version} of the keys"
                ));
            }
        }
        Ok(())
    }
}
