//! The `classic` and `disallow` election strategies: the lowest eligible rank wins. The previous leader of a
//! moncluster-only quorum beats lower ranks, so that a returning member does not change the leader. A monitor that
//! has just stepped down comes after all other eligible candidates.

use mon_types::id::Rank;

use super::Reaction;

/// Sort key of a candidate, best first: eligible and not abstaining, then the previous leader, then the lower rank.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Claim {
    /// Disallowed by the map.
    pub(super) barred: bool,
    /// Abstains for now.
    pub(super) abstains: bool,
    /// Was not the previous leader.
    pub(super) new: bool,
    pub(super) rank: Rank,
}

/// Returns the reaction to a proposal by `from`, given the candidate already acked in this epoch.
pub(super) fn react(me: Claim, from: Claim, acked: Option<Claim>, candidate: bool) -> Reaction {
    let is_willing = |claim: Claim| !claim.barred && !claim.abstains;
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

    fn claim(rank: u32) -> Claim {
        Claim { barred: false, abstains: false, new: true, rank: Rank(rank) }
    }

    fn barred(rank: u32) -> Claim {
        Claim { barred: true, ..claim(rank) }
    }

    fn abstains(rank: u32) -> Claim {
        Claim { abstains: true, ..claim(rank) }
    }

    fn led(rank: u32) -> Claim {
        Claim { new: false, ..claim(rank) }
    }

    #[test]
    fn previous_leader_stays_leader() {
        assert_eq!(react(led(1), claim(0), None, false), Reaction::Counter);
        assert_eq!(react(claim(0), led(1), None, true), Reaction::Defer);
        assert_eq!(react(claim(0), led(2), Some(claim(1)), false), Reaction::Defer);
        assert_eq!(react(claim(2), claim(0), Some(led(1)), false), Reaction::Ignore);
        assert_eq!(react(Claim { abstains: true, ..led(1) }, claim(2), None, false), Reaction::Defer);
    }

    #[test]
    fn the_lower_rank_wins() {
        assert_eq!(react(claim(1), claim(0), None, true), Reaction::Defer);
        assert_eq!(react(claim(1), claim(2), None, false), Reaction::Counter);
        assert_eq!(react(claim(1), claim(2), None, true), Reaction::Ignore, "already a candidate");
        assert_eq!(react(claim(2), claim(1), Some(claim(0)), false), Reaction::Ignore);
        assert_eq!(react(claim(2), claim(0), Some(claim(1)), false), Reaction::Defer);
        assert_eq!(react(claim(1), claim(2), Some(claim(0)), false), Reaction::Ignore);
    }

    #[test]
    fn ineligible_monitor_defers_to_any_eligible_one() {
        for withheld in [barred, abstains] {
            assert_eq!(react(withheld(0), claim(2), None, false), Reaction::Defer);
            assert_eq!(react(claim(2), withheld(0), None, false), Reaction::Counter);
            assert_eq!(react(claim(2), withheld(0), None, true), Reaction::Ignore);
            assert_eq!(react(claim(2), withheld(0), Some(claim(1)), false), Reaction::Ignore);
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
