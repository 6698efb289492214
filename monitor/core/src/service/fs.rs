//! The CephFS service, Ceph's `MDSMonitor`: file systems and the role of each MDS.
//!
//! ```text
//! mdsmap/N                      the whole FSMap of epoch N
//! mds_metadata/last_metadata    metadata that each MDS reported at boot, by global ID
//! mds_health/GID                health metrics of that MDS
//! ```
//! Every four seconds, each MDS sends a beacon with its current or wanted state to any monitor. The leader assigns
//! ranks to standbys (`upkeep`), takes ranks from daemons whose beacons time out, and blocklists those daemons in
//! the same Paxos value.

mod beacon;
mod blocklist;
mod commands;
mod eviction;
mod filter;
mod health;
mod metadata;
pub(crate) mod metrics;
mod pending;
mod query;
mod ranks;
pub(crate) mod render;
pub(crate) mod restore;
mod standby;
mod subscribe;
mod upkeep;

use std::collections::BTreeMap;
use std::sync::Arc;

use mon_options::opt;
use mon_types::encode::Encode;
use mon_types::fsmap::{FsMap, Gid, MdsHealth, MdsMap, MdsState};
use mon_types::health::HealthCheckMap;
use mon_types::id::{MapEpoch, Version};
use mon_types::kv::Transaction;
use mon_types::metadata::Metadata;
use mon_types::release::Release;

pub(crate) use self::eviction::{caps_lifetime, extended_reconnect_timeouts, failover_delay};
pub(crate) use self::filter::visible;
pub(crate) use self::metadata::{by_host, by_name as all_metadata, count as count_metadata};
pub(crate) use self::pending::{edit, exists};
pub(crate) use self::upkeep::{presume_dead, proven_dead, record_dead, set_suspects, set_unreachable};

use super::command::Command;
use super::handler::Handler;
use super::topic::Topic;
use super::versions::{Versions, read_health, read_required};
use super::{Changed, LocalContext, Round, Service};
use crate::cx::Cx;
use crate::effect::Halt;
use crate::quorum::QuorumView;

/// The service.
pub(crate) struct Fs;

/// The committed FSMap.
#[derive(Debug, Default)]
pub(crate) struct Committed {
    versions: Versions,
    pub(crate) map: FsMap,
    /// Health metrics reported by each MDS.
    health: BTreeMap<Gid, MdsHealth>,
    hold: Option<restore::Hold>,
}

/// The pending changes of a round.
#[derive(Debug, Default, Clone)]
pub(crate) struct Changes {
    pub(super) map: Option<FsMap>,
    /// Metadata reported by booting daemons.
    metadata: BTreeMap<Gid, Metadata>,
    /// Health metrics that differ from the committed ones.
    health: BTreeMap<Gid, MdsHealth>,
    hold: Option<restore::Hold>,
    /// Whether upkeep ran in this round. Only such a round trims old epochs.
    has_upkeep: bool,
}

impl Service for Fs {
    const NAME: &'static str = "mdsmap";
    const COMMANDS: &'static [&'static [Command]] = &[
        query::COMMANDS,
        metadata::COMMANDS,
        commands::NEW,
        commands::END,
        commands::SET,
        commands::COMPAT,
        commands::FEATURES,
        commands::POOLS,
        commands::MIRROR,
        commands::NAMES,
        commands::DAEMONS,
        commands::RANKS,
        restore::COMMANDS,
    ];
    const MESSAGES: &'static [Handler] = &[
        handler!(Update, MdsBeacon, |round, from, told| Ok(beacon::handle_beacon(round, from, told))),
        handler!(Update, MdsLoadTargets, |round, from, told| Ok(beacon::handle_load_targets(
            round, from, told
        ))),
    ];
    const TOPICS: &'static [Topic] = subscribe::TOPICS;
    type Map = Committed;
    type Next = Changes;
    type Live = upkeep::Live;

    fn version(map: &Committed) -> Version {
        map.versions.last
    }

    fn refresh(map: &mut Arc<Committed>, _: &mut upkeep::Live, cx: &mut Cx<'_>) -> Result<bool, Halt> {
        let versions = Versions::read(cx.store, Self::NAME)?;
        if versions == map.versions {
            return Ok(false);
        }
        let mut new: FsMap = read_required(cx.store, Self::NAME, &versions.last.to_string())?;
        new.add_implied_compat();
        let mut health = BTreeMap::new();
        for gid in new.roles.keys() {
            if let Some(told) = read_health(cx, HEALTH_PREFIX, &gid.to_string())? {
                health.insert(*gid, told);
            }
        }
        *map = Arc::new(Committed { versions, map: new, health, hold: restore::load(cx.store)? });
        Ok(true)
    }

    fn after_refresh(here: &mut LocalContext<'_>, changed: &Changed) -> Result<(), Halt> {
        if changed.contains(&Self::NAME) {
            // Follow-up changes go into the next epoch.
            here.request_upkeep();
        }
        Ok(())
    }

    /// Resets beacon tracking: beacons sent to another leader are unknown here.
    fn quorum_formed(here: &mut LocalContext<'_>, _: &QuorumView) {
        here.live.fs = upkeep::Live::default();
    }

    fn upkeep(round: &mut Round<'_>) -> Result<(), Halt> {
        if round.view.maps.fs.versions.last.0 > 0 {
            upkeep::upkeep(round);
            restore::upkeep(round);
            round.next.fs.has_upkeep = true;
        }
        Ok(())
    }

    fn encode(round: &mut Round<'_>, value: &mut Transaction) -> Result<(), Halt> {
        restore::encode(round, value);
        let Changes { map, metadata, health, has_upkeep, .. } = std::mem::take(&mut round.next.fs);
        if has_upkeep {
            trim(round, value);
        }
        let (release, committed) = (round.identity.release, &round.view.maps.fs);
        let map = match committed.versions.last.0 {
            0 => Some(FsMap::initial(release, round.now.wall)),
            _ => map,
        };
        let Some(mut map) = map else { return Ok(()) };
        map.btime = map.btime.map(|_| round.now.wall);
        let epoch = map.epoch;
        for fs in map.filesystems.values_mut().map(|fs| &mut fs.mds_map) {
            fs.version = fs.version.max(MdsMap::version_of(release));
            // The map may have these fields from a leader of a newer release. ceph-mon aborts on a stale member.
            if fs.epoch == epoch && fs.version >= MdsMap::version_of(Release::Squid) {
                update_quiesce_members(fs);
            }
        }
        let version = committed.versions.append(Self::NAME, value);
        debug_assert_eq!(MapEpoch(version.0 as u32), epoch);
        value.put_version(Self::NAME, version, map.to_bytes());
        for (gid, told) in health.iter().filter(|(gid, _)| map.daemon(**gid).is_some()) {
            value.put(HEALTH_PREFIX, gid.to_string(), told.to_bytes());
        }
        for gid in committed.health.keys().filter(|gid| map.daemon(**gid).is_none()) {
            value.erase(HEALTH_PREFIX, gid.to_string());
        }
        metadata::store(round, &map, metadata, value)
    }

    fn health_checks(round: &Round<'_>) -> HealthCheckMap {
        health::checks(round)
    }
}

/// Trims old epochs, which needs no new epoch (`MDSMonitor::get_trim_to`, `PaxosService::maybe_trim`).
fn trim(round: &Round<'_>, value: &mut Transaction) {
    let versions = round.view.maps.fs.versions;
    let count = |key| u64::try_from(round.option::<i64>(key)).unwrap_or_default();
    let mut first = versions.last.0.saturating_sub(count(opt::MON_MAX_MDSMAP_EPOCHS));
    let forced = count(opt::MON_MDS_FORCE_TRIM_TO);
    if forced <= versions.last.0 {
        first = first.max(forced);
    }
    if first.saturating_sub(versions.first.0) >= count(opt::PAXOS_SERVICE_TRIM_MIN).max(1) {
        versions.trim(Fs::NAME, value, first);
    }
}

/// Sets the members of the quiesce database to the active daemons. The lowest rank leads.
fn update_quiesce_members(fs: &mut MdsMap) {
    let active = fs.holders().filter(|info| info.state == MdsState::ACTIVE);
    fs.quiesce_members = active.map(|info| info.gid).collect();
    fs.quiesce_leader = fs.quiesce_members.first().copied().unwrap_or_default();
}

const HEALTH_PREFIX: &str = "mds_health";
