//! The manager service, Ceph's `MgrMonitor`: the active manager, the standbys and their modules.
//!
//! ```text
//! mgr/N                      the whole map of epoch N
//! mgr/ever_had_active_mgr    le64 1 once a manager was active
//! mgr_metadata/NAME          that manager's metadata: host, version
//! mgr_command_descs/         the commands that the active manager serves
//! ```
//! Managers send a beacon to any monitor every two seconds. The leader activates the first one. When its beacons
//! stop, a standby takes over. The old manager's addresses are blocklisted first, so that it can no longer change
//! anything.

mod beacon;
mod blocklist;
mod change;
mod failover;
mod health;
mod metadata;
mod modules;
mod query;
pub(crate) mod render;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use mon_options::{Schema, opt};
use mon_types::command_desc::ManagerCommands;
use mon_types::encode::Encode;
use mon_types::health::HealthCheckMap;
use mon_types::id::{MapEpoch, Version};
use mon_types::kv::Transaction;
use mon_types::message::MMgrMap;
use mon_types::message::opaque::Rest;
use mon_types::metadata::Metadata;
use mon_types::mgrmap::MgrMap;
use mon_types::release::Release;

pub(crate) use self::failover::{proven_dead, replace_on_hosts};
pub(crate) use self::metadata::{by_host, by_name as all_metadata, count as count_metadata};
pub(crate) use self::modules::options;

use super::command::Command;
use super::handler::Handler;
use super::request::{Answer, Prepared};
use super::topic::Topic;
use super::versions::{Versions, read_optional, read_required};
use super::{Changed, LocalContext, Round, Service};
use crate::cx::Cx;
use crate::effect::Halt;
use crate::quorum::QuorumView;

/// The service.
pub(crate) struct Mgr;

/// The committed map.
#[derive(Debug, Default)]
pub(crate) struct Committed {
    versions: Versions,
    pub(crate) map: MgrMap,
    /// The encoded map, cached because every subscriber gets it and there may be many OSDs.
    encoded: Bytes,
    /// Commands of the last available manager.
    commands: ManagerCommands,
    /// Parsed from the map when first needed.
    options: OnceLock<Schema>,
}

/// The pending changes of a round.
#[derive(Debug, Default, Clone)]
pub(crate) struct Changes {
    pub(super) map: Option<MgrMap>,
    /// Metadata by manager name; `None` if the manager was removed.
    metadata: BTreeMap<String, Option<Metadata>>,
    commands: Option<ManagerCommands>,
}

/// The leader's beacon tracking.
#[derive(Debug, Default)]
pub(crate) struct BeaconTracker {
    /// Time of the last beacon, by global id.
    beacons: BTreeMap<u64, Duration>,
    /// The host that each manager's beacons come from. The map has no address for a standby.
    hosts: BTreeMap<u64, std::net::IpAddr>,
    /// When beacons were last checked.
    checked: Option<Duration>,
    /// When this monitor loaded the newest map.
    loaded: Option<Duration>,
    /// For how long no manager had been available when the newest map was created. `None` if that was before this
    /// process started.
    inactive_for: Option<Duration>,
    /// The manager that is proven or reported dead, and when.
    dead: Option<(u64, Duration)>,
    /// The manager that was active when the module set changed, and when. It respawns for that change and keeps its
    /// role.
    respawning: Option<(u64, Duration)>,
}

const TOPIC: Topic = Topic {
    name: "mgrmap",
    allows: |_, _, _| true,
    versions: |maps| Some(maps.mgr.versions).filter(|versions| versions.last.0 > 0),
    is_always_sent: false,
    only_if_changed: false,
    update: |view, session, _, _| {
        let legacy = view.maps.mgr.map.to_legacy_bytes_for(session.requester.encoding_features());
        Ok(vec![MMgrMap { map: Rest(legacy.unwrap_or_else(|| view.maps.mgr.encoded.clone())) }.into()])
    },
};

impl Committed {
    /// Returns the commands of the last available manager; empty if there was none.
    pub(crate) fn commands(&self) -> &ManagerCommands {
        &self.commands
    }
}

impl Service for Mgr {
    const NAME: &'static str = "mgr";
    const COMMANDS: &'static [&'static [Command]] =
        &[query::COMMANDS, metadata::COMMANDS, modules::COMMANDS, change::COMMANDS];
    const MESSAGES: &'static [Handler] = &[handler!(Update, MgrBeacon, |round, requester, beacon| {
        Ok(match beacon::is_allowed(round, requester, beacon) {
            true => beacon::prepare(round, requester, beacon),
            false => Prepared::Unchanged(Answer::Nothing),
        })
    })];
    const TOPICS: &'static [Topic] = &[TOPIC];
    type Map = Committed;
    type Next = Changes;
    type Live = BeaconTracker;

    fn version(map: &Committed) -> Version {
        map.versions.last
    }

    fn refresh(map: &mut Arc<Committed>, tracker: &mut BeaconTracker, cx: &mut Cx<'_>) -> Result<bool, Halt> {
        let versions = Versions::read(cx.store, Self::NAME)?;
        if versions == map.versions {
            return Ok(false);
        }
        let new: MgrMap = read_required(cx.store, Self::NAME, &versions.last.to_string())?;
        let old = &map.map;
        if (&old.modules, &old.always_on, &old.force_disabled)
            != (&new.modules, &new.always_on, &new.force_disabled)
            && old.active_gid != 0
        {
            tracker.respawning = Some((old.active_gid, cx.now.mono));
        }
        let stays_inactive = !old.available && !old.active_change.is_zero() && new.active_gid == 0;
        let elapsed = tracker.loaded.replace(cx.now.mono).map(|loaded| cx.now.mono.saturating_sub(loaded));
        tracker.inactive_for = elapsed.map(|elapsed| if stays_inactive { elapsed } else { Duration::ZERO });
        // The list is long, and only changes when a manager becomes available.
        let are_new = new.available && (!map.map.available || map.map.active_gid != new.active_gid);
        let commands = match are_new || map.versions.last.0 == 0 {
            true => read_optional(cx.store, COMMANDS_PREFIX, "")?.unwrap_or_default(),
            false => map.commands.clone(),
        };
        let (encoded, options) = (new.to_bytes(), OnceLock::new());
        *map = Arc::new(Committed { versions, map: new, encoded, commands, options });
        Ok(true)
    }

    fn after_refresh(here: &mut LocalContext<'_>, changed: &Changed) -> Result<(), Halt> {
        if changed.contains(&Self::NAME) {
            // Recompute `MGR_DOWN` for the new map.
            here.request_upkeep();
        }
        Ok(())
    }

    /// Resets beacon tracking: beacons sent to another leader are unknown here.
    fn quorum_formed(here: &mut LocalContext<'_>, _: &QuorumView) {
        let BeaconTracker { loaded, inactive_for, respawning, .. } = here.live.mgr;
        here.live.mgr = BeaconTracker { loaded, inactive_for, respawning, ..BeaconTracker::default() };
    }

    fn upkeep(round: &mut Round<'_>) -> Result<(), Halt> {
        modules::keep_always_on(round);
        failover::check_beacon_timeouts(round);
        Ok(())
    }

    fn encode(round: &mut Round<'_>, value: &mut Transaction) -> Result<(), Halt> {
        let versions = round.maps.mgr.versions;
        if versions.last.0 == 0 {
            // ceph-mon does not serve reads from a service that has no version.
            edit(round);
        }
        let Changes { map, metadata, commands } = std::mem::take(&mut round.next.mgr);
        if let Some(map) = map {
            let kept = round.option(opt::MON_MAX_MGRMAP_EPOCHS).unsigned_abs();
            let version = versions.advance(Self::NAME, value, kept, TRIM_MIN);
            value.put_version(Self::NAME, version, map.to_bytes());
            if map.active_gid != 0 {
                value.put_u64(Self::NAME, "ever_had_active_mgr", 1);
            }
        }
        for (name, metadata) in metadata {
            match metadata {
                Some(metadata) => value.put(METADATA_PREFIX, name, metadata.to_bytes()),
                None => value.erase(METADATA_PREFIX, name),
            }
        }
        if let Some(commands) = commands {
            value.put(COMMANDS_PREFIX, "", commands.to_bytes());
        }
        Ok(())
    }

    fn health_checks(round: &Round<'_>) -> HealthCheckMap {
        health::checks(round)
    }
}

/// Returns the map, including this round's changes.
fn current<'a>(round: &'a Round<'_>) -> &'a MgrMap {
    round.next.mgr.map.as_ref().unwrap_or(&round.view.maps.mgr.map)
}

/// Returns the next epoch's map for editing.
pub(crate) fn edit<'a>(round: &'a mut Round<'_>) -> &'a mut MgrMap {
    let view = round.view;
    let release = view.identity.release;
    round.next.mgr.map.get_or_insert_with(|| {
        let mut map = view.maps.mgr.map.clone();
        if map.epoch == MapEpoch(0) {
            map.modules = modules::initial(&view);
            map.always_on = modules::always_on(release);
        }
        map.epoch = map.epoch.next();
        // Maps of older releases lack these.
        if release >= Release::Quincy {
            map.flags.get_or_insert_default();
        }
        if release >= Release::Squid {
            map.force_disabled.get_or_insert_default();
        }
        map
    })
}

const METADATA_PREFIX: &str = "mgr_metadata";
const COMMANDS_PREFIX: &str = "mgr_command_descs";
/// Surplus epochs are trimmed in one batch once there are more than this (`paxos_service_trim_min`).
const TRIM_MIN: u64 = 250;
