//! The history needed to check the invariants: the leader of each epoch, the votes, and the value of each committed
//! version. It only grows.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::facts::{Disk, Facts};
use crate::invariant::majority::find_monmap;
use crate::node::{index_of, name};

/// See the module documentation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Ledger {
    leaders: BTreeMap<u32, usize>,
    votes: BTreeMap<(usize, u32), usize>,
    chosen: BTreeMap<u64, Choice>,
    /// The members that vote on the next value.
    voters: Voters,
}

type Voters = Arc<BTreeSet<usize>>;

/// The value chosen for a version.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Choice {
    value: u64,
    /// The members that voted on the value and, if it changes the monmap, the new members.
    voters: Voters,
    after: Option<Voters>,
}

/// The bytes of each value, by hash.
pub(super) type Values = BTreeMap<u64, bytes::Bytes>;

impl Ledger {
    pub(super) fn new(voters: impl Iterator<Item = usize>) -> Self {
        Self { voters: Arc::new(voters.collect()), ..Self::default() }
    }

    /// Records a member's state and votes after a step, and checks them against the history.
    pub(super) fn record(
        &mut self,
        index: usize,
        facts: &Facts,
        votes: &[(u32, usize)],
        values: &Values,
    ) -> Result<(), String> {
        if let Some((epoch, _)) = facts.leads {
            let leader = *self.leaders.entry(epoch).or_insert(index);
            if leader != index {
                return Err(format!("{} and {} lead in epoch {epoch}", name(leader), name(index)));
            }
        }
        for (epoch, to) in votes {
            let first = *self.votes.entry((index, *epoch)).or_insert(*to);
            if first != *to {
                let (voter, first, to) = (name(index), name(first), name(*to));
                return Err(format!("{voter} acknowledges {to} in epoch {epoch}, after {first}"));
            }
        }
        let committed = facts.seen.first.max(1)..=facts.seen.last;
        for (version, value) in facts.seen.values.iter().filter(|(version, _)| committed.contains(version)) {
            match self.chosen.get(version) {
                Some(chosen) if chosen.value == *value => {}
                Some(_) => {
                    return Err(format!("{} has a different value for version {version}", name(index)));
                }
                None => self.choose(*version, *value, values),
            }
        }
        Ok(())
    }

    fn choose(&mut self, version: u64, value: u64, values: &Values) {
        let map = values.get(&value).and_then(|value| find_monmap(value));
        let after: Option<Voters> =
            map.map(|map| Arc::new(map.ranks.iter().map(|name| index_of(name)).collect()));
        let voters = self.voters.clone();
        self.voters = after.clone().unwrap_or_else(|| voters.clone());
        self.chosen.insert(version, Choice { value, voters, after });
    }

    /// Checks that every version is durable on a majority of its voters. A monmap change must also be durable on
    /// enough new members that no new majority can miss it.
    pub(super) fn check_durability<'a>(&self, disk: impl Fn(usize) -> &'a Disk) -> Result<(), String> {
        for (version, Choice { value, voters, after }) in &self.chosen {
            let holds = |index: &&usize| disk(**index).holds(*version, *value);
            let (count, of) = (voters.iter().filter(holds).count(), voters.len());
            // With two members, the remaining one may commit the removal of the other.
            let survives = of == 2 && after.is_some() && count == 1;
            if count <= of / 2 && !survives {
                return Err(format!("version {version} is committed, and {count} of {of} have it on disk"));
            }
            let Some(after) = after else { continue };
            let stay = after.intersection(voters).count();
            let wanted = (after.len() + 1 - (after.len() / 2 + 1)).min(stay);
            let count = after.iter().filter(holds).count();
            if count < wanted {
                return Err(format!(
                    "the map of version {version} is committed, and {count} of it have it on disk"
                ));
            }
        }
        Ok(())
    }
}
