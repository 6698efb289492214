//! Quorum changes: starting a term after an election, and losing the leader or a peon.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::encode::{Decode, Encode};
use mon_types::id::{Rank, Version};
use mon_types::kv::{StoreError, Transaction};
use mon_types::metadata::LastMetadata;

use crate::bug::{self, Bug};
use crate::consensus::election::{Elected, ElectionEvent, ElectionInput, Elector};
use crate::consensus::paxos::{LeaseHolders, Rule, Term};
use crate::consensus::{Consensus, Outcome, Role};
use crate::cx::Cx;
use crate::effect::{Halt, Level};
use crate::quorum::QuorumView;

impl Consensus {
    /// Runs an elector operation with its `ElectionInput`.
    pub(crate) fn with_elector<T>(
        &mut self,
        cx: &mut Cx<'_>,
        run: impl FnOnce(&mut Elector, &mut Cx<'_>, &mut ElectionInput<'_>) -> T,
    ) -> T {
        let lives = self.is_leader_alive(cx);
        let view = self.view.as_ref().filter(|view| !view.learner);
        let mut input = ElectionInput {
            identity: &self.identity,
            members: &self.members,
            liveness: &mut self.liveness,
            first: self.paxos.first_committed(),
            last: self.paxos.last_committed(),
            quorum: view.map(|view| &view.members),
            leader: view.map(|view| view.leader),
            leader_alive: lives,
            all_moncluster: view.is_some_and(|view| view.all_moncluster),
            leases: self.old_leases.may_be_held(),
            is_recovered: self.fence.is_recovered(),
            held_back: self.fence.held_back(),
        };
        run(&mut self.elector, cx, &mut input)
    }

    fn is_leader_alive(&self, cx: &Cx<'_>) -> bool {
        let Some(view) = &self.view else { return false };
        !self.liveness.is_dead(&view.leader_addrs, cx.now.mono) && self.paxos.has_live_leader(cx.now.mono)
    }

    /// Starts an election as soon as the election backoff allows.
    pub(crate) fn want_election(&mut self, cx: &mut Cx<'_>) {
        if !self.may_vote() {
            return;
        }
        if cx.now.mono < self.elector.not_before() {
            self.election_wanted = true;
            return;
        }
        self.election_wanted = false;
        self.with_elector(cx, |elector, cx, input| elector.start(cx, input));
    }

    pub(crate) fn apply_election(&mut self, cx: &mut Cx<'_>, event: ElectionEvent) -> Result<(), Halt> {
        match event {
            ElectionEvent::Called => {
                self.outcomes.push(Outcome::ElectionCalled);
                Ok(())
            }
            ElectionEvent::Electing => {
                self.election_cause.record("a monitor called an election");
                self.reelection = self.paxos.reelection().or_else(|| self.reelection.take());
                self.leave_quorum(cx);
                self.role = Role::Electing;
                Ok(())
            }
            ElectionEvent::StartWanted => {
                self.want_election(cx);
                Ok(())
            }
            ElectionEvent::Failed(why) => self.bootstrap(cx, &format!("the election failed: {why}")),
            ElectionEvent::Elected(elected) => self.begin_term(cx, elected),
            ElectionEvent::FeaturesRejected => Err(Halt::FeaturesMissing(
                "a peer rejects this monitor for lacking features that the monmap requires".into(),
            )),
            ElectionEvent::LateAck(voter) => {
                self.late_acks.insert(voter);
                self.notify_late_voters(cx)?;
                Ok(())
            }
        }
    }

    fn begin_term(&mut self, cx: &mut Cx<'_>, elected: Elected) -> Result<(), Halt> {
        let we_lead = Some(elected.leader) == self.members.me();
        cx.out.log(
            Level::Info,
            format!("epoch {}: rank {} leads {:?}", elected.epoch, elected.leader, ranks(&elected.quorum)),
        );
        self.leave_quorum(cx);
        self.role = if we_lead { Role::Leader } else { Role::Peon };
        self.election_wanted = false;
        self.netsplit = super::netsplit::Netsplit::default();
        self.note_joined(cx);
        self.rivals.joined_at = cx.now.mono;
        self.election_cause.quorum_formed();
        let view = QuorumView {
            epoch: elected.epoch,
            leader: elected.leader,
            leader_addrs: self.members.addrs_of(elected.leader).cloned().unwrap_or_default(),
            is_leader: we_lead,
            learner: false,
            members: elected.quorum.clone(),
            features: elected.features,
            mon_features: elected.mon_features,
            release_min: elected.release_min,
            metadata: elected.metadata,
            all_moncluster: elected.all_moncluster,
            all_read_packed: elected.all_read_packed,
        };
        let rule = if elected.all_moncluster { Rule::Majority } else { Rule::CephMon };
        let mut term = self.term(&view, rule, elected.quorum);
        term.last_committed_by_rank = elected.last_committed_by_rank;
        if rule == Rule::CephMon {
            self.expect_leases(cx);
        }
        if we_lead {
            let first_value_extra = self.first_value_extra(cx, &view.metadata)?;
            let readers =
                LeaseHolders::new(self.lease_holders(cx.now.mono, &term, elected.leases), elected.voted_at);
            self.paxos.lead(cx, term, first_value_extra, readers)?;
        } else {
            self.paxos.follow(cx, term);
        }
        self.timecheck.start(cx.now.mono, we_lead);
        self.scrub.start(cx.now.mono, we_lead.then_some(self.config.scrub_interval));
        self.view = Some(view.clone());
        self.out_of_quorum_since = None;
        self.notify_late_voters(cx)?;
        self.refresh_extra_peers(cx);
        self.outcomes.push(Outcome::QuorumFormed(view));
        self.finish_step_down(cx)
    }

    /// Sends the new quorum to voters whose ack came too late and that still wait for a victory.
    fn notify_late_voters(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let Some(view) = &self.view else { return Ok(()) };
        let outside =
            |voter: &AddrVec| self.members.rank_of(voter).is_some_and(|rank| !view.members.contains(&rank));
        let voters: Vec<AddrVec> = std::mem::take(&mut self.late_acks).into_iter().filter(outside).collect();
        for voter in voters {
            cx.out.send(&voter, self.probe_reply(cx, self.paxos.last_committed())?, None);
        }
        Ok(())
    }

    pub(crate) fn term(&self, view: &QuorumView, rule: Rule, quorum: BTreeSet<Rank>) -> Term {
        let map = self.members.monmap();
        Term {
            epoch: view.epoch,
            leader: view.leader,
            me: self.members.me(),
            quorum,
            rule,
            addrs: map.by_rank().map(|(rank, info)| (rank, info.addrs.clone())).collect(),
            names: map.by_rank().map(|(rank, info)| (rank, info.name.clone())).collect(),
            last_committed_by_rank: BTreeMap::new(),
        }
    }

    /// Persists that this monitor has been in a quorum. That determines whose monmap wins, and what absence from
    /// the monmap means.
    fn note_joined(&mut self, cx: &mut Cx<'_>) {
        if !self.joined {
            self.joined = true;
            let mut write = Transaction::new();
            write.put_u64("monitor", "joined", 1);
            cx.out.persist(write, false);
        }
    }

    /// Returns the write of the members' metadata for the first value of the term, if the metadata changed.
    fn first_value_extra(
        &self,
        cx: &Cx<'_>,
        reported: &BTreeMap<Rank, BTreeMap<String, String>>,
    ) -> Result<Option<Transaction>, Halt> {
        const KEY: (&str, &str) = ("monitor_store", "last_metadata");
        let stored = match cx.store.read(KEY.0, KEY.1)? {
            Some(bytes) => {
                LastMetadata::from_stored(&bytes).map_err(|e| StoreError::undecodable(KEY.0, KEY.1, &e))?
            }
            None => LastMetadata::default(),
        };
        let mut all = stored.clone();
        all.0.extend(reported.iter().map(|(rank, metadata)| (rank.0 as i32, metadata.clone())));
        all.0.retain(|rank, _| usize::try_from(*rank).is_ok_and(|rank| rank < self.members.size()));
        Ok((all != stored).then(|| {
            let mut first_value_extra = Transaction::new();
            first_value_extra.put(KEY.0, KEY.1, all.to_bytes());
            first_value_extra
        }))
    }

    /// Proposes changed member metadata on its own if the leader has nothing else to propose.
    pub(crate) fn tick_first_value_extra(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        if !self.can_propose()
            || !self.paxos.has_first_value_extra()
            || self.paxos.last_committed() == Version(0)
        {
            return Ok(());
        }
        let since = *self.active_since.get_or_insert(cx.now.mono);
        if cx.now.mono >= since + self.config.leader_timeout {
            self.paxos.propose(cx, Transaction::new())?;
        }
        Ok(())
    }

    pub(crate) fn first_value_extra_deadline(&self) -> Option<Duration> {
        let wait = self.can_propose()
            && self.paxos.has_first_value_extra()
            && self.paxos.last_committed() > Version(0);
        wait.then(|| self.active_since.map_or(Duration::ZERO, |since| since + self.config.leader_timeout))
    }

    /// Handles a peer that has exited or is unreachable.
    pub(crate) fn lost_peer(&mut self, cx: &mut Cx<'_>, peer: &AddrVec, why: &str) -> Result<(), Halt> {
        if self.sync.is_some() {
            return self.sync_provider_lost(cx, peer);
        }
        if self.following.as_ref() == Some(peer) {
            return self.followed_leader_lost(cx, peer);
        }
        let rank = self.members.rank_of(peer);
        match (self.role, rank) {
            (Role::Peon, Some(rank)) if self.leader() == Some(rank) => self.leader_lost(cx, why),
            (Role::Leader, Some(rank)) => self.peon_lost(cx, rank),
            (Role::Electing, _) => {
                // The election may no longer need to wait for this peer.
                self.with_elector(cx, |elector, cx, input| elector.tick(cx, input));
                Ok(())
            }
            (Role::Probing | Role::Synchronizing | Role::Peon | Role::Learner | Role::Leader, _) => Ok(()),
        }
    }

    /// Handles the loss of the leader. A peon was just in the quorum and so is not behind: it calls an election at
    /// once.
    pub(crate) fn leader_lost(&mut self, cx: &mut Cx<'_>, why: &str) -> Result<(), Halt> {
        if self.role != Role::Peon {
            return self.bootstrap(cx, why);
        }
        if let Some(view) = &self.view {
            self.liveness.suspect(&view.leader_addrs);
        }
        self.election_cause.record(&format!("leader lost: {why}"));
        cx.out.log(Level::Warn, format!("leader lost: {why}"));
        self.bootstrap_to_election(cx)
    }

    fn bootstrap_to_election(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        if !self.may_vote() || cx.now.mono < self.elector.not_before() {
            return self.bootstrap(cx, "the last election was a moment ago");
        }
        self.want_election(cx);
        Ok(())
    }

    /// Handles the loss of a peon. A moncluster-only quorum continues while a majority remains. Any other needs a
    /// new election.
    pub(crate) fn peon_lost(&mut self, cx: &mut Cx<'_>, rank: Rank) -> Result<(), Halt> {
        let Some(view) = self.view.as_ref().filter(|view| view.is_leader && view.members.contains(&rank))
        else {
            return Ok(());
        };
        if let Some(addrs) = self.members.addrs_of(rank) {
            self.liveness.suspect(addrs);
        }
        let mut left = view.members.clone();
        left.remove(&rank);
        if left.len() < self.members.majority() && !bug::is_on(Bug::QuorumShrinksTooFar) {
            return self.bootstrap(cx, &format!("rank {rank} is gone, and too few are left"));
        }
        cx.out.log(Level::Warn, format!("rank {rank} is gone"));
        self.election_cause.record(&format!("rank {rank} is gone"));
        if !view.all_moncluster {
            return self.bootstrap_to_election(cx);
        }
        self.election_cause.quorum_formed();
        self.paxos.remove_peon(cx, rank);
        self.change_view(cx, left);
        Ok(())
    }

    pub(crate) fn change_view(&mut self, cx: &mut Cx<'_>, members: BTreeSet<Rank>) {
        if let Some(view) = &mut self.view
            && view.members != members
        {
            view.members = members;
            self.outcomes.push(Outcome::QuorumChanged(view.clone()));
            let epoch = view.epoch;
            let peers = self.quorum_peers();
            self.timecheck.retain_peers(cx, &self.config, epoch, &peers);
        }
    }
}

fn ranks(quorum: &BTreeSet<Rank>) -> Vec<u32> {
    quorum.iter().map(|rank| rank.0).collect()
}
