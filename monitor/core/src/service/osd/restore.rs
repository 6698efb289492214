//! Pauses the OSD map after a restore, a salvage or a shrink of the monmap.
//!
//! OSDs may have newer maps than the backup. A second, different map under one of their epochs would make them disagree on
//! where data is. So no epoch is created until every OSD in the map has reported, and none of them is ahead. The missing
//! epochs are imported from the OSDs' stores meanwhile. After a shrink, most OSDs suffice (`confirm.rs`).
//!
//! ```text
//! moncluster/osdmap_paused   the newest epoch of each OSD that has reported; absent in normal operation
//! ```

mod confirm;
mod import;
mod rebuild;
mod stale_keys;

use std::collections::BTreeMap;
use std::sync::Arc;

use mon_osdmap::osd::OsdState;
use mon_osdmap::{OsdId, OsdMap};
use mon_types::encode::{Decode, Encode};
use mon_types::entity::EntityType;
use mon_types::health::{HealthCheckMap, Severity};
use mon_types::id::MapEpoch;
use mon_types::kv::{KvRead, StoreError, Transaction};
use mon_types::log::{CHANNEL_CLUSTER, Priority};
use mon_types::message::Message;
use serde_json::json;

pub(super) use self::confirm::Unconfirmed;
pub(crate) use self::confirm::pause_until_confirmed;
pub use self::rebuild::{DroppedEpochs, rebuild_osdmaps};
pub(super) use self::stale_keys::StaleKeys;
pub(crate) use self::stale_keys::warn_of_stale_keys;
use super::daemons::beacon::sender_osd;
use super::epoch::load::read_full_map;
use super::epoch::pending::request_epoch;
use super::{Committed, Osd, START_COMMANDS};
use crate::command::format;
use crate::cx::Cx;
use crate::effect::{CommandReply, Halt};
use crate::service::checks::DETAIL_MAX;
use crate::service::command::{Command, read, write};
use crate::service::request::{Answer, Call, Errno, Failure, Prepared, Requester};
use crate::service::versions::{OWN_PREFIX, Versions, read_optional};
use crate::service::{Read, Round, Service, log};

pub(super) const COMMANDS: &[Command] = &[
    read("osd restore status", "show which OSDs the OSD map waits for after a restore", status),
    write("osd restore import", "import an OSD map epoch that is missing after a restore", import::import),
    write("osd restore resume", "stop waiting for the given OSDs after a restore", resume),
];

const KEY: &str = "osdmap_paused";

#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub(super) struct Pause {
    reported: BTreeMap<OsdId, MapEpoch>,
}

/// The pending changes of a round while the map is paused.
#[derive(Debug, Clone, Default)]
pub(super) struct Changes {
    reported: BTreeMap<OsdId, MapEpoch>,
    /// The writes of an imported epoch.
    imported: Option<Arc<Transaction>>,
    resumes: bool,
}

impl Pause {
    /// Returns the OSDs that the pause waits for: those with a newer epoch, and those that have not reported.
    fn awaited(&self, map: &OsdMap) -> BTreeMap<OsdId, Option<MapEpoch>> {
        let existing = map.existing().filter(|(_, osd)| !osd.state.contains(OsdState::DESTROYED));
        let silent = existing.filter(|(id, _)| !self.reported.contains_key(id)).map(|(id, _)| (id, None));
        let ahead = self.reported.iter().filter(|(_, epoch)| **epoch > map.epoch);
        silent.chain(ahead.map(|(id, epoch)| (*id, Some(*epoch)))).collect()
    }

    fn describe(&self, map: &OsdMap) -> Vec<String> {
        let line = |(id, epoch)| match epoch {
            Some(epoch) => {
                format!("osd.{id} has epoch {epoch}: import the missing maps with `mon restore-maps`")
            }
            None => format!("osd.{id} has not reported its epoch: start or restart it"),
        };
        let mut lines: Vec<String> = self.awaited(map).into_iter().map(line).collect();
        if lines.is_empty() && self.reported.is_empty() {
            lines.push(
                "the backup has no OSDs: if none was created later, run `ceph osd restore resume`".into(),
            );
        }
        lines
    }
}

/// Adds the pause to a restored store.
pub(crate) fn pause(value: &mut Transaction) {
    value.put(OWN_PREFIX, KEY, Pause::default().to_bytes());
    value.erase(OWN_PREFIX, confirm::KEY);
}

pub(crate) fn has_pause(store: &dyn KvRead) -> Result<bool, StoreError> {
    Ok(store.read(OWN_PREFIX, KEY)?.is_some())
}

pub(crate) fn erase_pause(value: &mut Transaction) {
    value.erase(OWN_PREFIX, confirm::KEY);
    value.erase(OWN_PREFIX, KEY);
}

/// Returns the newest map in a restored store.
pub(crate) fn newest_map(store: &dyn KvRead) -> Result<OsdMap, Halt> {
    read_full_map(store, Versions::read(store, Osd::NAME)?.last)
}

impl Committed {
    pub(crate) fn is_paused(&self) -> bool {
        self.pause.is_some()
    }

    /// Whether the map is paused, and the store is known to lack changes.
    pub(crate) fn is_behind(&self) -> bool {
        self.is_paused() && self.unconfirmed.is_none()
    }
}

fn is_paused(round: &Round<'_>) -> bool {
    round.maps.osd.is_paused() && !round.next.osd.restore.resumes
}

pub(super) fn refresh(map: &mut Arc<Committed>, is_new: bool, cx: &Cx<'_>) -> Result<bool, Halt> {
    let stored = read_optional(cx.store, OWN_PREFIX, KEY)?;
    let unconfirmed = match stored {
        Some(_) => read_optional(cx.store, OWN_PREFIX, confirm::KEY)?,
        None => None,
    };
    // Most commits cannot have changed it.
    let stale_keys = match is_new || stored.is_some() || map.stale_keys.is_some() {
        true => read_optional(cx.store, OWN_PREFIX, stale_keys::KEY)?,
        false => None,
    };
    let has_changed = stored != map.pause || unconfirmed != map.unconfirmed || stale_keys != map.stale_keys;
    if has_changed {
        let map = Arc::make_mut(map);
        (map.pause, map.unconfirmed, map.stale_keys) = (stored, unconfirmed, stale_keys);
    }
    Ok(has_changed)
}

/// Runs a step of any service. While the map is paused, a step that needs a new epoch is rolled back and returns
/// `None`.
pub(in crate::service) fn guard<T>(
    round: &mut Round<'_>,
    step: impl FnOnce(&mut Round<'_>) -> T,
) -> Option<T> {
    let before = is_paused(round).then(|| round.next.clone());
    let result = step(round);
    match before.filter(|_| is_paused(round) && round.next.osd.needs_epoch) {
        Some(before) => {
            *round.next = before;
            None
        }
        None => Some(result),
    }
}

/// Returns the reply to an administrator's command that must wait for the end of the pause.
pub(in crate::service) fn rejection() -> Failure {
    Failure::refused(Errno::EBUSY, "the OSD map is paused after a restore: see `ceph osd restore status`")
}

/// Answers a command that [`guard`] has rolled back. Only an administrator gets an error. An MDS would ignore it, and pass
/// on the caps of a client that is not blocklisted; librbd and the kernel would fail I/O instead of taking a lock. They
/// get no reply, and resend the command when the pause ends.
fn postpone(call: &Call) -> Result<Prepared, Failure> {
    let Requester { entity, global_id, .. } = &*call.requester;
    let is_daemon = matches!(entity.kind, EntityType::Osd | EntityType::Mds | EntityType::Mgr);
    // HTTP clients have no global ID, and no session that could resend.
    let is_fencing = matches!(call.name(), "osd blocklist" | "osd blacklist") && global_id.0 > 0;
    if is_daemon || is_fencing { Ok(Prepared::Unchanged(Answer::Nothing)) } else { Err(rejection()) }
}

/// Prepares a command under [`guard`]. An OSD that was created or moved after the paused map must be able to start, so
/// that it reports its epoch. The imported maps then bring its location.
pub(in crate::service) fn prepare_command(
    round: &mut Round<'_>,
    run: fn(&mut Round<'_>, &Call) -> Result<Prepared, Failure>,
    call: &Call,
) -> Result<Prepared, Failure> {
    if is_paused(round) && START_COMMANDS.contains(&call.name()) && sender_osd(&call.requester).is_some() {
        return Ok(Prepared::unchanged(CommandReply::done(
            "not applied: the OSD map is paused after a restore",
        )));
    }
    guard(round, |round| run(round, call)).unwrap_or_else(|| postpone(call))
}

/// Prepares a message under [`guard`]. Dropped messages are resent, because all sessions are closed when the pause
/// ends.
pub(in crate::service) fn prepare(
    round: &mut Round<'_>,
    requester: &Requester,
    message: &Message,
    prepare: impl FnOnce(&mut Round<'_>) -> Result<Prepared, Halt>,
) -> Result<Prepared, Halt> {
    let dropped = Ok(Prepared::Unchanged(Answer::Nothing));
    if !is_paused(round) || !Osd::MESSAGES.iter().any(|row| row.name == message.name()) {
        return guard(round, prepare).unwrap_or(dropped);
    }
    let epoch = match message {
        Message::OsdBoot(boot) => boot.superblock.newest_map.max(boot.superblock.current_epoch),
        Message::OsdBeacon(beacon) => MapEpoch(u32::try_from(beacon.paxos.version.0).unwrap_or(u32::MAX)),
        // An OSD whose fullness has changed does not boot before the map shows that.
        Message::OsdFull(full) => full.map_epoch,
        _ => return dropped,
    };
    if let Some(id) = sender_osd(requester).filter(|_| round.live.health.second_quorum.is_empty()) {
        let reported = round.next.osd.restore.reported.entry(id).or_default();
        *reported = epoch.max(*reported);
    }
    dropped
}

/// Returns the pause with this round's reports merged in. A lower epoch never replaces a higher one: messages can
/// be late.
fn current(round: &Round<'_>) -> Option<Pause> {
    let mut pause = round.maps.osd.pause.clone()?;
    for (id, epoch) in &round.next.osd.restore.reported {
        let reported = pause.reported.entry(*id).or_default();
        *reported = (*epoch).max(*reported);
    }
    Some(pause)
}

/// Writes the changes of the round. Returns whether the round may create an epoch.
pub(super) fn encode(round: &mut Round<'_>, value: &mut Transaction) -> Result<bool, Halt> {
    stale_keys::encode(round, value);
    let Some(pause) = current(round) else { return Ok(true) };
    let Changes { imported, resumes, .. } = std::mem::take(&mut round.next.osd.restore);
    if round.next.osd.needs_epoch && !resumes {
        return Err(Halt::Invariant("a new osdmap epoch while the map is paused after a restore".into()));
    }
    // An imported epoch may add OSDs to wait for.
    let is_complete =
        imported.is_none() && !pause.reported.is_empty() && pause.awaited(round.osdmap()).is_empty();
    let is_confirmed = confirm::update(round, &pause, imported.is_some(), value);
    // OSDs that have strayed from a quorum that still serves prove nothing.
    let is_only_quorum = round.live.health.second_quorum.is_empty();
    if resumes || is_only_quorum && (is_complete || is_confirmed) {
        erase_pause(value);
        let text = format!("Restore complete: the OSD map continues from epoch {}", round.osdmap().epoch);
        log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
    } else if round.maps.osd.pause.as_ref() != Some(&pause) {
        value.put(OWN_PREFIX, KEY, pause.to_bytes());
    }
    if let Some(imported) = imported {
        value.append(Arc::unwrap_or_clone(imported));
    }
    Ok(resumes)
}

pub(super) fn check(round: &Round<'_>, checks: &mut HealthCheckMap) {
    let osdmap = &round.view.maps.osd;
    let Some(pause) = &osdmap.pause else { return stale_keys::check(round, checks) };
    let (map, mut detail) = (&osdmap.map, pause.describe(&osdmap.map));
    let ahead = match pause.reported.values().max().filter(|newest| **newest > map.epoch) {
        Some(newest) => format!("; OSDs have epoch {newest}"),
        None => String::new(),
    };
    let epoch = map.epoch;
    let check = if osdmap.is_behind() {
        let summary = format!("OSD map is paused at epoch {epoch} after a restore{ahead}");
        checks.add("OSDMAP_RESTORE_PAUSED", Severity::Error, summary)
    } else {
        let summary = format!("OSD map is paused until the OSDs confirm that epoch {epoch} is the newest");
        checks.add("OSDMAP_UNCONFIRMED", Severity::Warning, summary)
    };
    check.count = detail.len() as i64;
    detail.truncate(DETAIL_MAX);
    check.detail = detail;
}

fn status(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let (map, pause) = (&read.maps.osd.map, read.maps.osd.pause.as_ref());
    let text = || match pause {
        Some(pause) => {
            let silent =
                pause.awaited(map).into_iter().map(|(id, epoch)| epoch.is_none().then(|| id.to_string()));
            let way_on = silent.collect::<Option<Vec<_>>>().filter(|ids| !ids.is_empty()).map(|ids| {
                format!("if these OSDs are lost, run `ceph osd restore resume {}`\n", ids.join(" "))
            });
            format!(
                "paused at epoch {}\n{}\n{}",
                map.epoch,
                pause.describe(map).join("\n"),
                way_on.unwrap_or_default()
            )
        }
        None => format!("not paused, at epoch {}\n", map.epoch),
    };
    let json = || {
        let awaited = pause.iter().flat_map(|pause| pause.awaited(map));
        let awaited: Vec<_> =
            awaited.map(|(id, epoch)| json!({"osd": id.0, "epoch": epoch.map(|it| it.0)})).collect();
        json!({"paused": pause.is_some(), "epoch": map.epoch.0, "waiting_for": awaited})
    };
    Ok(CommandReply::output(format::text_or_json(call.arguments.format(), text, json)))
}

/// Ends the pause without some OSDs. They get `noup`, because their maps may contradict those that follow.
fn resume(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let Some(pause) = current(round).filter(|_| is_paused(round)) else {
        return Ok(Prepared::unchanged(CommandReply::done("the OSD map is not paused")));
    };
    if round.next.osd.restore.imported.is_some() {
        return Ok(Prepared::NextRound);
    }
    let (awaited, given) = (pause.awaited(round.osdmap()), call.arguments.ints("ids"));
    let ids: Vec<String> = awaited.keys().map(ToString::to_string).collect();
    if !awaited.keys().all(|id| given.contains(&id.0.into())) {
        let text = format!("still waiting for OSDs {}: start them, or name all of them here", ids.join(" "));
        return Err(Failure::refused(Errno::EBUSY, text));
    }
    if let Some(id) = given.iter().find(|id| !awaited.keys().any(|osd| i64::from(osd.0) == **id)) {
        let text =
            format!("not waiting for osd.{id}: name only the OSDs that `ceph osd restore status` lists");
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    if !call.arguments.switch("yes_i_really_mean_it") {
        let text = "an OSD that has a newer map than the monitors must be wiped before it runs again, and its data is \
                    lost. Pass --yes-i-really-mean-it to continue";
        return Err(Failure::refused(Errno::EPERM, text));
    }
    round.next.osd.restore.resumes = true;
    if awaited.is_empty() {
        return Ok(Prepared::changed(CommandReply::done("resumed")));
    }
    for id in awaited.into_keys() {
        round.next_osdmap().change_state(id, OsdState::NOUP, OsdState::UP);
    }
    request_epoch(round);
    let text = format!("resumed without OSDs {}, which are down and have noup set", ids.join(" "));
    log::write(round, Priority::WARN, CHANNEL_CLUSTER, text.clone());
    Ok(Prepared::changed(CommandReply::done(text)))
}
