//! Probing: who is there, which of us is behind, and whether a quorum stands already.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::{MapEpoch, Rank, Version};
use mon_types::kv::StoreError;
use mon_types::message::{MMonElection, MMonProbe, ProbeOp};
use mon_types::monmap::MonMap;

use crate::bug::{self, Bug};
use crate::consensus::election::PeerInfo;
use crate::consensus::members::Members;
use crate::consensus::sync::Kind;
use crate::consensus::{Consensus, Role};
use crate::cx::Cx;
use crate::effect::{Halt, Level};

/// What probing has found since the last bootstrap.
#[derive(Debug, Clone, Default)]
pub(crate) struct Probe {
    /// Members without a quorum that answered, with what they have.
    found: BTreeMap<Rank, (Version, Version)>,
    /// Peers that we asked back since we last asked everybody: two that probe must not keep each other busy.
    asked: BTreeSet<AddrVec>,
    /// Everybody who answered and from whom we need not sync first.
    level: BTreeSet<Rank>,
    next: Duration,
    joined_at: Option<Duration>,
    /// What was committed when a quorum first answered us.
    first_seen: Option<Version>,
    pub(crate) followed_at: Option<Duration>,
    /// When the first answered from whom a store could be copied that we were told to give up.
    first_source: Option<Duration>,
}

/// Strangers that probe us are probed back, up to this many.
const EXTRA_PEERS_MAX: usize = 32;
/// How often we ask to be put into the monmap.
const JOIN_INTERVAL: Duration = Duration::from_secs(2);

impl Probe {
    pub(crate) fn reset(&mut self) {
        self.found.clear();
        self.level.clear();
    }

    pub(crate) fn found_names(&self, members: &Members) -> BTreeSet<String> {
        let ranks = self.found.keys().copied().chain(members.me());
        ranks.filter_map(|rank| members.monmap().name_of(rank).map(str::to_owned)).collect()
    }
}

impl Consensus {
    /// Asks everybody that we know of.
    pub(crate) fn send_probes(&mut self, cx: &mut Cx<'_>) -> Result<(), StoreError> {
        self.probe.next = cx.now.mono + self.config.probe_interval;
        self.probe.asked.clear();
        let mut peers: Vec<AddrVec> = self.members.others().map(|(_, info)| info.addrs.clone()).collect();
        peers.extend(self.extra_peers.iter().cloned());
        for peer in peers {
            if peer != self.identity.addrs && !peer.is_blank() && self.liveness.may_knock(&peer, cx.now.mono)
            {
                self.send_probe(cx, &peer)?;
            }
        }
        Ok(())
    }

    pub(crate) fn send_probe(&mut self, cx: &mut Cx<'_>, to: &AddrVec) -> Result<(), StoreError> {
        let m = self.probe_message(cx, ProbeOp::Probe, self.paxos.last_committed())?;
        cx.out.send(to, m, None);
        Ok(())
    }

    /// What we say of ourselves, and of our values up to a version.
    fn probe_message(&self, cx: &Cx<'_>, op: ProbeOp, until: Version) -> Result<MMonProbe, StoreError> {
        let mut m = MMonProbe::new(self.identity.fsid, op, self.identity.name.clone());
        m.has_ever_joined = self.joined;
        m.mon_release = self.identity.release as u8;
        m.required_features = self.required_features().0;
        m.paxos_first_version = self.paxos.first_committed();
        m.paxos_last_version = self.paxos.last_committed();
        if !self.config.stock_rule {
            m.past = self.past(cx.store, until)?;
        }
        Ok(m)
    }

    /// Shows a peer that has so many values our map, and how far our store is.
    pub(crate) fn send_probe_reply(
        &mut self,
        cx: &mut Cx<'_>,
        to: &AddrVec,
        has_joined: bool,
        last: Version,
    ) -> Result<(), StoreError> {
        if has_joined && self.members.rank_of(to).is_none() {
            return self.show_on_disk(cx, to);
        }
        cx.out.send(to, self.probe_reply(cx, last)?, None);
        Ok(())
    }

    /// The answer to a probe of somebody who has so many values.
    pub(crate) fn probe_reply(&self, cx: &Cx<'_>, last: Version) -> Result<MMonProbe, StoreError> {
        let mut m = self.probe_message(cx, ProbeOp::Reply, last)?;
        m.monmap = self.members.encoded().clone();
        if let Some(view) = self.view.as_ref().filter(|view| !view.learner) {
            m.quorum = view.members.clone();
            m.leader = Some(view.leader);
        }
        Ok(m)
    }

    fn required_features(&self) -> mon_types::features::Features {
        mon_types::features::Features::required_in_quorum(self.members.monmap().persistent_features)
    }

    pub(crate) fn tick_probe(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        if self.election_wanted && cx.now.mono >= self.elector.not_before() {
            self.election_wanted = false;
            match self.role {
                Role::Probing => self.maybe_elect(cx),
                Role::Leader | Role::Peon | Role::Electing => self.want_election(cx),
                Role::Synchronizing | Role::Learner => {}
            }
        }
        if self.probe_deadline().is_some_and(|due| cx.now.mono >= due) {
            self.send_probes(cx)?;
        }
        Ok(())
    }

    pub(crate) fn probe_deadline(&self) -> Option<Duration> {
        let peers = self.members.others().next().is_some() || !self.extra_peers.is_empty();
        (self.role == Role::Probing && peers).then_some(self.probe.next)
    }

    pub(crate) fn handle_probe(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: MMonProbe) -> Result<(), Halt> {
        if m.fsid != self.identity.fsid {
            self.note_foreign_monitor(cx, from, &format!("mon.{}", m.name), m.fsid);
            return Ok(());
        }
        let (first, last) = (m.paxos_first_version, m.paxos_last_version);
        match m.op {
            ProbeOp::Probe => {
                if matches!(self.role, Role::Leader | Role::Peon | Role::Electing) {
                    match self.judge_past(cx.store, &m.past)? {
                        Some(finding) => self.note_finding(cx, from, finding),
                        None => _ = self.compare(cx, from, first, last),
                    }
                }
                self.handle_probe_question(cx, from, &m)
            }
            ProbeOp::Reply if self.histories.is_asking(from, cx.now.mono) => {
                self.histories.hold_reply(from, m);
                Ok(())
            }
            ProbeOp::Reply if self.must_compare(from, &m) => match self.judge_past(cx.store, &m.past)? {
                Some(finding) => {
                    self.note_finding(cx, from, finding);
                    self.take_compared_reply(cx, from, finding, &m)
                }
                None if self.compare(cx, from, first, last) => {
                    self.histories.hold_reply(from, m);
                    Ok(())
                }
                None => self.take_probe_reply(cx, from, &m),
            },
            ProbeOp::Reply => self.take_probe_reply(cx, from, &m),
            ProbeOp::MissingFeatures => {
                let features = mon_types::features::Features(m.required_features);
                cx.out.log(
                    Level::Error,
                    format!(
                        "mon.{} refuses us: its cluster requires release {} and features {}",
                        m.name,
                        m.mon_release,
                        features.without(self.identity.features)
                    ),
                );
                Ok(())
            }
        }
    }

    fn handle_probe_question(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: &MMonProbe) -> Result<(), Halt> {
        let release_min = self.members.monmap().min_mon_release.0;
        if m.mon_release != 0 && m.mon_release < release_min {
            let mut refusal = self.probe_message(cx, ProbeOp::MissingFeatures, m.paxos_last_version)?;
            refusal.mon_release = release_min;
            cx.out.send(from, refusal, None);
            return Ok(());
        }
        if self.members.rank_of(from).is_none()
            && *from != self.identity.addrs
            && self.extra_peers.len() < EXTRA_PEERS_MAX
            && self.extra_peers.insert(from.clone())
        {
            self.publish_peers(cx);
        }
        self.send_probe_reply(cx, from, m.has_ever_joined, m.paxos_last_version)?;
        let behind = m.paxos_first_version > self.paxos.last_committed().next();
        match self.role {
            Role::Leader | Role::Peon | Role::Electing if behind => {
                if self.can_propose() || self.role == Role::Peon {
                    self.note_overtaken(cx, &m.name);
                }
                self.bootstrap(cx, &format!("mon.{} no longer keeps what we lack", m.name))
            }
            // It may have been away while we asked.
            Role::Probing
                if !self.probe.found.contains_key(&self.rank_or_none(from))
                    && self.probe.asked.insert(from.clone()) =>
            {
                self.send_probe(cx, from)?;
                Ok(())
            }
            Role::Electing => {
                if let Some(rank) = self.members.rank_of(from) {
                    let last = m.paxos_last_version;
                    self.with_elector(cx, |elector, cx, input| elector.note_log_of(cx, input, rank, last));
                }
                Ok(())
            }
            Role::Probing | Role::Synchronizing | Role::Leader | Role::Peon | Role::Learner => Ok(()),
        }
    }

    fn rank_or_none(&self, addrs: &AddrVec) -> Rank {
        self.members.rank_of(addrs).unwrap_or(Rank(u32::MAX))
    }

    /// The answer to a probe, of a peer whose past is ours as far as it can be compared.
    pub(crate) fn take_probe_reply(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        m: &MMonProbe,
    ) -> Result<(), Halt> {
        if self.role != Role::Probing && self.role != Role::Electing {
            return Ok(());
        }
        let Ok(other) = self.members.other_map(&m.monmap) else { return Ok(()) };
        let epoch = other.as_ref().unwrap_or_else(|| self.members.monmap()).epoch;
        if let Some(map) = other
            && map.fsid == self.identity.fsid
            && self.should_adopt(&map, m)
        {
            self.adopt(cx, map)?;
            return self.bootstrap(cx, "a peer's monmap is newer");
        }
        if self.members.monmap().epoch == MapEpoch(0) && self.learn_name(from, &m.name) {
            self.publish_under_new_rank(cx);
            return self.bootstrap(cx, "learned a peer's name");
        }
        if self.role == Role::Electing {
            if !m.quorum.is_empty()
                && self.members.rank_of(from).is_some_and(|rank| self.elector.awaits(rank))
            {
                // Said after its proposal, which we acknowledged: that election is over.
                return self.bootstrap(cx, &format!("mon.{} is in a quorum without us", m.name));
            }
            // It may have refused our proposal, or our acknowledgement, for the older map that came with it.
            self.with_elector(cx, |elector, cx, input| elector.say_again(cx, input, from));
            return Ok(());
        }
        if self.leaving.is_some() {
            // The map alone does not help one that lacks the values before it: we may be the only one to give them.
            let values =
                m.paxos_last_version >= self.paxos.last_committed() || bug::is_on(Bug::LeavesWithValues);
            let has = values && epoch >= self.members.monmap().epoch;
            return self.note_informed(self.members.rank_of(from).filter(|_| has));
        }
        if self.exited {
            return Ok(());
        }
        if !m.quorum.is_empty() {
            self.probe.first_seen.get_or_insert(m.paxos_last_version);
        }
        if let Some(kind) = self.sync_needed(from, m) {
            if self.has_what_we_give_up(cx.now.mono, from) {
                return Ok(());
            }
            let asked = self.forced_sync.is_fresh(from, cx.now.mono, self.config.probe_interval);
            return if asked { Ok(()) } else { self.start_sync(cx, from, kind, m.paxos_first_version) };
        }
        if self.marks.must_sync() {
            self.forced_sync.refused(from, cx.now.mono);
            return Ok(());
        }
        self.probe.level.extend(self.members.rank_of(from));
        if m.quorum.is_empty() {
            if let Some(rank) = self.members.rank_of(from) {
                self.probe.found.insert(rank, (m.paxos_first_version, m.paxos_last_version));
                self.maybe_elect(cx);
            }
            return Ok(());
        }
        self.approach_quorum(cx, from, m);
        Ok(())
    }

    /// Whether a peer may have the very past that the administrator had us give up. Others get some time to show theirs,
    /// and more where one is known.
    fn has_what_we_give_up(&mut self, now: Duration, from: &AddrVec) -> bool {
        let is_whole = !self.marks.is_half_filled() && self.paxos.last_committed() > Version(0);
        if !self.marks.forced || !is_whole || self.histories.has_parted(from) {
            return false;
        }
        let probes = if self.histories.is_known_to_part() { 20 } else { 2 };
        now < *self.probe.first_source.get_or_insert(now) + self.config.probe_interval * probes
    }

    /// Whether a peer's map counts more than ours.
    fn should_adopt(&self, map: &MonMap, m: &MMonProbe) -> bool {
        let ours = self.members.monmap();
        m.has_ever_joined
            && map.epoch > MapEpoch(0)
            && (map.epoch > ours.epoch || (!self.joined && !self.map_from_cluster && map != ours))
    }

    /// Before the first quorum: members may be known by address alone, or by name alone.
    fn learn_name(&mut self, from: &AddrVec, name: &str) -> bool {
        let known = self.members.monmap();
        let stand_in =
            from.0.iter().find_map(|addr| known.name_of_addr(addr)).filter(|n| n.starts_with("noname-"));
        if stand_in.is_none() && known.mons.get(name).is_none_or(|info| !info.addrs.is_blank()) {
            return false;
        }
        let mut map = known.clone();
        let changed = match stand_in {
            Some(stand_in) => map.rename(stand_in, name),
            None => match map.mons.get_mut(name).filter(|info| info.addrs.is_blank()) {
                Some(info) => {
                    info.addrs = from.clone();
                    true
                }
                None => false,
            },
        };
        if changed {
            map.rank_by_address();
            self.members = Members::new(map, &self.identity);
        }
        changed
    }

    /// Whether the past of a peer decides what its answer means for us. A sync of recent values looks by itself.
    fn must_compare(&self, from: &AddrVec, m: &MMonProbe) -> bool {
        let looks = matches!(self.role, Role::Probing | Role::Electing);
        let syncs = self.role == Role::Probing
            && !self.histories.has_parted(from)
            && m.monmap == *self.members.encoded()
            && self.sync_needed(from, m) == Some(Kind::Recent);
        looks && !syncs && !self.exited && self.leaving.is_none()
    }

    /// Whether we must copy from this peer before we can take part, and how.
    fn sync_needed(&self, from: &AddrVec, m: &MMonProbe) -> Option<Kind> {
        let ours = self.paxos.last_committed();
        let (first, last) = (m.paxos_first_version, m.paxos_last_version);
        // While our own store is whole it must not be exchanged for less.
        let floor = self.marks.floor_of_source().max(self.paxos.last_committed());
        if self.marks.must_sync() && last < floor && !bug::is_on(Bug::FloorIgnored) {
            // It has less than we have, or had before a sync that was cut short.
            return None;
        }
        let is_whole = !self.marks.is_half_filled() && ours > Version(0);
        if self.marks.must_sync() && is_whole && self.members.rank_of(from).is_none() {
            // A removed member ends soon, perhaps in the middle of the copy, and no member need have what we had.
            return None;
        }
        if self.marks.must_sync() {
            return (last.0 > 0 && !self.forced_sync.is_being_dropped()).then_some(Kind::Full);
        }
        if first > ours.next() && first.0 > 1 {
            return Some(Kind::Full);
        }
        let drift = if self.knows_its_part() { self.config.paxos_max_join_drift } else { 0 };
        // A follower catches up by itself.
        (ours.0 + drift < last.0 && self.following.is_none()).then_some(Kind::Recent)
    }

    /// Whether our store says what we are to the quorum. If not, we must not lack anything that may say it: somebody
    /// who is to join must know what it joins. But no more than that, or where clients write without pause every sync
    /// ends a few values behind, and nobody ever joins.
    fn knows_its_part(&self) -> bool {
        if self.members.me().is_some() || self.learners.contains_key(&self.identity.name) {
            return true;
        }
        let knows_past = self.probe.first_seen.is_some_and(|seen| self.paxos.last_committed() >= seen);
        knows_past && !self.config.learner
    }

    /// A quorum stands without us: take part, follow, or ask to be let in.
    fn approach_quorum(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: &MMonProbe) {
        let leader = m.leader.and_then(|rank| self.members.addrs_of(rank)).cloned();
        if self.members.me().is_some() {
            // Among our own, whoever cannot reach the leader would only disturb it.
            let reaches = leader.as_ref().is_none_or(|leader| !self.liveness.is_dead(leader, cx.now.mono));
            if reaches || !self.liveness.is_ours(from) {
                self.want_election(cx);
            }
            return;
        }
        let Some(leader) = leader else { return };
        if self.is_learner() {
            // Until the quorum knows us as one (it says so in its store), we keep up by syncing; a stock
            // leader would not even understand the wish.
            if self.learners.contains_key(&self.identity.name) && self.following.as_ref() != Some(&leader) {
                self.follow(cx, &leader);
            }
            return;
        }
        if self.probe.joined_at.is_none_or(|at| cx.now.mono >= at + JOIN_INTERVAL) {
            self.probe.joined_at = Some(cx.now.mono);
            cx.out.log(Level::Info, "asking to be put into the monmap");
            cx.out.send(&leader, self.identity.join_request(), None);
        }
    }

    /// Stands for election when a majority was found.
    fn maybe_elect(&mut self, cx: &mut Cx<'_>) {
        let behind =
            |(first, _): &(Version, Version)| first.0 > 1 && *first > self.paxos.last_committed().next();
        let counted = self.probe.found.values().filter(|has| !behind(has)).count();
        if self.members.me().is_some() && counted + 1 >= self.members.majority() {
            self.want_election(cx);
        }
    }

    /// Whether a proposal may be looked at while we are still probing: from one of ours it tells how far its
    /// log is; of a stock monitor we must have heard that first.
    pub(crate) fn may_elect_with(&self, from: &AddrVec, m: &MMonElection) -> bool {
        let marked = PeerInfo::take(&mut m.metadata.clone()).is_some();
        marked || self.members.rank_of(from).is_some_and(|rank| self.probe.level.contains(&rank))
    }
}
