//! The `classic` and `disallow` election strategies: the lowest eligible rank wins. The previous leader of a
//! moncluster-only quorum beats lower ranks, so that a returning member does not change the leader. A monitor that
//! has just stepped down comes after all other eligible candidates.

use mon_types::id::Rank;

use super::Reaction;

/// Sort key of a candidate, best first: eligible and not abstaining, then the previous leader, then the lower rank.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Priority {
    /// Disallowed by the map.
    pub(super) barred: bool,
    /// Abstains for now.
    pub(super) abstains: bool,
    /// Was not the previous leader.
    pub(super) not_previous_leader: bool,
    pub(super) rank: Rank,
}

/// Returns the reaction to a proposal by `from`, given the candidate already acked in this epoch.
pub(super) fn react(me: Priority, from: Priority, acked: Option<Priority>, candidate: bool) -> Reaction {
    let is_willing = |claim: Priority| !claim.barred && !claim.abstains;
    if from.barred || (from.abstains && is_willing(me)) {
        // The proposer must not win. Propose, so that the eligible monitors learn of the election.
        return if is_willing(me) && !candidate && acked.is_none() {
            Reaction::Counter
        } else {
            Reaction::Ignore
        };
    }
    if from < me {
        return if acked.is_none_or(|acked| from <= acked) { Reaction::Defer } else { Reaction::Ignore };
    }
    if acked.is_some() || candidate { Reaction::Ignore } else { Reaction::Counter }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn priority(rank: u32) -> Priority {
        Priority { barred: false, abstains: false, not_previous_leader: true, rank: Rank(rank) }
    }

    fn barred(rank: u32) -> Priority {
        Priority { barred: true, ..priority(rank) }
    }

    fn abstains(rank: u32) -> Priority {
        Priority { abstains: true, ..priority(rank) }
    }

    fn led(rank: u32) -> Priority {
        Priority { not_previous_leader: false, ..priority(rank) }
    }

    #[test]
    fn previous_leader_stays_leader() {
        assert_eq!(react(led(1), priority(0), None, false), Reaction::Counter);
        assert_eq!(react(priority(0), led(1), None, true), Reaction::Defer);
        assert_eq!(react(priority(0), led(2), Some(priority(1)), false), Reaction::Defer);
        assert_eq!(react(priority(2), priority(0), Some(led(1)), false), Reaction::Ignore);
        assert_eq!(react(Priority { abstains: true, ..led(1) }, priority(2), None, false), Reaction::Defer);
    }

    #[test]
    fn the_lower_rank_wins() {
        assert_eq!(react(priority(1), priority(0), None, true), Reaction::Defer);
        assert_eq!(react(priority(1), priority(2), None, false), Reaction::Counter);
        assert_eq!(react(priority(1), priority(2), None, true), Reaction::Ignore, "already a candidate");
        assert_eq!(react(priority(2), priority(1), Some(priority(0)), false), Reaction::Ignore);
        assert_eq!(react(priority(2), priority(0), Some(priority(1)), false), Reaction::Defer);
        assert_eq!(react(priority(1), priority(2), Some(priority(0)), false), Reaction::Ignore);
    }

    #[test]
    fn ineligible_monitor_defers_to_any_eligible_one() {
        for withheld in [barred, abstains] {
            assert_eq!(react(withheld(0), priority(2), None, false), Reaction::Defer);
            assert_eq!(react(priority(2), withheld(0), None, false), Reaction::Counter);
            assert_eq!(react(priority(2), withheld(0), None, true), Reaction::Ignore);
            assert_eq!(react(priority(2), withheld(0), Some(priority(1)), false), Reaction::Ignore);
        }
        assert_eq!(react(barred(1), barred(0), None, false), Reaction::Ignore);
    }

    #[test]
    fn a_leader_is_elected_even_if_all_abstain() {
        assert_eq!(react(abstains(1), abstains(0), None, true), Reaction::Defer);
        assert_eq!(react(abstains(0), abstains(1), None, false), Reaction::Counter);
        assert_eq!(react(barred(0), abstains(1), None, true), Reaction::Defer);
        assert_eq!(react(abstains(1), barred(0), None, true), Reaction::Ignore);
    }
}
