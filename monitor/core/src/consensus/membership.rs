//! Loading the monmap and reacting to monmap changes.

use std::collections::BTreeMap;

use mon_types::addr::AddrVec;
use mon_types::encode::{Decode, Encode};
use mon_types::id::MapEpoch;
use mon_types::kv::{KvRead, StoreError, Transaction};
use mon_types::monmap::MonMap;

use crate::config::{Config, Identity};
use crate::consensus::members::Members;
use crate::consensus::sync::{Requester, SyncMarks};
use crate::consensus::{Consensus, Role};
use crate::cx::Cx;
use crate::effect::{Effect, Halt, Level};

/// Loads the newest monmap, and returns whether it came from the cluster. The sources are the committed monmap, the
/// one saved by a sync, and the one from mkfs. A monitor that only has addresses to probe gets an empty monmap.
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
    MonMap::from_stored(bytes).map_err(|error| StoreError::undecodable(prefix, key, &error))
}

/// Checks that this monitor has the release and features that the monmap requires.
pub(super) fn check_release(identity: &Identity, map: &MonMap) -> Result<(), Halt> {
    if map.min_mon_release > identity.release.number() {
        return Err(Halt::FeaturesMissing(format!("release {} or newer", map.min_mon_release.0)));
    }
    let lacking = map.required_features().without(identity.mon_features);
    if !lacking.is_empty() {
        return Err(Halt::FeaturesMissing(format!("monitor features {lacking}")));
    }
    Ok(())
}

/// Checks that the presented release would not raise the cluster's release by accident, or by too many releases.
fn check_release_step(identity: &Identity, config: &Config, map: &MonMap) -> Result<(), Halt> {
    let (cluster, presented) = (map.min_mon_release.max(config.release_floor), identity.release.number());
    let is_known = map.epoch > MapEpoch(0) && cluster.0 > 0;
    let fits = if config.follows_release { cluster == presented } else { cluster.can_upgrade_to(presented) };
    if is_known && !fits { Err(Halt::ReleaseMismatch(cluster)) } else { Ok(()) }
}

/// Checks that the monmap does not assign this address to another monitor, for example after a host was renamed.
/// This monitor would take that one's place with an empty store, and might even lead. A monitor that has been in a
/// quorum is exempt, because its peers know it by address.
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
    /// Applies the committed monmap and the learners, as the services have read them from the store.
    ///
    /// # Errors
    /// When this monitor has been removed, or lacks a release or feature that the monmap requires.
    pub fn set_monmap(
        &mut self,
        cx: &mut Cx<'_>,
        map: &MonMap,
        learners: &BTreeMap<String, AddrVec>,
    ) -> Result<(), Halt> {
        self.drop_saved_monmap_if_committed(cx)?;
        let learners_changed = self.learners != *learners;
        let name = &self.identity.name;
        let is_unlisted = self.learners.contains_key(name) && !learners.contains_key(name);
        if learners_changed {
            self.learners = learners.clone();
        }
        if map.epoch > self.members.monmap().epoch || (map.epoch > MapEpoch(0) && !self.map_from_cluster) {
            let before = self.members.clone();
            self.install_monmap(cx, map.clone(), true)?;
            self.react_to_map(cx, &before)?;
        } else if learners_changed {
            self.publish_peers(cx);
        }
        // A peer's monmap can remove a voter whose store is so far behind that it still lists it as a learner.
        if is_unlisted && self.joined && self.members.me().is_none() {
            self.start_leaving(cx, "the monmap");
        }
        self.restart_log_at_fence(cx, map.epoch)?;
        self.run_until_idle(cx)
    }

    /// Drops the monmap saved from a peer once the store has that epoch or a newer one.
    fn drop_saved_monmap_if_committed(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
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

    /// Adopts a peer's monmap: a newer one, or the first one seen of the cluster being joined.
    pub(crate) fn adopt_monmap(&mut self, cx: &mut Cx<'_>, map: MonMap) -> Result<(), Halt> {
        cx.out.log(Level::Info, format!("adopting monmap epoch {} from a peer", map.epoch));
        let mut write = Transaction::new();
        self.marks.save_monmap(&mut write, map.to_bytes());
        cx.out.persist(write, true);
        self.install_monmap(cx, map, false)
    }

    pub(crate) fn install_monmap(
        &mut self,
        cx: &mut Cx<'_>,
        map: MonMap,
        from_store: bool,
    ) -> Result<(), Halt> {
        check_release_step(&self.identity, &self.config, &map)?;
        check_release(&self.identity, &map)?;
        check_name(&self.identity, self.joined, &map)?;
        let before = std::mem::replace(&mut self.members, Members::new(map, &self.identity));
        self.map_from_cluster = true;
        self.drop_seeds();
        self.warn_if_moved(cx, &before);
        // Regardless of its start options, a former voter is a learner only if the cluster lists it as one.
        if self.members.me().is_some() || self.learners.contains_key(&self.identity.name) {
            self.leaving = None;
        } else if self.joined && (before.me().is_some() || self.leaving.is_some()) {
            // One peer's monmap is enough, because a majority committed it.
            let source = if from_store { "the committed monmap" } else { "a peer's newer monmap" };
            self.start_leaving(cx, source);
        }
        let moved = before.monmap().ranks != self.members.monmap().ranks;
        self.elector.scores.set_ranks(self.members.me(), self.members.size(), moved);
        // Keep the sessions while leaving, so that messages already sent still arrive.
        if before.me() != self.members.me() && self.leaving.is_none() {
            self.publish_under_new_rank(cx);
        } else {
            self.publish_peers(cx);
        }
        Ok(())
    }

    /// Forgets the addresses from `mon_host` once this monitor is a member. After a restore they may be those of another
    /// quorum. Members that this monitor does not know connect to it by themselves.
    pub(super) fn drop_seeds(&mut self) {
        if self.members.me().is_some() && self.map_from_cluster {
            let seeds = std::mem::take(&mut self.identity.extra_probe_peers);
            self.extra_peers.retain(|peer| !seeds.contains(peer));
        }
    }

    /// Warns if the monmap has moved this monitor: it still listens on the old address, while peers connect to the
    /// new one.
    fn warn_if_moved(&self, cx: &mut Cx<'_>, before: &Members) {
        let (name, here) = (&self.identity.name, &self.identity.addrs);
        let place = |members: &Members| {
            let info = members.monmap().mons.get(name).filter(|info| !info.addrs.is_blank());
            info.and_then(|info| info.addrs.msgr2_socket())
        };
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

    /// Ends the term if the voters or the election strategy changed. Other monmap changes end it only in a quorum
    /// with a ceph-mon, which bootstraps on every change.
    fn react_to_map(&mut self, cx: &mut Cx<'_>, before: &Members) -> Result<(), Halt> {
        let (old, new) = (before.monmap(), self.members.monmap());
        let same = old.ranks == new.ranks
            && old.strategy == new.strategy
            && old.ranks.iter().all(|name| old.is_barred(name) == new.is_barred(name))
            && old.by_rank().zip(new.by_rank()).all(|((_, a), (_, b))| a.addrs == b.addrs);
        let has_ceph_mon = self.view.as_ref().is_some_and(|view| !view.all_moncluster);
        if same && !has_ceph_mon {
            return Ok(());
        }
        match self.role {
            Role::Leader if !has_ceph_mon && self.members.me().is_some() && self.members.size() > 1 => {
                // Start the election at once. The peons probe meanwhile, and join when they receive the proposal.
                self.with_elector(cx, |elector, cx, input| elector.start(cx, input));
                Ok(())
            }
            Role::Synchronizing => Ok(()),
            Role::Leader | Role::Peon | Role::Learner | Role::Probing | Role::Electing => {
                self.bootstrap(cx, "the monmap changed")
            }
        }
    }

    /// Updates the peer sessions after joining or leaving a quorum, or after a peer outside the monmap has
    /// disconnected.
    pub(crate) fn refresh_extra_peers(&mut self, cx: &mut Cx<'_>) {
        if !self.extra_peers.is_empty() {
            self.publish_peers(cx);
        }
    }

    /// Updates the peer sessions after a rank change. ceph-mon identifies a peer by the rank at session start, so
    /// its session is reopened. moncluster uses the address, and its session is kept: a close would look like a
    /// crash, and the next election would not wait for this monitor. A peer that has reconnected since its last
    /// election message may be a ceph-mon by now.
    pub(crate) fn publish_under_new_rank(&mut self, cx: &mut Cx<'_>) {
        self.publish_peers(cx);
        for peer in self.peers().into_iter().filter(|peer| !self.liveness.is_confirmed_moncluster(peer)) {
            cx.out.push(Effect::RenewPeer { peer });
        }
    }

    /// Notifies the daemon of the peers to keep sessions with.
    pub(crate) fn publish_peers(&self, cx: &mut Cx<'_>) {
        cx.out.push(Effect::Peers { rank: self.members.me(), peers: self.peers() });
    }

    /// Returns the peers to keep sessions with.
    fn peers(&self) -> Vec<AddrVec> {
        let own_addrs = self.identity.addrs.clone();
        let mut peers: Vec<AddrVec> = self.members.others().map(|(_, info)| info.addrs.clone()).collect();
        // In a quorum, peers outside the monmap are kept only if already connected.
        let settled = self.view.is_some();
        let extra = self.extra_peers.iter().filter(|peer| !settled || self.liveness.is_connected(peer));
        // The provider may have connected by itself and be missing from a very old monmap.
        let provider = self.sync.as_ref().map(Requester::provider);
        for addrs in extra.chain(self.learners.values()).chain(provider) {
            if *addrs != own_addrs && self.members.rank_of(addrs).is_none() && !peers.contains(addrs) {
                peers.push(addrs.clone());
            }
        }
        peers
    }
}
