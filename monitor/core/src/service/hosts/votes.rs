//! The members' reports of silent hosts, at the leader.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use mon_types::id::Rank;
use mon_types::message::HostSilence;

use crate::bug::{self, Bug};
use crate::host_probe::Silence;
use crate::service::{LocalContext, View};

/// A member repeats its vote at least twice a second, so the vote of one that stalls expires.
const VOTE_TTL: Duration = Duration::from_millis(1500);

#[derive(Debug, Default)]
pub(super) struct Votes(BTreeMap<IpAddr, BTreeMap<Rank, Vote>>);

#[derive(Debug, Clone, Copy)]
pub(super) struct Vote {
    pub(super) silence: Silence,
    pub(super) may_fail: bool,
    /// When this leader got the first and the last vote of this silence.
    pub(super) first_received_at: Duration,
    received_at: Duration,
}

impl Votes {
    pub(super) fn hosts(&self) -> usize {
        self.0.len()
    }

    pub(super) fn has(&self, ip: IpAddr) -> bool {
        self.0.contains_key(&ip)
    }

    /// Returns a member's current vote on a host.
    pub(super) fn find(&self, now: Duration, ip: IpAddr, member: Rank) -> Option<&Vote> {
        self.0.get(&ip)?.get(&member).filter(|vote| now < vote.received_at + VOTE_TTL)
    }

    /// Returns the hosts for which any member has a vote that `counts`.
    pub(super) fn any(&self, counts: impl Fn(&Vote) -> bool) -> BTreeSet<IpAddr> {
        self.0.iter().filter(|(_, votes)| votes.values().any(&counts)).map(|(ip, _)| *ip).collect()
    }

    pub(super) fn expire(&mut self, now: Duration) {
        self.0.retain(|_, votes| votes.values().any(|vote| now < vote.received_at + VOTE_TTL));
    }

    /// Returns the hosts for which every member of the quorum has a current vote that `counts`.
    pub(super) fn unanimous(&self, view: &View<'_>, counts: impl Fn(&Vote) -> bool) -> BTreeSet<IpAddr> {
        let is_valid = |vote: &Vote| view.now.mono < vote.received_at + VOTE_TTL && counts(vote);
        let is_unanimous = |votes: &BTreeMap<Rank, Vote>| {
            (bug::is_on(Bug::OneVoteFailsHost) && votes.values().any(is_valid))
                || view
                    .quorum
                    .is_some_and(|it| it.members.iter().all(|rank| votes.get(rank).is_some_and(is_valid)))
        };
        self.0.iter().filter(|(_, votes)| is_unanimous(votes)).map(|(ip, _)| *ip).collect()
    }

    /// Returns the shortest silence of a host that a member has reported.
    pub(super) fn shortest(&self, ip: IpAddr) -> Duration {
        self.0.get(&ip).into_iter().flatten().map(|(_, vote)| vote.silence.duration).min().unwrap_or_default()
    }

    /// Formats the votes on a host for the cluster log.
    pub(super) fn evidence(&self, view: &View<'_>, ip: IpAddr) -> String {
        let each = self.0.get(&ip).into_iter().flatten().map(|(rank, Vote { silence, .. })| {
            let name = view.monmap().name_of(*rank).unwrap_or_default();
            format!(
                "mon.{name}: {} probes unanswered, {:.1} s",
                silence.probes,
                silence.duration.as_secs_f64()
            )
        });
        each.collect::<Vec<_>>().join("; ")
    }
}

/// Sends this member's vote to the leader. One without silence withdraws it.
pub(super) fn cast(here: &mut LocalContext<'_>, ip: IpAddr, silence: Silence, may_fail: bool) {
    let Some(quorum) = here.view.quorum.filter(|quorum| quorum.all_moncluster) else { return };
    let silent_ms = u32::try_from(silence.duration.as_millis()).unwrap_or(u32::MAX);
    let vote =
        HostSilence { epoch: quorum.epoch, ip: ip.to_string(), silent_ms, probes: silence.probes, may_fail };
    match quorum.is_leader {
        true => record(here, Some(quorum.leader), &vote),
        false => here.send_to_leader(vote),
    }
}

pub(super) fn record(here: &mut LocalContext<'_>, from: Option<Rank>, vote: &HostSilence) {
    let is_current = here.quorum.is_some_and(|quorum| quorum.is_leader && quorum.epoch == vote.epoch);
    let (true, Some(from), Ok(ip)) = (is_current, from, vote.ip.parse()) else { return };
    let silence = Silence { duration: Duration::from_millis(vote.silent_ms.into()), probes: vote.probes };
    let votes = here.live.hosts.votes.0.entry(ip).or_default();
    let (now, earlier) = (here.view.now.mono, votes.get(&from).filter(|it| !it.silence.duration.is_zero()));
    let first_received_at = earlier.map_or(now, |it| it.first_received_at);
    votes.insert(from, Vote { silence, may_fail: vote.may_fail, first_received_at, received_at: now });
    super::schedule_count(here);
}
