//! The manager service, Ceph's `MgrMonitor`: which manager is active, who stands by, and what their modules offer.
//!
//! ```text
//! mgr/N                      the whole map of epoch N
//! mgr/ever_had_active_mgr    le64 1 once a manager was active
//! mgr_metadata/NAME          what that manager tells of its host and version
//! mgr_command_descs/         what the active manager serves
//! ```
//! Managers send beacons to any monitor every two seconds. The leader makes the first one active. When its beacons
//! stop, another takes over; before that the old one's addresses are blocklisted, so that it can change nothing any
//! more.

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
use mon_options::Options;
use mon_types::command_desc::ManagerCommands;
use mon_types::encode::Encode;
use mon_types::health::HealthCheckMap;
use mon_types::id::{MapEpoch, Version};
use mon_types::kv::Transaction;
use mon_types::message::opaque::Rest;
use mon_types::message::{MMgrMap, Message};
use mon_types::metadata::Metadata;
use mon_types::mgrmap::MgrMap;
use mon_types::release::Release;

pub(crate) use self::metadata::{by_host, by_name as all_metadata, count as count_metadata};
pub(crate) use self::modules::options;

use super::command::Command;
use super::request::{Answer, Prepared, Requester};
use super::topic::Topic;
use super::versions::{Versions, stored, stored_optional};
use super::{Here, Round, Service, Treatment};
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
    /// The encoded map that every subscriber gets. OSDs are many.
    encoded: Bytes,
    /// Commands of the last available manager.
    commands: ManagerCommands,
    /// Parsed from the map when first needed.
    options: OnceLock<Options>,
}

/// What a round changes.
#[derive(Debug, Default, Clone)]
pub(crate) struct Changes {
    map: Option<MgrMap>,
    /// By name; none if the manager is gone.
    metadata: BTreeMap<String, Option<Metadata>>,
    commands: Option<ManagerCommands>,
}

/// On the leader: what it has heard of managers.
#[derive(Debug, Default)]
pub(crate) struct Heard {
    /// Time of the last beacon, by global id.
    beacons: BTreeMap<u64, Duration>,
    /// When beacons were last checked.
    checked: Option<Duration>,
    /// When the last manager became unavailable.
    inactive_since: Option<Duration>,
}

const TOPIC: Topic = Topic {
    name: "mgrmap",
    allows: |_, _| true,
    versions: |maps| Some(maps.mgr.versions).filter(|versions| versions.last.0 > 0),
    is_always_sent: false,
    only_news: false,
    update: |view, session, _, _| {
        let legacy = view.maps.mgr.map.to_legacy_bytes_for(session.requester.reader());
        Ok(vec![MMgrMap { map: Rest(legacy.unwrap_or_else(|| view.maps.mgr.encoded.clone())) }.into()])
    },
};

impl Committed {
    /// Commands of the last available manager; empty if there was none.
    pub(crate) fn commands(&self) -> &ManagerCommands {
        &self.commands
    }
}

impl Service for Mgr {
    const NAME: &'static str = "mgr";
    const COMMANDS: &'static [&'static [Command]] =
        &[query::COMMANDS, metadata::COMMANDS, modules::COMMANDS, change::COMMANDS];
    const TOPICS: &'static [Topic] = &[TOPIC];
    type Map = Committed;
    type Next = Changes;
    type Live = Heard;

    fn version(map: &Committed) -> Version {
        map.versions.last
    }

    fn refresh(map: &mut Arc<Committed>, _: &mut Heard, cx: &mut Cx<'_>) -> Result<bool, Halt> {
        let versions = Versions::read(cx.store, Self::NAME)?;
        if versions == map.versions {
            return Ok(false);
        }
        let new: MgrMap = stored(cx.store, Self::NAME, &versions.last.to_string())?;
        // The list is long, and only changes when a manager becomes available.
        let are_new = new.available && (!map.map.available || map.map.active_gid != new.active_gid);
        let commands = match are_new || map.versions.last.0 == 0 {
            true => stored_optional(cx.store, COMMANDS_PREFIX, "")?.unwrap_or_default(),
            false => map.commands.clone(),
        };
        let (encoded, options) = (new.to_bytes(), OnceLock::new());
        *map = Arc::new(Committed { versions, map: new, encoded, commands, options });
        Ok(true)
    }

    /// This leader does not know beacons that went to another one.
    fn quorum_formed(here: &mut Here<'_>, _: &QuorumView) {
        here.live.mgr = Heard::default();
    }

    fn takes(message: &Message) -> Option<Treatment> {
        matches!(message, Message::MgrBeacon(_)).then_some(Treatment::Change)
    }

    fn prepare(round: &mut Round<'_>, requester: &Requester, message: &Message) -> Result<Prepared, Halt> {
        Ok(match message {
            Message::MgrBeacon(beacon) if beacon::is_allowed(round, requester, beacon) => {
                beacon::prepare(round, beacon)
            }
            _ => Prepared::Unchanged(Answer::Nothing),
        })
    }

    fn upkeep(round: &mut Round<'_>) -> Result<(), Halt> {
        modules::keep_always_on(round);
        failover::review(round);
        Ok(())
    }

    fn encode(round: &mut Round<'_>, value: &mut Transaction) -> Result<(), Halt> {
        let versions = round.maps.mgr.versions;
        if versions.last.0 == 0 {
            // Stock monitors do not answer from a service without a version.
            edit(round);
        }
        let Changes { map, metadata, commands } = std::mem::take(&mut round.next.mgr);
        if let Some(map) = map {
            let version = versions.advance(Self::NAME, value, EPOCHS_KEPT, EPOCHS_SLACK);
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

    fn checks(round: &Round<'_>) -> HealthCheckMap {
        health::checks(round)
    }
}

/// The map with the changes of this round.
fn current<'a>(round: &'a Round<'_>) -> &'a MgrMap {
    round.next.mgr.map.as_ref().unwrap_or(&round.view.maps.mgr.map)
}

/// The map of the next epoch, to be changed.
fn edit<'a>(round: &'a mut Round<'_>) -> &'a mut MgrMap {
    let view = round.view;
    let release = view.identity.release;
    round.next.mgr.map.get_or_insert_with(|| {
        let mut map = view.maps.mgr.map.clone();
        if map.epoch == MapEpoch(0) {
            map.modules = modules::initial(release);
            map.always_on = modules::always_on(release);
        }
        map.epoch = map.epoch.next();
        // Maps of older releases lack these.
        if release >= Release::Reef {
            map.flags.get_or_insert_default();
        }
        if release >= Release::Tentacle {
            map.force_disabled.get_or_insert_default();
        }
        map
    })
}

const METADATA_PREFIX: &str = "mgr_metadata";
const COMMANDS_PREFIX: &str = "mgr_command_descs";
/// Epochs that are kept besides the newest (`mon_max_mgrmap_epochs`).
const EPOCHS_KEPT: u64 = 500;
/// More epochs than this are removed together (`paxos_service_trim_min`).
const EPOCHS_SLACK: u64 = 250;
