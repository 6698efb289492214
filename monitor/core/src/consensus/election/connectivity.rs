//! The `connectivity` election strategy. Each monitor scores its connections and sends the scores with pings and
//! proposals. The member that the others reach best becomes the leader.

use std::time::Duration;

use mon_types::connection_tracker::{ConnectionReport, ConnectionTracker};
use mon_types::id::{Epoch, Rank};
use mon_types::monmap::{ElectionStrategy, MonMap};

use super::{CandidateStatus, Reaction};

/// This monitor's connection scores and those reported by its peers.
#[derive(Debug, Clone)]
pub(crate) struct Scores {
    tracker: ConnectionTracker,
    /// Snapshot from the start of the election round, so that comparisons are stable.
    stable: ConnectionTracker,
    /// The scores used by the candidate that this monitor acked.
    leader: Option<ConnectionTracker>,
    unstored: u64,
}

impl Scores {
    pub(crate) fn new(stored: Option<ConnectionTracker>, half_life_s: f64) -> Self {
        let mut tracker = stored.unwrap_or_default();
        tracker.half_life_s = half_life_s;
        Self { stable: tracker.clone(), tracker, leader: None, unstored: 0 }
    }

    /// Returns the live scores, which are sent with pings and proposals.
    pub(crate) fn tracker(&self) -> &ConnectionTracker {
        &self.tracker
    }

    /// Returns the snapshot used to compare candidates.
    pub(crate) fn stable(&self) -> &ConnectionTracker {
        &self.stable
    }

    /// Resets all scores.
    pub(crate) fn reset(&mut self) {
        let (rank, half_life_s) = (self.tracker.rank, self.tracker.half_life_s);
        self.tracker = ConnectionTracker { rank, half_life_s, ..ConnectionTracker::default() };
        self.stable = self.tracker.clone();
        self.unstored += 1;
    }

    /// Sets this monitor's rank and the monmap size. Drops reports for ranks that were removed or reassigned.
    pub(crate) fn set_ranks(&mut self, me: Option<Rank>, size: usize, moved: bool) {
        let rank = me.map_or(-1, |rank| rank.0 as i32);
        if moved || self.tracker.rank != rank {
            self.tracker.reports.clear();
            self.tracker.rank = rank;
        }
        let keep = |rank: &i32| usize::try_from(*rank).is_ok_and(|rank| rank < size);
        self.tracker.reports.retain(|rank, _| keep(rank));
        for report in self.tracker.reports.values_mut() {
            report.current.retain(|rank, _| keep(rank));
            report.history.retain(|rank, _| keep(rank));
        }
        self.stable = self.tracker.clone();
    }

    /// Updates a peer's score, given whether it responded and the time since the last update.
    pub(crate) fn record_ping(&mut self, peer: Rank, alive: bool, elapsed: Duration) {
        let (me, peer) = (self.tracker.rank, peer.0 as i32);
        if me < 0 || self.tracker.half_life_s <= 0.0 {
            return;
        }
        let report = self.tracker.reports.entry(me).or_default();
        report.rank = me;
        let weight = (elapsed.as_secs_f64() / (2.0 * self.tracker.half_life_s)).min(1.0);
        let before = report.history.get(&peer).copied().unwrap_or(1.0);
        let faded = before * (1.0 - weight);
        let penalty = weight * (1.0 + RANK_BIAS * f64::from(peer));
        let score = if alive { (faded + weight).min(1.0) } else { (faded - penalty).max(0.0) };
        report.history.insert(peer, score);
        report.current.insert(peer, alive);
        self.tracker.version += 1;
        report.epoch_version = self.tracker.version;
        report.epoch = self.tracker.epoch;
        self.unstored += 1;
    }

    /// Sets the epoch, in which report versions restart from zero. The own report gets it at once, as in ceph-mon
    /// (`ConnectionTracker::increase_epoch`): after a restart it must replace the newer copies that peers have.
    pub(crate) fn set_epoch(&mut self, epoch: Epoch) {
        if self.tracker.epoch == epoch.0 {
            return;
        }
        (self.tracker.epoch, self.tracker.version) = (epoch.0, 0);
        let me = self.tracker.rank;
        if me >= 0 {
            let report = self.tracker.reports.entry(me).or_default();
            (report.rank, report.epoch, report.epoch_version) = (me, epoch.0, 0);
        }
    }

    /// Merges the newer reports from a peer's scores. Its copy of this monitor's own report is ignored.
    pub(crate) fn merge(&mut self, other: ConnectionTracker) {
        for (rank, report) in other.reports {
            if rank == self.tracker.rank
                || rank != report.rank
                || report.history.values().any(|s| !s.is_finite())
            {
                continue;
            }
            let older = self
                .tracker
                .reports
                .get(&rank)
                .is_none_or(|local: &ConnectionReport| local.is_older_than(&report));
            if older {
                self.tracker.reports.insert(rank, report);
                self.unstored += 1;
            }
        }
    }

    /// Freezes the scores for an election round.
    pub(crate) fn freeze(&mut self) {
        self.stable = self.tracker.clone();
        self.leader = None;
    }

    /// Saves the scores of the candidate being acked.
    pub(super) fn keep_leader_view(&mut self, view: Option<ConnectionTracker>) {
        self.leader = view;
    }

    /// Whether enough has changed to be stored; resets the count.
    pub(crate) fn take_unstored(&mut self, at_least: u64) -> bool {
        let due = self.unstored >= at_least.max(1);
        if due {
            self.unstored = 0;
        }
        due
    }

    /// Returns the reaction to a proposal by `from`, whose scores are `view`.
    pub(super) fn react(
        &self,
        me: Candidate,
        from: Candidate,
        view: Option<&ConnectionTracker>,
        acked: Option<Candidate>,
        candidate: bool,
        compare: &Compare<'_>,
    ) -> Reaction {
        let better = |tracker, a, b| compare.is_better(tracker, a, b);
        // A monitor that has just started proposes with old scores. They do not matter once it has lost this vote.
        let has_lost = |acked: Candidate| acked.rank != from.rank && better(&self.stable, acked, from);
        if !compare.with_ceph_mon && acked.is_some_and(has_lost) {
            return Reaction::Ignore;
        }
        let local = better(&self.stable, me, from);
        let theirs = view.map(|view| better(view, me, from));
        if theirs.is_some_and(|theirs| theirs != local) {
            // The two sets of scores pick different winners: retry with merged scores.
            return Reaction::NewRound;
        }
        if local {
            return if acked.is_some() || candidate { Reaction::Ignore } else { Reaction::Counter };
        }
        if !(compare.may_lead)(from.rank) {
            return Reaction::Ignore;
        }
        match acked {
            None => Reaction::Defer,
            Some(acked) if acked.rank == from.rank => Reaction::Defer,
            Some(acked) => {
                let leader_agrees = self.leader.as_ref().is_none_or(|view| better(view, from, acked));
                if better(&self.stable, from, acked) && leader_agrees {
                    Reaction::Defer
                } else {
                    Reaction::Ignore
                }
            }
        }
    }
}

/// A candidate, or a possible one.
#[derive(Debug, Clone, Copy)]
pub(super) struct Candidate {
    pub(super) rank: Rank,
    /// The previous leader wins ties, so that a returning member does not change the leader.
    pub(super) status: CandidateStatus,
}

/// Parameters for comparing candidates.
pub(super) struct Compare<'a> {
    /// Whether to compare scores exactly, as ceph-mon does.
    pub(super) with_ceph_mon: bool,
    pub(super) may_lead: &'a dyn Fn(Rank) -> bool,
}

impl Compare<'_> {
    /// Whether `a` wins an election against `b`.
    pub(super) fn is_better(&self, tracker: &ConnectionTracker, a: Candidate, b: Candidate) -> bool {
        let (a_score, b_score) = (self.score(tracker, a), self.score(tracker, b));
        a_score > b_score || (a_score == b_score && (!a.status.led, a.rank) < (!b.status.led, b.rank))
    }

    /// Returns a candidate's score. Among moncluster monitors it is rounded, so that ties occur. In a healthy
    /// cluster the monitors' scores differ by an occasional ping, which is a millionth of a score. With exact
    /// comparison each monitor is best in some view, and the views never agree. ceph-mon compares exactly, so
    /// moncluster must too when one takes part.
    fn score(&self, tracker: &ConnectionTracker, of: Candidate) -> f64 {
        let score = match candidate_score(tracker, of.rank, self.may_lead) {
            score if of.status.abstains => score.min(ABSTAINS),
            score => score,
        };
        if self.with_ceph_mon { score } else { (score / SCORE_STEP).round() }
    }
}

/// The score difference below which ceph-mon keeps the current quorum (`mon_elector_ignore_propose_margin`).
const SCORE_STEP: f64 = 0.000_5;

/// How much more a missed ping costs a peer per rank. Without it, peers that have missed the same pings differ only by
/// their recovery since each report. A quorum with a ceph-mon compares exactly, so its members would not agree on the
/// better one. ceph-mon has no such ties, because it measures the time since the last reply.
const RANK_BIAS: f64 = 0.002;

/// Sentinels below every real score: for an abstaining monitor and, lower still, for a disallowed one.
const ABSTAINS: f64 = -1.0;
const BARRED: f64 = -2.0;

/// Returns how well the others reach a member, or `BARRED` if it may not lead.
pub(crate) fn candidate_score(
    tracker: &ConnectionTracker,
    rank: Rank,
    may_lead: &dyn Fn(Rank) -> bool,
) -> f64 {
    if may_lead(rank) { score(tracker, rank) } else { BARRED }
}

/// Returns whether `one` gets messages from `other`, if it has reported that.
pub(super) fn hears(tracker: &ConnectionTracker, one: Rank, other: Rank) -> Option<bool> {
    tracker.reports.get(&(one.0 as i32))?.current.get(&(other.0 as i32)).copied()
}

/// Whether one of `candidates` reaches more monitors than `leader`, and would beat it in an election.
pub(crate) fn has_better_leader(
    tracker: &ConnectionTracker,
    map: &MonMap,
    leader: Rank,
    candidates: impl Iterator<Item = Rank>,
) -> bool {
    // A link must work in both directions. That also leaves out a dead monitor, whose last report stays forever.
    let reach = |rank: Rank| {
        let is_linked = |peer: &Rank| {
            hears(tracker, rank, *peer) == Some(true) && hears(tracker, *peer, rank) != Some(false)
        };
        map.by_rank().map(|(peer, _)| peer).filter(is_linked).count()
    };
    let mut allowed = candidates.filter(|rank| map.name_of(*rank).is_some_and(|name| !map.is_barred(name)));
    map.strategy == ElectionStrategy::Connectivity
        && allowed.any(|rank| reach(rank) > reach(leader) && score(tracker, rank) > score(tracker, leader))
}

fn score(tracker: &ConnectionTracker, rank: Rank) -> f64 {
    let rank = rank.0 as i32;
    let heard_by = tracker.reports.iter().filter(|(reporter, _)| **reporter != rank);
    heard_by
        .filter(|(_, report)| report.current.get(&rank).copied().unwrap_or(false))
        .filter_map(|(_, report)| report.history.get(&rank))
        .sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn candidate(rank: u32) -> Candidate {
        Candidate { rank: Rank(rank), status: CandidateStatus::default() }
    }

    fn moncluster_only(may_lead: &dyn Fn(Rank) -> bool) -> Compare<'_> {
        Compare { with_ceph_mon: false, may_lead }
    }

    fn scores(me: u32) -> Scores {
        let mut scores = Scores::new(None, 43_200.0);
        scores.set_ranks(Some(Rank(me)), 3, false);
        scores
    }

    /// Returns the scores of three members, where no member reaches `dead`.
    fn scores_with_dead(me: u32, dead: u32) -> Scores {
        let mut local = scores(me);
        for reporter in 0..3 {
            let mut theirs = scores(reporter);
            for peer in (0..3).filter(|peer| *peer != reporter) {
                theirs.record_ping(Rank(peer), peer != dead, Duration::from_secs(1));
            }
            if reporter == me {
                local.tracker.reports.extend(theirs.tracker.reports.clone());
            } else {
                local.merge(theirs.tracker().clone());
            }
        }
        local.freeze();
        local
    }

    #[test]
    fn a_score_fades_and_recovers_within_its_bounds() {
        let mut s = scores(0);
        s.record_ping(Rank(1), false, Duration::from_secs(43_200));
        let after = s.tracker.reports[&0].history[&1];
        assert!((after - 0.0).abs() < 1e-9, "{after}");
        s.record_ping(Rank(1), true, Duration::from_secs(43_200));
        assert!((s.tracker.reports[&0].history[&1] - 0.5).abs() < 1e-9);
        s.record_ping(Rank(1), true, Duration::from_secs(1_000_000));
        assert!(s.tracker.reports[&0].history[&1] <= 1.0);
    }

    #[test]
    fn the_best_connected_wins_and_rank_breaks_ties() {
        let all = |_: Rank| true;
        let s = scores_with_dead(2, 0);
        assert_eq!(
            s.react(candidate(2), candidate(0), None, None, false, &moncluster_only(&all)),
            Reaction::Counter,
            "nobody reaches 0"
        );
        assert_eq!(
            s.react(candidate(2), candidate(1), None, None, false, &moncluster_only(&all)),
            Reaction::Defer
        );
        assert_eq!(
            s.react(candidate(2), candidate(1), None, Some(candidate(0)), false, &moncluster_only(&all)),
            Reaction::Defer
        );
        assert_eq!(
            s.react(candidate(2), candidate(0), None, Some(candidate(1)), false, &moncluster_only(&all)),
            Reaction::Ignore
        );
        assert_eq!(
            s.react(candidate(2), candidate(1), None, None, false, &moncluster_only(&|r: Rank| r.0 != 1)),
            Reaction::Counter
        );
    }

    const LED: CandidateStatus = CandidateStatus { led: true, abstains: false };

    #[test]
    fn abstaining_candidate_comes_last() {
        let all = |_: Rank| true;
        let (s, gone) = (scores_with_dead(0, 3), CandidateStatus { led: true, abstains: true });
        let abstains = |rank: u32| Candidate { rank: Rank(rank), status: gone };
        assert_eq!(
            s.react(abstains(0), candidate(2), None, None, true, &moncluster_only(&all)),
            Reaction::Defer
        );
        assert_eq!(
            s.react(candidate(2), abstains(0), None, None, true, &moncluster_only(&all)),
            Reaction::Ignore
        );
        assert_eq!(
            s.react(abstains(2), abstains(0), None, None, true, &moncluster_only(&all)),
            Reaction::Defer
        );
        let none = |rank: Rank| rank != Rank(0);
        assert_eq!(
            s.react(abstains(2), candidate(0), None, None, true, &moncluster_only(&none)),
            Reaction::Ignore
        );
    }

    #[test]
    fn previous_leader_wins_ties() {
        let all = |_: Rank| true;
        let (s, led) = (scores_with_dead(0, 3), Candidate { rank: Rank(2), status: LED });
        assert_eq!(s.react(candidate(0), led, None, None, true, &moncluster_only(&all)), Reaction::Defer);
        assert_eq!(
            s.react(candidate(1), candidate(0), None, Some(led), false, &moncluster_only(&all)),
            Reaction::Ignore
        );
        assert_eq!(s.react(led, candidate(0), None, None, false, &moncluster_only(&all)), Reaction::Counter);
    }

    #[test]
    fn two_views_that_disagree_need_another_round() {
        let all = |_: Rank| true;
        let (local, theirs) = (scores_with_dead(2, 1), scores_with_dead(1, 2));
        assert_eq!(
            local.react(
                candidate(2),
                candidate(1),
                Some(theirs.stable()),
                None,
                true,
                &moncluster_only(&all)
            ),
            Reaction::NewRound
        );
    }

    #[test]
    fn the_view_of_a_candidate_that_has_lost_the_vote_causes_no_round() {
        let (local, theirs) = (scores_with_dead(2, 1), scores_with_dead(1, 3));
        let (view, acked) = (Some(theirs.stable()), Some(candidate(0)));
        let reaction =
            local.react(candidate(2), candidate(1), view, acked, false, &moncluster_only(&|_| true));
        assert_eq!(reaction, Reaction::Ignore);
    }

    /// Found by the simulator (seed 1247): a healthy cluster elected no leader for a minute.
    #[test]
    fn one_ping_of_difference_does_not_change_the_winner() {
        let all = |_: Rank| true;
        let (mut local, mut theirs) = (scores_with_dead(2, 3), scores_with_dead(1, 3));
        for scores in [&mut local, &mut theirs] {
            for (reporter, report) in &mut scores.tracker.reports {
                for (rank, score) in &mut report.history {
                    *score = 0.99997 + f64::from(reporter * rank) * 1e-9;
                }
            }
        }
        // Each view has one more ping for its own monitor.
        *local.tracker.reports.get_mut(&0).unwrap().history.get_mut(&2).unwrap() += 1e-6;
        *theirs.tracker.reports.get_mut(&0).unwrap().history.get_mut(&1).unwrap() += 1e-6;
        local.freeze();
        theirs.freeze();
        let view = theirs.stable();
        assert_eq!(
            local.react(candidate(2), candidate(1), Some(view), None, true, &moncluster_only(&all)),
            Reaction::Defer
        );
        let compare = Compare { with_ceph_mon: true, may_lead: &all };
        let exact = local.react(candidate(2), candidate(1), Some(view), None, true, &compare);
        assert_eq!(exact, Reaction::NewRound, "exact comparison, as in ceph-mon");
    }

    #[test]
    fn merge_ignores_a_peers_copy_of_the_own_report() {
        let mut s = scores(0);
        s.record_ping(Rank(1), true, Duration::from_secs(1));
        let mut liar = scores(0);
        liar.record_ping(Rank(1), false, Duration::from_secs(90_000));
        liar.record_ping(Rank(1), false, Duration::from_secs(90_000));
        s.merge(liar.tracker().clone());
        assert!(s.tracker.reports[&0].current[&1]);
    }
}
