//! Sets of snapshot IDs: `interval_set<snapid_t>`.

use std::fmt;

use mon_types::encode::{Decode, DecodeError, Encode, Reader};

use crate::shared::SharedMap;

/// Snapshot IDs stored as runs, so that a million snapshots need only a few entries. Clones share memory.
///
/// ```text
/// u32 n | n * { u64 first | u64 count }
/// ```
#[derive(Debug, Clone, Default, PartialEq)]
pub struct SnapSet {
    /// Maps each run's first ID to one past its last. Runs never overlap, and touch only if they were decoded that
    /// way.
    runs: SharedMap<u64, u64>,
}

impl SnapSet {
    /// Whether the set is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }

    /// Whether the set contains an ID.
    #[must_use]
    pub fn contains(&self, id: u64) -> bool {
        self.runs.floor(&id).is_some_and(|(_, end)| id < *end)
    }

    /// Returns the runs in order, as first ID and count.
    pub fn iter(&self) -> impl Iterator<Item = (u64, u64)> + Clone {
        self.runs.iter().map(|(start, end)| (*start, end - start))
    }

    /// Returns the number of IDs.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.iter().fold(0, |sum, (_, count)| sum.saturating_add(count))
    }

    /// Inserts `count` IDs starting at `first`.
    pub fn insert(&mut self, first: u64, count: u64) {
        let (mut start, mut end) = (first, first.saturating_add(count));
        if start == end {
            return;
        }
        if let Some((before, until)) = self.runs.floor(&start)
            && *until >= start
        {
            (start, end) = (*before, end.max(*until));
        }
        while let Some((next, until)) = self.next_from(start).filter(|(next, _)| *next <= end) {
            end = end.max(until);
            self.runs.remove(&next);
        }
        self.runs.insert(start, end);
    }

    /// Removes `count` IDs starting at `first`, ignoring absent ones.
    pub fn remove(&mut self, first: u64, count: u64) {
        let end = first.saturating_add(count);
        if first == end {
            return;
        }
        if let Some((before, until)) = self.runs.floor(&first).map(|(before, until)| (*before, *until))
            && until > first
        {
            self.insert_run(before, first);
            self.insert_run(first, until);
        }
        while let Some((next, until)) = self.next_from(first).filter(|(next, _)| *next < end) {
            self.runs.remove(&next);
            self.insert_run(end, until);
        }
    }

    /// Inserts all IDs of another set.
    pub fn insert_all(&mut self, other: &Self) {
        other.iter().for_each(|(first, count)| self.insert(first, count));
    }

    /// Removes all IDs of another set.
    pub fn remove_all(&mut self, other: &Self) {
        other.iter().for_each(|(first, count)| self.remove(first, count));
    }

    fn next_from(&self, id: u64) -> Option<(u64, u64)> {
        self.runs.range_from(&id).next().map(|(start, end)| (*start, *end))
    }

    fn insert_run(&mut self, start: u64, end: u64) {
        if start < end {
            self.runs.insert(start, end);
        }
    }
}

impl FromIterator<(u64, u64)> for SnapSet {
    /// Builds a set from runs of first ID and count.
    fn from_iter<I: IntoIterator<Item = (u64, u64)>>(runs: I) -> Self {
        let mut set = Self::default();
        runs.into_iter().for_each(|(first, count)| set.insert(first, count));
        set
    }
}

impl fmt::Display for SnapSet {
    /// Formats as `[1~2,5~1]` in hexadecimal, as Ceph does.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let runs: Vec<_> = self.iter().map(|(first, count)| format!("{first:x}~{count:x}")).collect();
        write!(f, "[{}]", runs.join(","))
    }
}

impl Encode for SnapSet {
    fn encode(&self, out: &mut Vec<u8>) {
        (self.runs.len() as u32).encode(out);
        for run in self.iter() {
            run.encode(out);
        }
    }
}

impl Decode for SnapSet {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let mut set = Self::default();
        let mut last_end = 0;
        for _ in 0..input.count(16)? {
            let (start, count) = <(u64, u64)>::decode(input)?;
            let end = start.checked_add(count).filter(|end| *end > start && start >= last_end);
            last_end = end.ok_or(DecodeError::Invalid { what: "run of snapshot ids", value: start })?;
            set.runs.insert(start, last_end);
        }
        Ok(set)
    }
    const SIZE_MIN: usize = 4;
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn behaves_as_a_set_of_ids(steps in prop::collection::vec((any::<bool>(), 0u64..60, 0u64..9), 0..60)) {
            let (mut set, mut model) = (SnapSet::default(), BTreeSet::new());
            for (inserts, first, count) in steps {
                if inserts {
                    set.insert(first, count);
                    model.extend(first..first + count);
                } else {
                    set.remove(first, count);
                    model.retain(|id| !(first..first + count).contains(id));
                }
                prop_assert!((0..70).all(|id| set.contains(id) == model.contains(&id)));
                let runs: Vec<_> = set.iter().collect();
                prop_assert!(runs.windows(2).all(|pair| pair[0].0 + pair[0].1 < pair[1].0), "{}", set);
                prop_assert_eq!(set.count(), model.len() as u64);
                prop_assert_eq!(SnapSet::from_bytes(&set.to_bytes()), Ok(set.clone()));
            }
        }
    }

    #[test]
    fn runs_that_overlap_or_overflow_are_rejected() {
        for runs in [&[(5u64, 2u64), (6, 1)][..], &[(5, 0)], &[(u64::MAX, 2)], &[(5, 1), (1, 1)]] {
            assert!(SnapSet::from_bytes(&runs.to_vec().to_bytes()).is_err(), "{runs:?}");
        }
    }

    #[test]
    fn display_matches_ceph() {
        assert_eq!(SnapSet::from_iter([(1, 2), (0x1f, 1)]).to_string(), "[1~2,1f~1]");
    }
}
