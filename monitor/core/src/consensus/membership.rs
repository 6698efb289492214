//! Which monmap we go by, and what a change of it means for us.

use std::collections::BTreeMap;

use mon_types::addr::AddrVec;
use mon_types::encode::{Decode, Encode};
use mon_types::id::MapEpoch;
use mon_types::kv::{KvRead, StoreError, Transaction};
use mon_types::monmap::MonMap;

use crate::config::Identity;
use crate::consensus::members::Members;
use crate::consensus::sync::{Requester, SyncMarks};
use crate::consensus::{Consensus, Role};
use crate::cx::Cx;
use crate::effect::{Effect, Halt, Level};

/// The newest map that we have, and whether the cluster made it: the committed one, what a sync left, that of
/// mkfs; an empty one for a monitor that knows no more than addresses to probe.
pub(super) fn load_monmap(
    identity: &Identity,
    marks: &SyncMarks,
    store: &dyn KvRead,
) -> Result<(MonMap, bool), Halt> {
    let mut found: Option<(MonMap, bool)> = None;
    if let Some(last) = store.read_u64("monmap", "last_committed")?.filter(|_| !marks.in_sync) {
        let key = last.to_string();
        if let Some(bytes) = store.read("monmap", &key)? {
            found = Some((decode("monmap", &key, &bytes)?, true));
        }
    }
    if let Some(bytes) = &marks.latest_monmap {
        let map = decode("mon_sync", "latest_monmap", bytes)?;
        if found.as_ref().is_none_or(|(have, _)| have.epoch < map.epoch) {
            found = Some((map, true));
        }
    }
    if found.is_none()
        && let Some(bytes) = store.read("mkfs", "monmap")?
    {
        let mut map = decode("mkfs", "monmap", &bytes)?;
        map.rank_by_address();
        found = Some((map, false));
    }
    let (map, known) = found.unwrap_or_else(|| (MonMap { fsid: identity.fsid, ..MonMap::default() }, false));
    if map.fsid != identity.fsid {
        return Err(Halt::StoreDamaged(StoreError::Damaged {
            what: "monmap".into(),
            why: format!("it belongs to cluster {}, not {}", map.fsid, identity.fsid),
        }));
    }
    Ok((map, known))
}

fn decode(prefix: &str, key: &str, bytes: &[u8]) -> Result<MonMap, StoreError> {
    MonMap::from_bytes(bytes).map_err(|error| StoreError::undecodable(prefix, key, &error))
}

/// The map may demand more than we are.
pub(super) fn check_release(identity: &Identity, map: &MonMap) -> Result<(), Halt> {
    if map.min_mon_release > identity.release.number() {
        return Err(Halt::FeaturesMissing(format!("release {} or newer", map.min_mon_release)));
    }
    let lacking = map.required_features().without(identity.mon_features);
    if !lacking.is_empty() {
        return Err(Halt::FeaturesMissing(format!("monitor features {lacking}")));
    }
    Ok(())
}

/// A map of the cluster may show that the presented release would raise the cluster's by accident, or too far.
fn check_release_step(identity: &Identity, follows: bool, map: &MonMap) -> Result<(), Halt> {
    let (cluster, presented) = (map.min_mon_release, identity.release.number());
    let is_known = map.epoch > MapEpoch(0) && cluster.0 > 0;
    let fits = if follows { cluster == presented } else { cluster.can_upgrade_to(presented) };
    if is_known && !fits { Err(Halt::ReleaseMismatch(cluster)) } else { Ok(()) }
}

/// The map may have our address as that of another monitor, whose host was given a new name, say. We would take its place
/// with an empty store, and might even lead from there. One that has been in a quorum is known to its peers by its address.
pub(super) fn check_name(identity: &Identity, joined: bool, map: &MonMap) -> Result<(), Halt> {
    let holder = map.rank_of_addrs(&identity.addrs).and_then(|rank| map.name_of(rank));
    match holder {
        Some(holder) if !joined && holder != identity.name && !holder.starts_with("noname-") => {
            Err(Halt::AddressOfAnother {
                name: identity.name.clone(),
                holder: holder.to_owned(),
                addrs: identity.addrs.clone(),
            })
        }
        Some(_) | None => Ok(()),
    }
}

impl Consensus {
    /// The services have read the store: this is the committed map, and these follow without a vote.
    ///
    /// # Errors
    /// When the map no longer holds us, or demands what we lack.
    pub fn set_monmap(
        &mut self,
        cx: &mut Cx<'_>,
        map: &MonMap,
        learners: &BTreeMap<String, AddrVec>,
    ) -> Result<(), Halt> {
        self.review_latest_monmap(cx)?;
        let learners_changed = self.learners != *learners;
        if learners_changed {
            self.learners = learners.clone();
        }
        if map.epoch > self.members.monmap().epoch || (map.epoch > MapEpoch(0) && !self.map_from_cluster) {
            let before = self.members.clone();
            self.install(cx, map.clone(), true)?;
            self.react_to_map(cx, &before)?;
        } else if learners_changed {
            self.publish_peers(cx);
        }
        self.run_until_idle(cx)
    }

    /// The map that a peer showed need not be kept once our store has it, or a newer one.
    fn review_latest_monmap(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let Some(bytes) = self.marks.latest_monmap.as_ref().filter(|_| !self.marks.must_sync()) else {
            return Ok(());
        };
        let latest = decode("mon_sync", "latest_monmap", bytes)?.epoch;
        let committed = cx.store.read_u64("monmap", "last_committed")?;
        if committed.is_some_and(|committed| committed >= u64::from(latest.0)) {
            let mut write = Transaction::new();
            self.marks.forget_monmap(&mut write);
            cx.out.persist(write, false);
        }
        Ok(())
    }

    /// A map that a peer showed: newer, or the first that we see of a cluster that we are to join.
    pub(crate) fn adopt(&mut self, cx: &mut Cx<'_>, map: MonMap) -> Result<(), Halt> {
        cx.out.log(Level::Info, format!("taking over monmap epoch {} from a peer", map.epoch));
        let mut write = Transaction::new();
        self.marks.note_monmap(&mut write, map.to_bytes());
        cx.out.persist(write, true);
        self.install(cx, map, false)
    }

    pub(crate) fn install(&mut self, cx: &mut Cx<'_>, map: MonMap, from_store: bool) -> Result<(), Halt> {
        check_release_step(&self.identity, self.config.follows_release, &map)?;
        check_release(&self.identity, &map)?;
        check_name(&self.identity, self.joined, &map)?;
        let before = std::mem::replace(&mut self.members, Members::new(map, &self.identity));
        self.map_from_cluster = true;
        self.tell_if_moved(cx, &before);
        // Started as a learner or not: who has voted is a learner only if the cluster says so.
        if self.members.me().is_some() || self.learners.contains_key(&self.identity.name) {
            self.leaving = None;
        } else if self.joined && (before.me().is_some() || self.leaving.is_some()) {
            // A peer's word is enough: it has the map from a majority.
            let source = if from_store { "the committed monmap" } else { "a peer's newer monmap" };
            self.begin_to_leave(cx, source);
        }
        let moved = before.monmap().ranks != self.members.monmap().ranks;
        self.elector.scores.set_ranks(self.members.me(), self.members.size(), moved);
        // On the way out the sessions stay: what was sent in them should still arrive.
        if before.me() != self.members.me() && self.leaving.is_none() {
            self.publish_under_new_rank(cx);
        } else {
            self.publish_peers(cx);
        }
        Ok(())
    }

    /// We listen where the map had us when we started. The others look for us where it has us now.
    fn tell_if_moved(&self, cx: &mut Cx<'_>, before: &Members) {
        let (name, here) = (&self.identity.name, &self.identity.addrs);
        let place =
            |members: &Members| members.monmap().mons.get(name).and_then(|info| info.addrs.msgr2_socket());
        let there = place(&self.members);
        if there.is_some() && there != here.msgr2_socket() && there != place(before) {
            let addrs =
                self.members.monmap().mons.get(name).map(|info| info.addrs.to_string()).unwrap_or_default();
            cx.out.log(
                Level::Warn,
                format!(
                    "the monmap has this monitor at {addrs} now, where the others look for it, and it listens at {here}: \
                     start it again on the host of that address; or undo it with 'ceph mon set-addrs {name} {here}'"
                ),
            );
        }
    }

    /// Voters and strategy decide elections: a change of them ends the term. Anything else in the map does not,
    /// unless a stock monitor is with us, which starts over at any change.
    fn react_to_map(&mut self, cx: &mut Cx<'_>, before: &Members) -> Result<(), Halt> {
        let (old, new) = (before.monmap(), self.members.monmap());
        let same = old.ranks == new.ranks
            && old.strategy == new.strategy
            && old.ranks.iter().all(|name| old.is_barred(name) == new.is_barred(name))
            && old.by_rank().zip(new.by_rank()).all(|((_, a), (_, b))| a.addrs == b.addrs);
        let stock = self.view.as_ref().is_some_and(|view| !view.all_ours);
        if same && !stock {
            return Ok(());
        }
        match self.role {
            Role::Leader if !stock && self.members.me().is_some() && self.members.size() > 1 => {
                // At once; the peons probe meanwhile, and join when they hear from us.
                self.with_elector(cx, |elector, cx, input| elector.start(cx, input));
                Ok(())
            }
            Role::Synchronizing => Ok(()),
            Role::Leader | Role::Peon | Role::Learner | Role::Probing | Role::Electing => {
                self.bootstrap(cx, "the monmap changed")
            }
        }
    }

    /// We have got into a quorum or out of it, or somebody outside of the map is gone: the sessions to keep may be
    /// others.
    pub(crate) fn review_extra_peers(&mut self, cx: &mut Cx<'_>) {
        if !self.extra_peers.is_empty() {
            self.publish_peers(cx);
        }
    }

    /// Stock monitors know us by the rank that our session with them began with, so it must be made anew. Ours go by the
    /// address: a session that closed would look like a death, and the election that lets us in would not wait for us.
    /// A peer that has reconnected since its last election message may be a ceph-mon by now.
    pub(crate) fn publish_under_new_rank(&mut self, cx: &mut Cx<'_>) {
        self.publish_peers(cx);
        for peer in self.peers().into_iter().filter(|peer| !self.liveness.is_certainly_ours(peer)) {
            cx.out.push(Effect::RenewPeer { peer });
        }
    }

    /// Tells the daemon with whom to keep sessions.
    pub(crate) fn publish_peers(&self, cx: &mut Cx<'_>) {
        cx.out.push(Effect::Peers { rank: self.members.me(), peers: self.peers() });
    }

    /// With whom we keep sessions.
    fn peers(&self) -> Vec<AddrVec> {
        let ours = self.identity.addrs.clone();
        let mut peers: Vec<AddrVec> = self.members.others().map(|(_, info)| info.addrs.clone()).collect();
        // In a quorum we look for nobody: of those outside of the map, only who is connected already counts.
        let settled = self.view.is_some();
        let extra = self.extra_peers.iter().filter(|peer| !settled || self.liveness.is_connected(peer));
        // It may be one that came by itself, and that a map of long ago does not know.
        let provider = self.sync.as_ref().map(Requester::provider);
        for addrs in extra.chain(self.learners.values()).chain(provider) {
            if *addrs != ours && self.members.rank_of(addrs).is_none() && !peers.contains(addrs) {
                peers.push(addrs.clone());
            }
        }
        peers
    }
}
