//! Election acks and victories.

use std::collections::{BTreeMap, BTreeSet};

use mon_types::addr::AddrVec;
use mon_types::encode::Decode;
use mon_types::features::Features;
use mon_types::id::{Rank, Version};
use mon_types::message::{ElectionOp, MMonElection};

use super::{Elected, ElectionEvent, ElectionInput, Elector, PeerInfo, Received, Voter, send};
use crate::bug::{self, Bug};
use crate::cx::Cx;
use crate::effect::Level;

impl Elector {
    /// Handles an election message from a member. The caller has already checked the monmap and the strategy.
    pub(crate) fn handle(
        &mut self,
        cx: &mut Cx<'_>,
        input: &mut ElectionInput<'_>,
        from: Rank,
        addrs: &AddrVec,
        mut m: MMonElection,
    ) {
        let handle = match m.op {
            ElectionOp::Propose => Self::handle_propose,
            ElectionOp::Ack => Self::handle_ack,
            ElectionOp::Victory => Self::handle_victory,
            ElectionOp::Nak => return self.events.push(ElectionEvent::FeaturesRejected),
        };
        let peer_info = PeerInfo::take(&mut m.metadata);
        input.liveness.set_is_moncluster(addrs, peer_info.is_some());
        handle(self, cx, input, Received { from, addrs, peer_info, m });
    }

    fn handle_ack(&mut self, cx: &mut Cx<'_>, input: &mut ElectionInput<'_>, received: Received<'_>) {
        let Received { from, addrs, peer_info, m } = received;
        if m.epoch > self.epoch {
            self.enter_epoch(cx, if m.epoch.is_electing() { m.epoch } else { m.epoch.next() });
            self.fail(format!("rank {from} is in epoch {} already", m.epoch));
            return;
        }
        let map = input.members.monmap();
        let mon_features = m.mon_features;
        if m.mon_release < map.min_mon_release.0 || !mon_features.contains(map.required_features()) {
            cx.out.log(Level::Warn, format!("rank {from} lacks features that the monmap requires"));
            return;
        }
        let Some(candidacy) = self.candidacy.as_mut().filter(|_| m.epoch == self.epoch) else {
            if peer_info.is_some() {
                self.events.push(ElectionEvent::LateAck(addrs.clone()));
            }
            return;
        };
        // ceph-mon leaves this field empty in an ack. Use the session's features instead.
        let features = match (Features(m.quorum_features), input.liveness.features(addrs)) {
            (said, Some(session)) if said.is_empty() => session,
            (said, None) if said.is_empty() => input.identity.features,
            (said, _) => said,
        };
        let voter = Voter {
            features,
            mon_features,
            release: m.mon_release,
            metadata: m.metadata,
            is_moncluster: peer_info.is_some(),
            reads_packed: peer_info.is_some_and(|peer_info| peer_info.reads_packed),
            leases: peer_info.is_none_or(|peer_info| peer_info.leases),
            last: peer_info.map(|peer_info| peer_info.last).unwrap_or_default(),
        };
        candidacy.voters.insert(from, voter);
        candidacy.voted_at = cx.now.mono;
        self.maybe_declare_victory(cx, input);
    }

    /// Records a member's last committed version. A member that must sync first cannot vote, so it is not waited
    /// for.
    pub(crate) fn record_last_committed(
        &mut self,
        cx: &mut Cx<'_>,
        input: &mut ElectionInput<'_>,
        of: Rank,
        last: Version,
    ) {
        let Some(candidacy) = &mut self.candidacy else { return };
        if input.has_trimmed_past(last) && candidacy.behind.insert(of) {
            self.maybe_declare_victory(cx, input);
        }
    }

    /// Declares victory once the outcome is final: a majority has acked and no other member is worth waiting for.
    pub(super) fn maybe_declare_victory(&mut self, cx: &mut Cx<'_>, input: &mut ElectionInput<'_>) {
        let Some(candidacy) = &self.candidacy else { return };
        let voters = candidacy.voters.len() + usize::from(bug::is_on(Bug::ElectedByMinority));
        if voters < input.members.majority() {
            return;
        }
        let now = cx.now.mono;
        let awaited = input.members.others().any(|(rank, info)| {
            !candidacy.voters.contains_key(&rank)
                && !candidacy.behind.contains(&rank)
                && !input.liveness.is_dead(&info.addrs, now)
        });
        // A ceph-mon may be slow but alive. Leaving it out would cost another election later.
        if !awaited || now >= candidacy.deadline + self.slack {
            let next = self.epoch.next();
            self.set_epoch(cx, next);
            self.declare_victory(cx, input);
        }
    }

    pub(super) fn declare_victory(&mut self, cx: &mut Cx<'_>, input: &ElectionInput<'_>) {
        let (Some(me), Some(candidacy)) = (input.me(), self.candidacy.take()) else { return };
        self.led = false;
        let voters = candidacy.voters;
        let quorum: BTreeSet<Rank> = voters.keys().copied().collect();
        let all_moncluster = voters.values().all(|voter| voter.is_moncluster);
        // An absent member may be the next leader, so all members of the monmap count.
        let all_read_packed =
            voters.values().filter(|voter| voter.reads_packed).count() == input.members.monmap().size();
        let leases = voters.values().any(|voter| voter.leases);
        let lasts = voters.iter().map(|(rank, voter)| (*rank, voter.last)).collect();
        let features = voters.values().fold(input.identity.features, |all, voter| all & voter.features);
        let mon_features =
            voters.values().fold(input.identity.mon_features, |all, voter| all & voter.mon_features);
        let release_min = voters.values().map(|voter| voter.release).min().unwrap_or(0);
        let mut m = self.message(cx.now.mono, input, ElectionOp::Victory);
        m.quorum = quorum.clone();
        m.quorum_features = features.0;
        m.mon_features = mon_features;
        m.sharing = input.identity.command_table.clone();
        m.metadata.clear();
        self.put_peer_info(cx.now.mono, input, &mut m, all_moncluster);
        for rank in quorum.iter().filter(|rank| **rank != me) {
            if let Some(addrs) = input.members.addrs_of(*rank) {
                send(cx, addrs, m.clone(), self.epoch_write);
            }
        }
        self.elected_at = Some(cx.now.mono);
        self.events.push(ElectionEvent::Elected(Elected {
            epoch: self.epoch,
            leader: me,
            quorum,
            features,
            mon_features,
            release_min,
            metadata: voters.into_iter().map(|(rank, voter)| (rank, voter.metadata)).collect(),
            all_moncluster,
            all_read_packed,
            leases,
            voted_at: candidacy.voted_at,
            last_committed_by_rank: lasts,
        }));
    }

    fn handle_victory(&mut self, cx: &mut Cx<'_>, input: &mut ElectionInput<'_>, received: Received<'_>) {
        let Received { from, addrs, peer_info, m } = received;
        if m.epoch <= self.epoch || m.epoch.is_electing() {
            return;
        }
        let included = input.me().is_some_and(|me| m.quorum.contains(&me));
        let voted = peer_info.is_none()
            || self.voted.as_ref().is_some_and(|(epoch, to)| *epoch == self.epoch && to == addrs);
        if !included || !voted || !self.epoch.is_electing() || m.epoch != self.epoch.next() {
            // This monitor did not take part in that election.
            self.enter_epoch(cx, m.epoch.next());
            self.fail(format!("rank {from} claims epoch {} without this monitor", m.epoch));
            return;
        }
        self.set_epoch(cx, m.epoch);
        self.withdraw();
        self.elected_at = Some(cx.now.mono);
        if let Ok(view) = Decode::from_bytes(&m.scoring) {
            self.scores.merge(view);
        }
        self.events.push(ElectionEvent::Elected(Elected {
            epoch: m.epoch,
            leader: from,
            quorum: m.quorum,
            features: Features(m.quorum_features),
            mon_features: m.mon_features,
            release_min: m.mon_release,
            metadata: BTreeMap::new(),
            all_moncluster: peer_info.is_some_and(|peer_info| peer_info.all_moncluster),
            all_read_packed: false,
            leases: false,
            voted_at: cx.now.mono,
            last_committed_by_rank: BTreeMap::new(),
        }));
    }
}
