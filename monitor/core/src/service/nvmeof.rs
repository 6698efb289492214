//! The NVMe-oF gateway service, Ceph's `NVMeofGwMon`: which gateway serves which ANA group. Only Ceph 20 has it.
//!
//! ```text
//! nvmeofgw/N    the whole map of epoch N
//! ```
//! Gateways send a beacon every second. When they stop, another gateway of the group takes over. It waits for the OSD map
//! that blocklists the failed gateway's RADOS clients, which is committed in the same value.

mod beacon;
mod commands;
mod entry;
mod failover;
mod health;
mod query;
mod step;
mod upkeep;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use mon_options::opt;
use mon_types::encode::Encode;
use mon_types::features::Features;
use mon_types::health::HealthCheckMap;
use mon_types::id::{MapEpoch, Version};
use mon_types::kv::Transaction;
use mon_types::nvmeof::{AnaGroup, GatewayMap, GroupKey};

pub(crate) use self::entry::update_reply;

use super::command::Command;
use super::handler::Handler;
use super::topic::Topic;
use super::versions::{Versions, read_required};
use super::{Changed, LocalContext, Round, Service, View};
use crate::cx::Cx;
use crate::effect::Halt;
use crate::quorum::QuorumView;

/// The service.
pub(crate) struct Nvmeof;

/// The committed map.
#[derive(Debug, Default)]
pub(crate) struct Committed {
    versions: Versions,
    pub(crate) map: GatewayMap,
}

/// What the leader knows about the gateways besides the map.
#[derive(Debug, Default)]
pub(crate) struct Tracker {
    groups: BTreeMap<GroupKey, BTreeMap<String, Tracked>>,
    /// When beacons were last checked.
    checked: Option<Duration>,
    /// Whether the periodic work is due. Upkeep runs more often than ceph-mon's tick.
    is_tick_due: bool,
}

/// One gateway. All times are monotonic.
#[derive(Debug, Default, Clone)]
struct Tracked {
    /// `None` while no beacon is expected.
    last_beacon: Option<Duration>,
    /// The sequence number of the last beacon. At 0, the next beacon has all subsystems.
    sequence: u64,
    /// The number of beacons while it was available.
    beacons: u64,
    /// The group's epoch in the last beacon.
    group_epoch: Option<MapEpoch>,
    /// The earliest time for a failover of its ANA groups.
    failover_at: Duration,
    /// The earliest time for a failback to it.
    failback_at: Duration,
    failed_at: Option<Duration>,
    /// The ANA groups that its process served when it failed.
    served: BTreeSet<AnaGroup>,
    deleted_at: Option<Duration>,
    /// Whether the cluster log says that its beacons are too large.
    is_reported: bool,
}

impl Service for Nvmeof {
    const NAME: &'static str = "nvmeofgw";
    const COMMANDS: &'static [&'static [Command]] = &[commands::COMMANDS, query::COMMANDS];
    const MESSAGES: &'static [Handler] = &[handler!(Update, GatewayBeacon, |round, requester, beacon| {
        Ok(beacon::prepare(round, requester, beacon))
    })];
    const TOPICS: &'static [Topic] = &[entry::TOPIC];
    type Map = Committed;
    type Next = Option<GatewayMap>;
    type Live = Tracker;

    fn version(map: &Committed) -> Version {
        map.versions.last
    }

    fn refresh(map: &mut Arc<Committed>, _: &mut Tracker, cx: &mut Cx<'_>) -> Result<bool, Halt> {
        let versions = Versions::read(cx.store, Self::NAME)?;
        if versions == map.versions {
            return Ok(false);
        }
        let new = read_required(cx.store, Self::NAME, &versions.last.to_string())?;
        *map = Arc::new(Committed { versions, map: new });
        Ok(true)
    }

    fn after_refresh(here: &mut LocalContext<'_>, changed: &Changed) -> Result<(), Halt> {
        if changed.contains(&Self::NAME) {
            // Recompute the health checks.
            here.request_upkeep();
        }
        Ok(())
    }

    /// Forgets the beacons: those sent to another leader are unknown here.
    fn quorum_formed(here: &mut LocalContext<'_>, _: &QuorumView) {
        here.live.nvmeof.checked = None;
        for tracked in here.live.nvmeof.groups.values_mut().flat_map(BTreeMap::values_mut) {
            *tracked = Tracked { deleted_at: tracked.deleted_at, ..Tracked::default() };
        }
    }

    fn tick(here: &mut LocalContext<'_>) {
        here.live.nvmeof.is_tick_due = here.is_leader();
    }

    fn upkeep(round: &mut Round<'_>) -> Result<(), Halt> {
        if is_supported(round) {
            upkeep::run(round);
        }
        Ok(())
    }

    fn encode(round: &mut Round<'_>, value: &mut Transaction) -> Result<(), Halt> {
        if let Some(map) = round.next.nvmeof.take() {
            let kept = round.option(opt::MON_MAX_NVMEOF_EPOCHS).unsigned_abs();
            let version = round.maps.nvmeof.versions.advance(Self::NAME, value, kept, TRIM_MIN);
            value.put_version(Self::NAME, version, map.to_bytes());
        }
        Ok(())
    }

    fn health_checks(round: &Round<'_>) -> HealthCheckMap {
        health::checks(round)
    }
}

/// Whether every member of the quorum has the service, with an epoch for each group.
fn is_supported(view: &View<'_>) -> bool {
    view.quorum.is_some_and(|quorum| quorum.features.contains(Features::NVMEOFHAMAP))
}

/// Returns the map, including this round's changes.
fn current<'a>(round: &'a Round<'_>) -> &'a GatewayMap {
    round.next.nvmeof.as_ref().unwrap_or(&round.view.maps.nvmeof.map)
}

/// Returns the next epoch's map for editing.
fn edit<'a>(round: &'a mut Round<'_>) -> &'a mut GatewayMap {
    let committed = &round.view.maps.nvmeof.map;
    round.next.nvmeof.get_or_insert_with(|| GatewayMap { epoch: committed.epoch.next(), ..committed.clone() })
}

/// Surplus epochs are trimmed in one batch once there are more than this (`paxos_service_trim_min`).
const TRIM_MIN: u64 = 250;
