//! The choice of a leader by rank (`classic`), or by rank among those allowed (`disallow`). One that led a quorum of our own
//! until now goes before lower ranks: that a member comes back is no reason to change the leader. One that has just handed
//! over goes after all who may lead.

use mon_types::id::Rank;

use super::Reaction;

/// What makes one candidate better than another: those who may lead first and want to, then who led until now, then the
/// lower rank.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Claim {
    /// Disallowed by the map.
    pub(super) barred: bool,
    /// Leaves its place to others for now.
    pub(super) abstains: bool,
    /// Another one led, or nobody did.
    pub(super) new: bool,
    pub(super) rank: Rank,
}

/// What to do about a proposal of `from`, given who was acknowledged in this epoch.
pub(super) fn react(me: Claim, from: Claim, acked: Option<Claim>, candidate: bool) -> Reaction {
    let is_willing = |claim: Claim| !claim.barred && !claim.abstains;
    if from.barred || (from.abstains && is_willing(me)) {
        // It must not win; somebody who can should know that an election runs.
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
    fn who_led_stays_leader() {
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
        assert_eq!(react(claim(1), claim(2), None, true), Reaction::Ignore, "we propose already");
        assert_eq!(react(claim(2), claim(1), Some(claim(0)), false), Reaction::Ignore);
        assert_eq!(react(claim(2), claim(0), Some(claim(1)), false), Reaction::Defer);
        assert_eq!(react(claim(1), claim(2), Some(claim(0)), false), Reaction::Ignore);
    }

    #[test]
    fn who_may_not_lead_defers_to_anybody_who_may() {
        for withheld in [barred, abstains] {
            assert_eq!(react(withheld(0), claim(2), None, false), Reaction::Defer);
            assert_eq!(react(claim(2), withheld(0), None, false), Reaction::Counter);
            assert_eq!(react(claim(2), withheld(0), None, true), Reaction::Ignore);
            assert_eq!(react(claim(2), withheld(0), Some(claim(1)), false), Reaction::Ignore);
        }
        assert_eq!(react(barred(1), barred(0), None, false), Reaction::Ignore);
    }

    #[test]
    fn of_those_who_leave_their_place_to_others_one_leads_all_the_same() {
        assert_eq!(react(abstains(1), abstains(0), None, true), Reaction::Defer);
        assert_eq!(react(abstains(0), abstains(1), None, false), Reaction::Counter);
        assert_eq!(react(barred(0), abstains(1), None, true), Reaction::Defer);
        assert_eq!(react(abstains(1), barred(0), None, true), Reaction::Ignore);
    }
}
