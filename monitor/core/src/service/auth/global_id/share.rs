//! This monitor's share of the reserved global IDs.

use mon_types::id::{GlobalId, Rank};

use crate::bug::{self, Bug};

#[derive(Debug, Default)]
pub(super) struct GlobalIds {
    /// IDs up to this one must not be allocated.
    used: u64,
    /// IDs up to this one are reserved.
    reserved: u64,
    /// This monitor's rank and the number of monitors.
    share: Option<(u64, u64)>,
    /// Whether all blocks reserved before this process started are known.
    confirmed: bool,
}

impl GlobalIds {
    pub(super) fn update(&mut self, max_global_id: u64, rank: Option<Rank>, mons: usize) {
        let share = rank.map(|rank| (u64::from(rank.0), mons as u64));
        if share != self.share || self.reserved == 0 {
            self.share = share;
            self.used = self.used.max(max_global_id);
        }
        self.reserved = max_global_id;
    }

    /// Records a confirmed read: all blocks reserved before this process started are known.
    pub(super) fn confirm(&mut self, max_global_id: u64) {
        if !self.confirmed {
            self.confirmed = true;
            if !bug::is_on(Bug::GlobalIdsGivenAgain) {
                self.used = self.used.max(max_global_id);
            }
        }
    }

    /// Allocates no ID up to this one.
    pub(super) fn skip_to(&mut self, id: u64) {
        self.used = self.used.max(id);
    }

    pub(super) fn is_confirmed(&self) -> bool {
        self.confirmed
    }

    pub(super) fn take(&mut self) -> Option<GlobalId> {
        let id = self.next()?;
        self.used = id;
        Some(GlobalId(id))
    }

    /// Whether to request a new block. A small block may hold no id for this monitor.
    pub(super) fn is_running_low(&self, block: u64) -> bool {
        let left = self.reserved.saturating_sub(self.used);
        self.share.is_some() && (left <= block / 2 || self.confirmed && self.next().is_none())
    }

    fn next(&self) -> Option<u64> {
        let sure = self.confirmed || bug::is_on(Bug::GlobalIdsGivenAgain);
        let (rank, mons) = self.share.filter(|_| sure)?;
        let first = self.used + 1;
        let id = first + (rank + mons - first % mons) % mons;
        (id <= self.reserved).then_some(id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(ids: &mut GlobalIds) -> Vec<u64> {
        std::iter::from_fn(|| ids.take()).map(|id| id.0).collect()
    }

    #[test]
    fn ranks_share_a_block_without_overlap() {
        let mut given: Vec<u64> = (0..3)
            .flat_map(|rank| {
                let mut ids = GlobalIds::default();
                ids.update(4096, Some(Rank(rank)), 3);
                ids.confirm(4096);
                assert_eq!(ids.take(), None);
                ids.update(4126, Some(Rank(rank)), 3);
                all(&mut ids)
            })
            .collect();
        given.sort_unstable();
        assert_eq!(given, (4097..=4126).collect::<Vec<_>>());
    }

    /// Regression test (simulator): a block's commit was lost in a power failure and replayed, and its IDs were
    /// allocated twice.
    #[test]
    fn ids_reserved_before_a_power_failure_are_not_reused() {
        let mut ids = GlobalIds::default();
        ids.update(100, Some(Rank(0)), 1);
        ids.update(110, Some(Rank(0)), 1);
        assert_eq!(ids.take(), None);
        ids.confirm(110);
        assert_eq!(ids.take(), None);
        ids.update(120, Some(Rank(0)), 1);
        assert_eq!(ids.take(), Some(GlobalId(111)));
    }

    /// Regression test (simulator, monitor, seed 3940): with blocks of two IDs, the sixth of seven monitors waited
    /// forever for one.
    #[test]
    fn block_without_an_id_for_this_rank_is_low() {
        let mut ids = GlobalIds::default();
        ids.update(4111, Some(Rank(5)), 7);
        ids.confirm(4111);
        ids.update(4113, Some(Rank(5)), 7);
        assert!(ids.is_running_low(2));
        ids.update(4120, Some(Rank(5)), 7);
        assert!(!ids.is_running_low(2));
        assert_eq!(ids.take(), Some(GlobalId(4114)));
    }

    #[test]
    fn a_new_share_starts_above_what_was_reserved() {
        let mut ids = GlobalIds::default();
        ids.update(100, Some(Rank(0)), 2);
        ids.confirm(100);
        ids.update(110, Some(Rank(0)), 2);
        assert_eq!(ids.take(), Some(GlobalId(102)));
        ids.update(110, Some(Rank(0)), 3);
        assert_eq!(ids.take(), None);
        ids.update(113, Some(Rank(0)), 3);
        assert_eq!(all(&mut ids), [111]);
        ids.update(113, None, 3);
        assert_eq!(ids.take(), None);
    }
}
