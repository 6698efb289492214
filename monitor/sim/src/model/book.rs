//! What must be remembered of the past to tell whether something does not hold: who led when, who acknowledged whom,
//! and what was committed as which version. All of it only grows.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::facts::{Disk, Facts};
use crate::invariant::majority::map_in;
use crate::node::{index_of, name};

/// See the module documentation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Book {
    leaders: BTreeMap<u32, usize>,
    votes: BTreeMap<(usize, u32), usize>,
    chosen: BTreeMap<u64, Choice>,
    /// The members with a vote in what is chosen next.
    voters: Voters,
}

type Voters = Arc<BTreeSet<usize>>;

/// What was chosen as a version.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Choice {
    value: u64,
    /// The members whose acceptance it took, and where it changes the map, who has to know of it from then on.
    voters: Voters,
    after: Option<Voters>,
}

/// A value's bytes, by their hash.
pub(super) type Values = BTreeMap<u64, bytes::Bytes>;

impl Book {
    pub(super) fn new(voters: impl Iterator<Item = usize>) -> Self {
        Self { voters: Arc::new(voters.collect()), ..Self::default() }
    }

    /// Notes what a member is after a step, and to whom it gave its votes.
    pub(super) fn note(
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
                Some(_) => return Err(format!("{} holds another version {version}", name(index))),
                None => self.choose(*version, *value, values),
            }
        }
        Ok(())
    }

    fn choose(&mut self, version: u64, value: u64, values: &Values) {
        let map = values.get(&value).and_then(|value| map_in(value));
        let after: Option<Voters> =
            map.map(|map| Arc::new(map.ranks.iter().map(|name| index_of(name)).collect()));
        let voters = self.voters.clone();
        self.voters = after.clone().unwrap_or_else(|| voters.clone());
        self.chosen.insert(version, Choice { value, voters, after });
    }

    /// Every version is on the disks, power or not, of a majority of who had a vote in it; and where it changes the map,
    /// of so many of the new one that no majority of that can miss it.
    pub(super) fn look_at_disks<'a>(&self, disk: impl Fn(usize) -> &'a Disk) -> Result<(), String> {
        for (version, Choice { value, voters, after }) in &self.chosen {
            let holds = |index: &&usize| disk(**index).holds(*version, *value);
            let (count, of) = (voters.iter().filter(holds).count(), voters.len());
            // Of two, the one that stays may commit what takes the other out.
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
