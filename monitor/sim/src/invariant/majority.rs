//! When a version is first known to be committed, a majority of the preceding monmap has it on disk. If it changes
//! the monmap, enough of the remaining members have it that every majority of the new monmap includes one.

use std::collections::{BTreeMap, BTreeSet};

use mon_types::encode::Decode;
use mon_types::id::{Pn, Version};
use mon_types::kv::{KvRead, Op, Transaction};
use mon_types::message::{Envelope, Message, PaxosOp};
use mon_types::monmap::MonMap;

use super::disks::hash;
use super::{CheckResult, Disk, Disks, Invariant, Subject};
use crate::node::index_of;

/// See the module documentation.
#[derive(Debug, Default)]
pub struct Majority {
    /// The members before each version that is not known to be committed, and before the newest known one.
    members: BTreeSet<String>,
    newest: Version,
    /// Values that were seen early.
    waiting: BTreeMap<Version, bytes::Bytes>,
    /// Proposed values, to resolve commits that carry no value.
    proposed: BTreeMap<(Version, Pn), bytes::Bytes>,
}

impl Invariant for Majority {
    fn name(&self) -> &'static str {
        "majority"
    }

    fn started(&mut self, at: &Subject<'_>) -> CheckResult {
        if self.members.is_empty()
            && let Some(consensus) = at.consensus
        {
            self.members = consensus.monmap().ranks.iter().cloned().collect();
        }
        Ok(())
    }

    fn sent(&mut self, at: &Subject<'_>, message: &Envelope) -> CheckResult {
        let Message::Paxos(m) = &message.message else { return Ok(()) };
        if m.op == PaxosOp::Begin {
            self.proposed.retain(|(version, _), _| *version > self.newest);
            self.proposed.extend(m.values.iter().map(|(version, value)| ((*version, m.pn), value.clone())));
        }
        if m.op != PaxosOp::Commit {
            return Ok(());
        }
        let mut values = m.values.clone();
        if values.is_empty() && m.last_committed > self.newest {
            let offered = self.proposed.get(&(m.last_committed, m.pn));
            let offered = offered
                .ok_or_else(|| format!("commits {}, and offered none under {}", m.last_committed, m.pn))?;
            values.insert(m.last_committed, offered.clone());
        }
        if let Some(value) =
            values.get(&self.newest.next()).filter(|_| m.last_committed == self.newest.next())
        {
            self.accepted_under(at, m.last_committed, m.pn, hash(value))?;
        }
        for (version, value) in values.range(self.newest.next()..) {
            if *version <= m.last_committed {
                self.waiting.insert(*version, value.clone());
            }
        }
        self.check_waiting(at.disks)
    }

    fn wrote(&mut self, at: &Subject<'_>, _before: &Disk) -> CheckResult {
        let now = at.disk().seen;
        if now.in_sync || now.last <= self.newest {
            return Ok(());
        }
        for version in self.newest.0 + 1..=now.last.0 {
            if let Ok(Some(value)) = at.store.read("paxos", &version.to_string()) {
                self.waiting.insert(Version(version), value);
            }
        }
        self.check_waiting(at.disks)
    }
}

impl Majority {
    /// Checks that a majority has accepted a value under the leader's proposal number or a later one, when the
    /// leader announces it as chosen. An accept under an earlier number does not count.
    fn accepted_under(&self, at: &Subject<'_>, version: Version, pn: Pn, value: u64) -> CheckResult {
        let accepted = |name: &&String| {
            let facts = at.disks.of(index_of(name)).durable;
            facts.last >= version || facts.holds(version, value) && (facts.pending.1 >= pn || facts.in_sync)
        };
        let count = self.members.iter().filter(accepted).count();
        match count > self.members.len() / 2 {
            true => Ok(()),
            false => {
                Err(format!("announces that {version} is chosen under {pn}, under which {count} accepted it"))
            }
        }
    }

    fn check_waiting(&mut self, disks: &Disks) -> CheckResult {
        while let Some(value) = self.waiting.remove(&self.newest.next()) {
            let version = self.newest.next();
            let known = hash(&value);
            let has = |name: &&String| disks.of(index_of(name)).durable.holds(version, known);
            let holders: BTreeSet<&String> = self.members.iter().filter(has).collect();
            let map = find_monmap(&value);
            // With two members, phase 1 includes both. So the remaining one may commit the removal of the other.
            let survives = self.members.len() == 2
                && map.as_ref().is_some_and(|map| {
                    let stays = |name: &String| map.rank_of(name).is_some();
                    !self.members.iter().all(stays)
                        && self.members.iter().any(|n| stays(n) && holders.contains(n))
                });
            if holders.len() < self.members.len() / 2 + 1 && !survives {
                return Err(format!(
                    "version {version} is committed with only {holders:?} of {:?}",
                    self.members
                ));
            }
            if let Some(map) = map {
                let new: BTreeSet<String> = map.ranks.iter().cloned().collect();
                let stay = new.iter().filter(|name| self.members.contains(*name)).count();
                let hold = new.iter().filter(|name| holders.contains(name)).count();
                let wanted = (new.len() + 1 - (new.len() / 2 + 1)).min(stay);
                if hold < wanted {
                    return Err(format!(
                        "the map {new:?} of version {version} is committed where only {hold} of its members have it"
                    ));
                }
                self.members = new;
            }
            self.newest = version;
        }
        Ok(())
    }
}

/// Returns the monmap in a value, if any.
pub(crate) fn find_monmap(value: &[u8]) -> Option<MonMap> {
    let changes = Transaction::from_bytes(value).ok()?;
    changes.ops().iter().rev().find_map(|op| match op {
        Op::Put { prefix, key, value } if prefix == "monmap" && key.parse::<u64>().is_ok() => {
            MonMap::from_bytes(value).ok()
        }
        Op::Put { .. } | Op::Erase { .. } | Op::Compact { .. } | Op::EraseRange { .. } => None,
    })
}
