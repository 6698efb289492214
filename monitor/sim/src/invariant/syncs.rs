//! A store that is half synced or has a pending forced sync takes no part in consensus and serves no syncs. An
//! undecided value that its member had accepted survives the sync, and is not replaced by one that others accepted.
//! No member syncs needlessly: a store is wiped only if the others have trimmed what it lacks, and values are
//! copied only by a member that lacks more of them than the configuration allows.

use std::collections::BTreeSet;

use mon_core::consensus::{Consensus, Role};
use mon_types::id::Version;
use mon_types::kv::KvRead;
use mon_types::message::{ElectionOp, Envelope, Message, PaxosOp, SyncOp};

use super::{CheckResult, Disk, Facts, Invariant, Subject};
use crate::node::name;

/// See the module documentation.
#[derive(Debug)]
pub struct Syncs {
    /// Machines whose process found `force_sync` at its start. If it is set later, it applies to the next start.
    forced: BTreeSet<usize>,
    /// How many values a member may lack without a sync.
    drift: u64,
    /// The highest first version on any disk, and the newest version in any probe message.
    first: Version,
    newest_probed: Version,
}

impl Syncs {
    /// Creates the invariant. `drift` is `paxos_max_join_drift`.
    #[must_use]
    pub fn new(drift: u64) -> Self {
        Self { forced: BTreeSet::new(), drift, first: Version(0), newest_probed: Version(0) }
    }
}

impl Invariant for Syncs {
    fn name(&self) -> &'static str {
        "syncs"
    }

    fn started(&mut self, at: &Subject<'_>) -> CheckResult {
        if at.disk().seen.forced {
            self.forced.insert(at.node);
        } else {
            self.forced.remove(&at.node);
        }
        Ok(())
    }

    fn replaced(&mut self, node: usize) {
        self.forced.remove(&node);
    }

    fn wrote(&mut self, at: &Subject<'_>, before: &Disk) -> CheckResult {
        let (before, now) = (before.seen, at.disk().seen);
        if !now.forced {
            self.forced.remove(&at.node);
        }
        self.first = self.first.max(now.first);
        match (before.in_sync, now.in_sync) {
            (false, true) if !before.forced && self.first <= before.last.next() => {
                Err(format!("wipes a store at version {}, although no peer has trimmed past it", before.last))
            }
            (false, true) => keeps_accepted(&before, &now),
            (true, false) => restores_accepted(at, &before, &now),
            (false, false) | (true, true) => Ok(()),
        }
    }

    fn sent(&mut self, at: &Subject<'_>, message: &Envelope) -> CheckResult {
        self.is_needed(at, message)?;
        if !self.is_unusable(at) {
            return Ok(());
        }
        let takes_part = match &message.message {
            Message::Paxos(m) => matches!(m.op, PaxosOp::Accept | PaxosOp::Last | PaxosOp::Collect),
            Message::Election(m) => matches!(m.op, ElectionOp::Ack | ElectionOp::Victory),
            Message::Sync(m) => {
                matches!(m.op, SyncOp::Cookie | SyncOp::Chunk | SyncOp::LastChunk) && !is_leaving(at)
            }
            _ => false,
        };
        match takes_part {
            true => Err(format!("takes part with a half synced store: message {}", message.message.kind())),
            false => Ok(()),
        }
    }

    fn after_event(&mut self, at: &Subject<'_>) -> CheckResult {
        let role = at.consensus.map(|consensus| consensus.role());
        match role {
            Some(role @ (Role::Leader | Role::Peon | Role::Learner)) if self.is_unusable(at) => {
                Err(format!("is {} with a half synced store", role.as_str()))
            }
            Some(_) | None => Ok(()),
        }
    }
}

/// Whether the subject has been removed. It never runs a forced sync, and others may need its store while that is
/// complete.
fn is_leaving(at: &Subject<'_>) -> bool {
    let map = at.consensus.map(|consensus| consensus.monmap());
    !at.disk().seen.in_sync && map.is_some_and(|map| map.rank_of(&name(at.node)).is_none())
}

/// Checks that the start of a sync preserves the accepted value, on which others may rely.
fn keeps_accepted(before: &Facts, now: &Facts) -> CheckResult {
    let (accepted, _, value) = before.pending;
    let (_, kept, kept_value) = now.kept;
    match accepted == before.last.next() && value != 0 && (kept, kept_value) != (accepted, value) {
        true => Err(format!("begins a sync without keeping {accepted}, which it has accepted")),
        false => Ok(()),
    }
}

/// Checks that the end of a sync restores the preserved uncommitted value, and adds no other.
fn restores_accepted(at: &Subject<'_>, before: &Facts, now: &Facts) -> CheckResult {
    let next = now.last.next();
    let value = at.store.read("paxos", &next.to_string()).ok().flatten();
    let kept = before.kept.1 == next && now.pending.0 == next && before.kept.2 == now.pending.2;
    let had_accepted = before.kept.1 == next && before.kept.2 != 0;
    match (had_accepted, value.is_some()) {
        _ if kept => Ok(()),
        (true, _) => Err(format!("ends a sync without {next}, which it had accepted")),
        (false, true) => Err(format!("ends a sync with {next} as if it had accepted it")),
        (false, false) => Ok(()),
    }
}

impl Syncs {
    /// Checks that a requested sync of recent values is needed.
    fn is_needed(&mut self, at: &Subject<'_>, message: &Envelope) -> CheckResult {
        match &message.message {
            Message::Probe(m) => self.newest_probed = self.newest_probed.max(m.paxos_last_version),
            // A monitor that is not syncing sends this to compare a peer's newest values with its own.
            Message::Sync(m) if m.op == SyncOp::CookieRecent => {
                let copies = |consensus: &Consensus| {
                    consensus.role() == Role::Synchronizing && consensus.rank().is_some()
                };
                // The request understates the version so that common values are compared first. Use the disk's
                // version.
                let last = at.disk().seen.last;
                if at.consensus.is_some_and(copies) && last.0 + self.drift >= self.newest_probed.0 {
                    return Err(format!(
                        "copies values though it has {last} of {}, and may lack {}",
                        self.newest_probed, self.drift
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn is_unusable(&self, at: &Subject<'_>) -> bool {
        // The only member of a monmap has no peer to sync from, and continues.
        let alone = at.consensus.is_some_and(|consensus| consensus.monmap().size() == 1);
        at.disk().seen.in_sync || self.forced.contains(&at.node) && !alone
    }
}
