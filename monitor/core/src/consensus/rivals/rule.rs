//! The one rule for two histories of a cluster.
//!
//! ceph-mon believes the members of its own monmap: it adopts a newer monmap from any of them, and then exits or copies
//! that store. A recovery relies on this to end the old monitors, and assumes that their quorum is lost. The rule keeps
//! ceph-mon's behaviour, except where that assumption may be false. Its aims, in order of rank:
//!
//! 1. **Monitors that have served since the recovery are not harmed.** They ignore the recovered side. A ceph-mon cannot,
//!    so the recovered side hides its monmap from every peer that may be one of them.
//! 2. **No store is destroyed.** A monitor that ignores a peer changes nothing. One that believes it exits with its
//!    store, or keeps a copy before it syncs.
//! 3. **Removed monitors that reach a survivor form no second quorum.** They have not served since, so they believe it.
//!
//! Those who have served since are a majority of the old monmap, and none of them yields. So the old quorum outlives any
//! mistake, and a monitor that sees no such majority left loses nothing by yielding. Where the facts do not decide,
//! both sides keep their stores, and the administrator chooses.

/// What a monitor knows about a peer whose monmap does not come from the same line of commits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Facts {
    /// This store was recovered and has no fence yet. The peer was dropped, or lacks the new list of members.
    Unfenced,
    /// This store has a fence, and the peer's monmap is from before it.
    Fenced {
        /// The peer is in a quorum now.
        peer_has_quorum: bool,
        /// The peer has committed nothing that the recovered store lacked, so it has not served since.
        peer_has_nothing_more: bool,
        /// A majority of the peer's monmap is outside this monitor's quorum.
        old_majority_remains: bool,
    },
    /// The peer has an empty store. It takes the first monmap that it gets, and may be meant for the old monitors.
    Newcomer {
        /// This store was recovered, and ignores a running monitor that has the history from before.
        old_monitor_runs: bool,
    },
    /// The peer's monmap was made without this monitor's quorum.
    Old {
        /// Neither monitor is in the other's monmap.
        is_stranger: bool,
        /// This monitor has been in a quorum since that monmap was made.
        has_served_since: bool,
        /// A majority of this monitor's monmap has not changed sides.
        old_majority_remains: bool,
    },
}

/// Returns whether a monitor ignores the peer. Otherwise ceph-mon's rules apply.
pub(super) fn ignores(facts: Facts) -> bool {
    match facts {
        Facts::Unfenced => true,
        Facts::Fenced { peer_has_quorum, peer_has_nothing_more, old_majority_remains } => {
            peer_has_quorum || old_majority_remains && !peer_has_nothing_more
        }
        Facts::Newcomer { old_monitor_runs } => old_monitor_runs,
        Facts::Old { is_stranger, has_served_since, old_majority_remains } => {
            is_stranger || old_majority_remains && has_served_since
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_meeting_has_its_verdict() {
        let fenced = |peer_has_quorum, peer_has_nothing_more, old_majority_remains| Facts::Fenced {
            peer_has_quorum,
            peer_has_nothing_more,
            old_majority_remains,
        };
        let old = |is_stranger, has_served_since, old_majority_remains| Facts::Old {
            is_stranger,
            has_served_since,
            old_majority_remains,
        };
        for (meeting, facts, is_ignored) in [
            ("a shrunk store starts beside a monitor that it has dropped", Facts::Unfenced, true),
            ("a member that was shrunk by mistake meets the serving quorum", fenced(true, false, true), true),
            ("it meets a member of that quorum that restarts", fenced(false, false, true), true),
            ("a survivor meets a second quorum that has written nothing yet", fenced(true, true, true), true),
            ("a member of the recovered monmap claims another quorum", fenced(true, false, false), true),
            ("the same member has written nothing yet", fenced(true, true, false), true),
            ("a current survivor meets a lost monitor that returns", fenced(false, true, true), false),
            ("a restored quorum meets a member with its old store", fenced(false, false, false), false),
            ("that old store is older than the backup", fenced(false, true, false), false),
            ("a member of the old quorum is recreated", Facts::Newcomer { old_monitor_runs: true }, true),
            ("a monitor is added after a recovery", Facts::Newcomer { old_monitor_runs: false }, false),
            ("a serving or restarting member meets one that was shrunk", old(false, true, true), true),
            ("a member meets a trial restore on other hosts", old(true, true, true), true),
            ("a member that was down meets that trial restore", old(true, false, true), true),
            ("it meets the trial restore during a real recovery", old(true, false, false), true),
            ("the same with a wrong clock", old(true, true, false), true),
            ("a lost monitor returns, and reaches the survivor", old(false, false, true), false),
            ("an old member returns to a restored majority", old(false, false, false), false),
            ("that majority was restored with a clock that is behind", old(false, true, false), false),
        ] {
            assert_eq!(ignores(facts), is_ignored, "{meeting}");
        }
    }
}
