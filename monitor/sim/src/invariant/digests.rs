//! Stores at the same version have the same replicated content.

use std::collections::BTreeMap;

use mon_store::KvStore;
use mon_types::id::Version;

use super::{CheckResult, Disk, Invariant, Subject};

/// Replicated prefixes that are small enough to compare after each commit.
const PREFIXES: [&str; 12] = [
    "auth",
    "config",
    "health",
    "kv",
    "logm",
    "mon_config_key",
    "moncluster",
    "monitor_store",
    "monmap",
    "mgr",
    "nvmeofgw",
    "osdmap",
];

/// See the module documentation.
#[derive(Debug, Default)]
pub struct Digests {
    known: BTreeMap<Version, [u32; PREFIXES.len()]>,
    /// For each prefix of a node: the number of changes at the last check, and the digest.
    seen: BTreeMap<usize, [(u64, u32); PREFIXES.len()]>,
}

impl Invariant for Digests {
    fn name(&self) -> &'static str {
        "digests"
    }

    fn replaced(&mut self, node: usize) {
        self.seen.remove(&node);
    }

    fn wrote(&mut self, at: &Subject<'_>, before: &Disk) -> CheckResult {
        let now = at.disk().seen;
        if now.in_sync || now.last.0 == 0 || now.last == before.seen.last && !before.seen.in_sync {
            return Ok(());
        }
        // Most writes change only one or two prefixes.
        let seen = self.seen.entry(at.node).or_default();
        for (prefix, (changes, digest)) in PREFIXES.iter().zip(seen.iter_mut()) {
            let now = at.store.changes(prefix);
            if *changes != now {
                *digest = at.store.digest(prefix).map_err(|error| error.to_string())?.crc32c;
                *changes = now;
            }
        }
        let digests = seen.map(|(_, digest)| digest);
        let known = self.known.entry(now.last).or_insert(digests);
        if *known == digests {
            return Ok(());
        }
        let other: Vec<&str> = PREFIXES
            .iter()
            .zip(known.iter().zip(&digests))
            .filter(|(_, (a, b))| a != b)
            .map(|(prefix, _)| *prefix)
            .collect();
        Err(format!("its store at version {} differs from others' in {other:?}", now.last))
    }
}
