//! The monmap service, Ceph's `MonmapMonitor`: the monitors of the cluster.
//!
//! ```text
//! monmap/N                  the whole map of epoch N
//! moncluster/learners       map<string name, addrvec>: the non-voting monitors
//! monitor_store/last_metadata   the members' metadata as of the last election
//! ```
//!
//! A round creates at most one epoch, however many operations change the map.

mod address;
mod change;
mod features;
mod guard;
mod join;
mod learner;
mod member;
pub(crate) mod metadata;
mod ok_to;
mod own_keys;
mod query;
pub(crate) mod render;
mod settings;

use std::collections::BTreeMap;
use std::sync::Arc;

use mon_types::addr::AddrVec;
use mon_types::encode::Encode;
use mon_types::id::{MapEpoch, Version};
use mon_types::kv::{KvRead, Transaction};
use mon_types::message::MMonMap;
use mon_types::monmap::{CipherPolicy, MonMap};
use mon_types::release::Release;

pub(crate) use self::own_keys::repair_after_scrub;

use super::command::Command;
use super::handler::Handler;
use super::request::Failure;
use super::topic::Topic;
use super::versions::{FIRST_COMMITTED, LAST_COMMITTED, OWN_PREFIX, Versions, read_optional, read_required};
use super::{Changed, LocalContext, Round, Service};
use crate::bug::{self, Bug};
use crate::cx::Cx;
use crate::effect::Halt;
use crate::quorum::QuorumView;

/// The service.
pub(crate) struct Monmap;

/// The committed map, or the initial one while nothing is committed.
#[derive(Debug, Default, Clone)]
pub(crate) struct Committed {
    pub(crate) versions: Versions,
    pub(crate) map: MonMap,
    /// Monitors without a vote, with their addresses.
    pub(crate) learners: BTreeMap<String, AddrVec>,
}

/// The changes of a round.
#[derive(Debug, Default, Clone)]
pub(crate) struct Changes {
    map: Option<MonMap>,
    learners: Option<BTreeMap<String, AddrVec>>,
}

/// In-memory state about the members; not replicated.
#[derive(Debug, Default)]
pub(crate) struct LocalState {
    /// On the leader: how many committed values each following learner lacks, by name.
    pub(crate) followers: BTreeMap<String, u64>,
    /// Whether the map has ever had the CRUSH location that this monitor was started with. After that, only the
    /// administrator changes it.
    is_located: bool,
    /// Whether new metadata of members must be stored.
    metadata_due: bool,
    /// On the leader: the key from which `moncluster/` has yet to be copied to the other members.
    copy_from: Option<String>,
    /// Whether this quorum has logged that `require_osd_release` holds the cluster's release back.
    warned_of_osd_release: bool,
    /// The map with which the quorum formed, if the store had an older one.
    probed: Option<MonMap>,
    /// Whether this quorum's leader has looked for an injected map.
    is_injection_checked: bool,
}

pub(crate) const KEY_LEARNERS: &str = "learners";

const TOPIC: Topic = Topic {
    name: "monmap",
    allows: |_, _, _| true,
    versions: |maps| {
        let last = Version(maps.monmap.map.epoch.0.into());
        (last.0 > 0).then_some(Versions { first: maps.monmap.versions.first, last })
    },
    is_always_sent: true,
    only_if_changed: false,
    update: |view, session, _, _| {
        let monmap = view.monmap().to_bytes_for(session.requester.encoding_features());
        Ok(vec![MMonMap { monmap }.into()])
    },
};

impl Service for Monmap {
    const NAME: &'static str = "monmap";
    const COMMANDS: &'static [&'static [Command]] = &[
        query::COMMANDS,
        metadata::COMMANDS,
        ok_to::COMMANDS,
        features::COMMANDS,
        member::COMMANDS,
        learner::COMMANDS,
        address::COMMANDS,
        settings::COMMANDS,
    ];
    const MESSAGES: &'static [Handler] = &[
        handler!(Query, MonGetMap, |read, requester, _| {
            Ok(Some(MMonMap { monmap: read.monmap().to_bytes_for(requester.encoding_features()) }.into()))
        }),
        handler!(Update, Join, |round, _, join| Ok(join::prepare(round, join))),
    ];
    const TOPICS: &'static [Topic] = &[TOPIC];
    type Map = Committed;
    type Next = Changes;
    type Live = LocalState;

    fn version(map: &Committed) -> Version {
        map.versions.last
    }

    fn refresh(map: &mut Arc<Committed>, _: &mut LocalState, cx: &mut Cx<'_>) -> Result<bool, Halt> {
        let versions = Versions::read(cx.store, Self::NAME)?;
        if bug::is_on(Bug::LearnersNotRefreshed) && versions == map.versions && versions.last.0 > 0 {
            return Ok(false);
        }
        let learners: BTreeMap<String, AddrVec> =
            read_optional(cx.store, OWN_PREFIX, KEY_LEARNERS)?.unwrap_or_default();
        let has_other_learners = learners != map.learners;
        if has_other_learners {
            Arc::make_mut(map).learners = learners;
        }
        if versions.last.0 == 0 {
            // Before the first commit: the map from mkfs, or one received from a peer since.
            return Ok(load_uncommitted(map, cx.store)? || has_other_learners);
        }
        if versions == map.versions {
            return Ok(has_other_learners);
        }
        let map = Arc::make_mut(map);
        map.map = read_required(cx.store, Self::NAME, &versions.last.to_string())?;
        map.versions = versions;
        Ok(true)
    }

    fn after_refresh(here: &mut LocalContext<'_>, changed: &Changed) -> Result<(), Halt> {
        if changed.contains(&Self::NAME) {
            join::send_join_if_needed(here);
            here.request_upkeep();
        }
        if here.live.monmap.copy_from.is_some() {
            here.request_upkeep();
        }
        Ok(())
    }

    fn quorum_formed(here: &mut LocalContext<'_>, quorum: &QuorumView) {
        here.live.monmap.metadata_due = quorum.is_leader;
        here.live.monmap.copy_from = None;
        here.live.monmap.warned_of_osd_release = false;
        here.live.monmap.is_injection_checked = false;
        join::send_join_if_needed(here);
    }

    fn upkeep(round: &mut Round<'_>) -> Result<(), Halt> {
        commit_injected(round)?;
        features::raise_requirements(round);
        if let Some(claim) = join::own_join_request(&round.view, &mut round.live.monmap) {
            join::join(round, &claim);
        }
        Ok(())
    }

    fn encode(round: &mut Round<'_>, value: &mut Transaction) -> Result<(), Halt> {
        if std::mem::take(&mut round.live.monmap.metadata_due) {
            own_keys::begin_term(round, value)?;
        }
        own_keys::copy_range(round, value)?;
        if round.maps.monmap.versions.last.0 == 0 {
            metadata::store_fingerprint(round, value);
            // A cluster's first value has its initial map. `monmaptool` lists only msgr1 addresses.
            edit(round).enable_msgr2();
        }
        let changes = std::mem::take(&mut round.next.monmap);
        if let Some(map) = changes.map {
            let version = Version(map.epoch.0.into());
            value.put_version(Self::NAME, version, map.to_bytes());
            value.put_u64(Self::NAME, LAST_COMMITTED, version.0);
            if round.maps.monmap.versions.last.0 == 0 {
                value.put_u64(Self::NAME, FIRST_COMMITTED, version.0);
            }
        }
        if let Some(learners) = changes.learners {
            value.put(OWN_PREFIX, KEY_LEARNERS, learners.to_bytes());
        }
        Ok(())
    }
}

/// Loads the map from mkfs or from peers when none is committed: the cluster is new, or a sync is incomplete.
/// Returns whether the map changed.
pub(super) fn load_uncommitted(committed: &mut Arc<Committed>, store: &dyn KvRead) -> Result<bool, Halt> {
    let mkfs: Option<MonMap> = read_optional(store, "mkfs", "monmap")?;
    let from_peer: Option<MonMap> = read_optional(store, "mon_sync", "latest_monmap")?;
    let mut map = [mkfs, from_peer].into_iter().flatten().max_by_key(|map| map.epoch).unwrap_or_default();
    if map.epoch == MapEpoch(0) {
        map.rank_by_address();
    }
    let changed = committed.map != map;
    if changed || committed.versions != Versions::default() {
        let committed = Arc::make_mut(committed);
        committed.versions = Versions::default();
        committed.map = map;
    }
    Ok(changed)
}

/// Adopts the members that probing found, as long as no map is committed. Otherwise a newer map is kept for
/// [`commit_injected`].
pub(crate) fn adopt_probed_map(committed: &mut Arc<Committed>, live: &mut LocalState, map: &MonMap) {
    if committed.versions.last.0 == 0 && committed.map != *map {
        Arc::make_mut(committed).map = map.clone();
    }
    live.probed = (map.epoch > committed.map.epoch).then(|| map.clone());
}

/// Commits an injected map as a new epoch. An injection bypasses Paxos, so the members' stores may end at different
/// epochs, or have different maps for one. The leader has all chosen values by now, so a newer map is an injected one.
fn commit_injected(round: &mut Round<'_>) -> Result<(), Halt> {
    if std::mem::replace(&mut round.live.monmap.is_injection_checked, true) {
        return Ok(());
    }
    // Only an injection writes this key: the version, then the map.
    let injected = round.store.read(Monmap::NAME, "latest")?;
    let last = round.maps.monmap.versions.last.0;
    let is_injected = injected.is_some_and(|bytes| bytes.starts_with(&last.to_le_bytes()));
    if base(round).epoch > round.view.monmap().epoch || (is_injected && round.view.monmap().size() > 1) {
        edit(round);
    }
    Ok(())
}

/// Returns the map that this round started from.
fn base<'a>(round: &'a Round<'_>) -> &'a MonMap {
    let committed = &round.view.maps.monmap.map;
    round.live.monmap.probed.as_ref().filter(|map| map.epoch > committed.epoch).unwrap_or(committed)
}

/// Returns the map, including this round's changes.
pub(crate) fn current<'a>(round: &'a Round<'_>) -> &'a MonMap {
    round.next.monmap.map.as_ref().unwrap_or_else(|| base(round))
}

/// Returns the next epoch's map for editing.
pub(crate) fn edit<'a>(round: &'a mut Round<'_>) -> &'a mut MonMap {
    let (view, base) = (round.view, round.next.monmap.map.is_none().then(|| base(round).clone()));
    round.next.monmap.map.get_or_insert_with(|| {
        let mut map = base.unwrap_or_default();
        let first = map.epoch == MapEpoch(0);
        map.epoch = map.epoch.next();
        map.changed = view.now.wall;
        map.removed_ranks.clear();
        // Release 20 always writes the encoding with ciphers; older readers skip them.
        if view.identity.release >= Release::Tentacle && map.ciphers.is_none() {
            let policy = if first { view.settings.ciphers.clone() } else { CipherPolicy::upgraded() };
            map.ciphers = Some(policy);
        }
        map
    })
}

/// Rejects this round's changes if the current members could not keep a quorum with them.
pub(crate) fn check(round: &Round<'_>) -> Result<(), Failure> {
    guard::check(&round.view, current(round))
}

/// Records that the service keys were replaced in this version of the auth service.
pub(crate) fn set_auth_epoch(round: &mut Round<'_>, version: Version) {
    let epoch = u32::try_from(version.0).unwrap_or(u32::MAX);
    if let Some(policy) = &mut edit(round).ciphers {
        policy.auth_epoch = epoch;
    }
}
