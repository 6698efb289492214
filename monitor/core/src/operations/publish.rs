//! The status snapshot that the HTTP endpoint shows.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use mon_types::id::Rank;

use super::Operations;
use crate::consensus::{Consensus, Role};
use crate::cx::Cx;
use crate::effect::Effect;
use crate::service::Service;
use crate::service::health::{self, ClockSkews, Health};
use crate::service::mgrstat;
use crate::status::{Member, Status};

/// The detail lines of a health check that a snapshot has.
const DETAILS_MAX: usize = 5;
/// Minimum interval between snapshots that differ only in their numbers.
const PUBLISH_INTERVAL: Duration = Duration::from_millis(200);

impl Operations {
    /// Publishes a new snapshot if something in it has changed.
    pub fn publish(&mut self, cx: &mut Cx<'_>, consensus: &Consensus) {
        self.state.live.health.slow_sync = consensus.slow_sync(cx.now.mono);
        let report = consensus.clock_report();
        if report.round != self.state.live.health.skews.round {
            let (skews, latencies) = (report.skews.clone(), report.latencies.clone());
            let allowed = self.clock_drift_allowed.as_secs_f64();
            self.state.live.health.skews = ClockSkews { skews, latencies, allowed, round: report.round };
            self.state.upkeep_due = true;
        }
        // After `quorum exit`, ceph-mon stays in an election in which it takes no part.
        let role = if consensus.has_exited() && consensus.role() == Role::Probing {
            Role::Electing
        } else {
            consensus.role()
        };
        let urgent = role != self.published.state
            || consensus.epoch() != self.published.election_epoch
            || self.state.quorum.is_some() != self.published.ready
            || self.is_disk_hung != self.published.is_disk_hung
            || self.state.clock.replacement_ms() != self.published.wall_offset_ms
            || self.monmap().epoch != self.published.monmap_epoch
            || self.monmap().size() + self.learners().len() != self.published.members.len();
        if !urgent && cx.now.mono < self.published_at + PUBLISH_INTERVAL {
            return;
        }
        self.state.live.health.second_quorum = consensus.second_quorum().cloned().collect();
        let mut status = Status { state: role, election_epoch: consensus.epoch(), ..Status::default() };
        if status.state == Role::Electing && status.election_epoch != self.published.election_epoch {
            self.count("election_call");
        }
        status.counters.clone_from(&self.counters);
        status.paxos.first_committed = consensus.first_committed();
        status.paxos.last_committed = consensus.last_committed();
        status.paxos.accepted_pn = consensus.accepted_pn();
        status.sync = consensus.sync_status();
        self.bootstrap.sync_session = consensus.sync_session().unwrap_or_default();
        self.bootstrap.extra_probe_peers.clone_from(&consensus.extra_peers);
        let last = consensus.last_committed().0;
        for (name, has) in consensus.following_learners() {
            let behind = Some(last.saturating_sub(has.0));
            status.members.push(Member { name: name.into(), behind, ..Member::default() });
        }
        self.fill_status(cx, &mut status);
        status.overview = self.overview(cx, consensus);
        let scores = consensus.connection_scores();
        if *scores != self.connection_scores {
            self.connection_scores.clone_from(scores);
            self.state.live.health.links.update(scores);
        }
        self.bootstrap.outside_quorum = match self.state.quorum {
            Some(_) => BTreeSet::new(),
            None => consensus.outside_quorum(),
        };
        if status != *self.published {
            self.published = Arc::new(status);
            cx.out.push(Effect::PublishStatus(self.published.clone()));
        }
        self.published_at = cx.now.mono;
    }

    fn fill_status(&self, cx: &Cx<'_>, status: &mut Status) {
        let read = self.state.read(cx);
        let map = read.monmap();
        let quorum = self.state.quorum.as_ref();
        let name_of = |rank: Rank| map.name_of(rank).map(String::from);
        status.name.clone_from(&self.state.identity.name);
        status.fsid = self.state.identity.fsid;
        status.release = self.state.identity.release as u8;
        status.min_mon_release = if map.epoch.0 > 0 { map.min_mon_release.0 } else { 0 };
        status.ready = quorum.is_some();
        status.is_disk_hung = self.is_disk_hung;
        status.is_disk_full = self.is_disk_full();
        status.wall_offset_ms = self.state.clock.replacement_ms();
        status.rank = map.rank_of(&self.state.identity.name);
        status.leader = quorum.and_then(|quorum| name_of(quorum.leader));
        status.quorum =
            quorum.map_or_else(Vec::new, |q| q.members.iter().copied().filter_map(name_of).collect());
        status.monmap_epoch = map.epoch;
        let behind: BTreeMap<String, Option<u64>> =
            status.members.iter().map(|member| (member.name.clone(), member.behind)).collect();
        let voters = map.by_rank().map(|(rank, info)| Member {
            name: info.name.clone(),
            rank: Some(rank),
            addrs: info.addrs.to_string(),
            in_quorum: quorum.is_some_and(|quorum| quorum.members.contains(&rank)),
            behind: behind.get(&info.name).copied().flatten(),
        });
        let learners = self.learners().iter().map(|(name, addrs)| Member {
            name: name.clone(),
            rank: None,
            addrs: addrs.to_string(),
            in_quorum: false,
            behind: behind.get(name).copied().flatten(),
        });
        status.members = voters.chain(learners).collect();
        let checks = health::merged(&read);
        if Health::version(&read.maps.health).0 > 0 {
            let worst = health::render::status(&checks, &read.maps.health.mutes);
            status.health.status = worst.as_str().into();
        }
        status.health.checks =
            checks.0.iter().map(|(code, check)| (code.clone(), check.summary.clone())).collect();
        status.health.severities =
            checks.0.iter().map(|(code, check)| (code.clone(), check.severity.as_str())).collect();
        for (code, check) in &checks.0 {
            let more = check.detail.len().saturating_sub(DETAILS_MAX);
            let rest = (more > 0).then(|| format!("and {more} more: see `ceph health detail`"));
            status
                .health
                .details
                .insert(code.clone(), check.detail.iter().take(DETAILS_MAX).cloned().chain(rest).collect());
        }
        let is_muted = |code: &&String| read.maps.health.mutes.0.contains_key(*code);
        status.health.muted = checks.0.keys().filter(is_muted).cloned().collect();
        status.sessions = self.state.sessions.count() as u64;
        status.sessions_msgr1 = self.state.sessions.count_msgr1() as u64;
        status.backup_digest = crate::restore::backup_digest(read.maps, self.published.backup_digest);
        status.disk = self.state.live.health.disk;
        status.pgmap = mgrstat::summary::totals(&read.maps.mgrstat.stat.digest);
    }
}
