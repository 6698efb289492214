//! Commands that create, remove, destroy and purge OSDs.

use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use mon_options::opt;
use mon_osdmap::map::MAX_OSD_LIMIT;
use mon_osdmap::osd::{FixedWeight, Osd, OsdState};
use mon_osdmap::{OsdId, Pending};
use mon_types::crypto_key::CryptoKey;
use mon_types::entity::{EntityName, EntityType};
use mon_types::id::Fsid;
use serde_json::json;

use super::secrets::Secrets;
use super::{OsdSelection, existing_osd, no_such_osd, osd_arg, parse_osd_list};
use crate::command::arguments::Format;
use crate::command::format;
use crate::effect::CommandReply;
use crate::service::auth::daemons::{self, Daemon};
use crate::service::command::{Command, write};
use crate::service::osd::crush::check_new_names;
use crate::service::osd::epoch::pending::{changed, changed_with_output, request_epoch, set_crush};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Round, kv};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    write("osd new", "create an OSD or reuse a destroyed id; keys are given as JSON with -i", osd_new),
    write("osd create", "create an OSD id without keys", create),
    write("osd rm", "remove OSDs from the OSD map; they must be down", remove),
    write("osd purge-new", "purge an OSD that has never been up", purge_new),
    write("osd purge-actual", "remove an OSD, its keys and its CRUSH entry", purge),
    write("osd destroy-actual", "mark an OSD destroyed and remove its keys; its id can be reused", destroy),
    write("osd lost", "mark an OSD permanently lost, so that PGs peer without its data", lost),
    write("osd setmaxosd", "set max_osd, the number of OSD ids in the map", set_max_osd),
];

fn uuid_arg(call: &Call) -> Result<Option<Fsid>, Failure> {
    let Some(text) = call.arguments.text("uuid") else { return Ok(None) };
    let bad = |_| Failure::refused(Errno::EINVAL, format!("invalid UUID value '{text}'."));
    text.parse().map(Some).map_err(bad)
}

fn id_arg(call: &Call) -> Result<Option<OsdId>, Failure> {
    if !call.arguments.has("id") {
        return Ok(None);
    }
    match osd_arg(call, "id")? {
        id if id.0 < 0 => {
            Err(Failure::refused(Errno::EINVAL, "invalid OSD id; must be greater or equal than zero."))
        }
        id => Ok(Some(id)),
    }
}

/// The ID for an OSD being created: that of an existing OSD with the same UUID, or a free one.
enum IdAllocation {
    Taken(OsdId),
    Free(OsdId),
}

/// Finds or allocates the ID for a UUID. `reuses_destroyed` allows a request for the ID of a destroyed OSD.
fn allocate_id(
    round: &mut Round<'_>,
    uuid: Option<Fsid>,
    wanted: Option<OsdId>,
    reuses_destroyed: bool,
) -> Result<IdAllocation, Failure> {
    let map = round.next_osdmap();
    let all = || (0..map.max_osd() as i32).map(OsdId);
    let is_it = |id: &OsdId| map.osd(*id).is_some_and(|osd| osd.exists() && Some(osd.fsid) == uuid);
    let known = map.base.existing().filter(|(_, osd)| Some(osd.fsid) == uuid).map(|(id, _)| id);
    if let Some(id) = known.chain(map.next.new_uuid.keys().copied()).find(is_it) {
        if wanted.is_some_and(|wanted| wanted != id) {
            let uuid = uuid.unwrap_or_default();
            let text = format!("uuid {uuid} already in use for different id {id}");
            return Err(Failure::refused(Errno::EEXIST, text));
        }
        return Ok(IdAllocation::Taken(id));
    }
    let exists = |id: OsdId| map.exists(id);
    if let (Some(id), Some(uuid)) = (wanted, uuid) {
        // The map has room for every id up to the highest, and each daemon holds it in memory.
        if id.0 as u32 >= MAX_OSD_LIMIT {
            let text = format!("cannot create osd.{id}: ids must be below {MAX_OSD_LIMIT}");
            return Err(Failure::refused(Errno::ERANGE, text));
        }
        let is_reusable = |osd: Osd| reuses_destroyed && osd.state.contains(OsdState::DESTROYED);
        let is_free = map.osd(id).filter(Osd::exists).is_none_or(is_reusable);
        if !is_free {
            let text = format!("id {id} already in use and does not match uuid {uuid}");
            return Err(Failure::refused(Errno::EINVAL, text));
        }
        return Ok(IdAllocation::Free(id));
    }
    let free = all().find(|id| !exists(*id)).unwrap_or_else(|| OsdId(map.max_osd() as i32));
    Ok(IdAllocation::Free(free))
}

/// Adds an OSD to the pending map.
fn add_osd(round: &mut Round<'_>, id: OsdId, uuid: Option<Fsid>) {
    let mut map = round.next_osdmap();
    let max_osd = map.max_osd();
    let is_destroyed = map.osd(id).is_some_and(|osd| osd.exists());
    if id.0 as u32 >= max_osd {
        map.next.new_max_osd = Some(id.0 as u32 + 1);
    }
    if is_destroyed {
        // NEW causes the replacement OSD to be marked in when it boots.
        map.change_state(id, OsdState::NEW, OsdState::DESTROYED);
    } else {
        // Applying a weight sets the EXISTS state.
        map.next.new_weight.insert(id, FixedWeight::ONE);
        map.change_state(id, OsdState::NEW, OsdState::default());
    }
    if let Some(uuid) = uuid {
        map.next.new_uuid.insert(id, uuid);
    }
}

fn format_osd_id(call: &Call, id: OsdId) -> Bytes {
    match call.arguments.format() {
        Format::Plain => format!("{id}\n").into(),
        form => format::json(form, &json!({ "osdid": id.0 })),
    }
}

fn osd_new(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let Some(uuid) = uuid_arg(call)? else {
        return Err(Failure::refused(Errno::EINVAL, "requires the OSD's UUID to be specified."));
    };
    let wanted = id_arg(call)?;
    let place = allocate_id(round, Some(uuid), wanted, true)?;
    let secrets = Secrets::read(&call.input)?;
    let id = match place {
        IdAllocation::Taken(id) | IdAllocation::Free(id) => id,
    };
    if round.next_osdmap().is_being_removed(id) {
        return Ok(Prepared::NextRound);
    }
    let daemons = auth_entities(id, uuid, &secrets)?;
    daemons::check(round, &daemons)?;
    let is_taken = matches!(place, IdAllocation::Taken(_));
    let mismatch = |text: String| Err(Failure::refused(Errno::EEXIST, text));
    if is_taken && !daemons.iter().all(|daemon| daemons::exists(round, &daemon.name)) {
        return mismatch(format!("osd.{id} exists but secrets do not match"));
    }
    if let Some((_, key)) = &secrets.lockbox {
        match kv::value(round, &lockbox_key(uuid))? {
            Some(stored) if stored != key.as_bytes() => {
                return mismatch("dm-crypt key already exists and does not match".into());
            }
            None if is_taken => return mismatch(format!("osd.{id} exists but dm-crypt key does not match.")),
            Some(_) | None => {}
        }
    }
    let mut remark = match secrets.ignored.as_slice() {
        [] => String::new(),
        names => format!("ignored unknown fields of the input: {}. ", names.join(", ")),
    };
    if is_taken {
        return Ok(Prepared::unchanged(CommandReply::output(format_osd_id(call, id)).with_message(remark)));
    }
    let mut crush = None;
    if let Some(class) = &secrets.device_class {
        let mut edited = round.next_crush().clone();
        match edited.set_device_class(id.0, class) {
            // A replaced disk keeps the CRUSH entry of the old one, so that no data moves.
            Ok(true) if round.next_osdmap().exists(id) => {
                remark += "crush_device_class is not applied to a destroyed OSD: use 'ceph osd crush set-device-class'";
            }
            Ok(_) => {
                check_new_names(round, &edited)?;
                crush = Some(edited);
            }
            Err(error) => remark += &error.to_string(),
        }
    }
    daemons::create(round, daemons)?;
    if let Some((_, key)) = &secrets.lockbox {
        kv::set(round, &lockbox_key(uuid), Some(Bytes::copy_from_slice(key.as_bytes())));
    }
    if let Some(crush) = crush {
        set_crush(round, crush);
    }
    add_osd(round, id, Some(uuid));
    Ok(changed_with_output(round, remark, format_osd_id(call, id)))
}

/// Builds the cephx entities of a new OSD, with their keys and caps.
fn auth_entities(id: OsdId, uuid: Fsid, secrets: &Secrets) -> Result<Vec<Daemon>, Failure> {
    let key = |text: &str, what: &str| {
        text.parse::<CryptoKey>().map_err(|_| Failure::refused(Errno::EINVAL, format!("invalid {what}.")))
    };
    let mut all = Vec::new();
    if let Some(secret) = &secrets.key {
        let caps = [("mgr", "allow profile osd"), ("mon", "allow profile osd"), ("osd", "allow *")];
        let caps = caps.map(|(service, caps)| (service, caps.to_owned())).to_vec();
        all.push(Daemon { name: osd_entity(id), key: key(secret, "cephx secret")?, caps });
    }
    if let Some((secret, _)) = &secrets.lockbox {
        let caps = format!("allow command \"config-key get\" with key=\"{}\"", lockbox_key(uuid));
        let key = key(secret, "cephx lockbox secret")?;
        all.push(Daemon { name: lockbox_entity(uuid), key, caps: vec![("mon", caps)] });
    }
    Ok(all)
}

fn osd_entity(id: OsdId) -> EntityName {
    EntityName::new(EntityType::Osd, id.to_string())
}

fn lockbox_entity(uuid: Fsid) -> EntityName {
    EntityName::new(EntityType::Client, format!("osd-lockbox.{uuid}"))
}

fn lockbox_key(uuid: Fsid) -> String {
    format!("dm-crypt/osd/{uuid}/luks")
}

fn create(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let uuid = uuid_arg(call)?;
    // A specific ID can be requested only together with a UUID.
    let wanted = id_arg(call)?.filter(|_| uuid.is_some());
    if wanted.is_some_and(|id| round.osdmap().state(id).contains(OsdState::DESTROYED)) {
        let text = "ceph osd create has been deprecated. Please use ceph osd new instead.";
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    let place = allocate_id(round, uuid, wanted, false)?;
    match place {
        IdAllocation::Taken(id) => Ok(Prepared::unchanged(CommandReply::output(format_osd_id(call, id)))),
        IdAllocation::Free(id) if round.next_osdmap().is_being_removed(id) => Ok(Prepared::NextRound),
        IdAllocation::Free(id) => {
            add_osd(round, id, uuid);
            Ok(changed_with_output(round, "", format_osd_id(call, id)))
        }
    }
}

/// Removes an OSD from the map, whatever its state.
fn remove_from_map(map: &mut Pending<'_>, id: OsdId, osd: &Osd) {
    map.change_state(id, OsdState::default(), osd.state);
    map.next.new_uuid.insert(id, Fsid::default());
}

fn remove(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let list = match parse_osd_list(round, call) {
        OsdSelection::All(all) => all.into_iter().map(Ok).collect(),
        OsdSelection::Listed(list) => list,
    };
    let (mut text, mut has_bad, mut removed) = (String::new(), false, Vec::new());
    for named in list {
        match named {
            Err(bad) => {
                text += &bad;
                has_bad = true;
            }
            Ok(id) => match round.next_osdmap().osd(id).filter(Osd::exists) {
                None => text += &format!("osd.{id} does not exist. "),
                Some(osd) if osd.is_up() => {
                    text += &format!("osd.{id} is still up; must be down before removal. ");
                    return Err(Failure::refused(Errno::EBUSY, text));
                }
                Some(osd) => {
                    removed.push((id, osd));
                    // As in Ceph, a removal clears the error of an earlier word.
                    has_bad = false;
                }
            },
        }
    }
    // Remove only after all checks: one OSD that is up rejects the whole command.
    for (id, osd) in &removed {
        remove_from_map(&mut round.next_osdmap(), *id, osd);
        Arc::make_mut(&mut round.next.osd.metadata).insert(*id, None);
    }
    if !removed.is_empty() {
        let names: Vec<_> = removed.iter().map(|(id, _)| format!("osd.{id}")).collect();
        text += &format!("removed {}", names.join(", "));
    }
    let reply = match has_bad {
        true => CommandReply::refused(Errno::EINVAL, text),
        false => CommandReply::done(text),
    };
    if removed.is_empty() {
        return Ok(Prepared::unchanged(reply));
    }
    request_epoch(round);
    Ok(Prepared::changed(reply))
}

/// Requires confirmation before an OSD's keys are deleted.
fn require_confirmation(call: &Call) -> Result<(), Failure> {
    match call.arguments.switch("yes_i_really_mean_it") {
        true => Ok(()),
        false => Err(Failure::refused(
            Errno::EPERM,
            "Are you SURE? The OSD's cephx and dm-crypt keys are deleted, and data that only it holds \
             is lost. Check with 'ceph osd safe-to-destroy', then pass --yes-i-really-mean-it",
        )),
    }
}

/// Removes an OSD's cephx entities and config keys.
fn remove_keys(round: &mut Round<'_>, id: OsdId, osd: &Osd) -> Result<(), Failure> {
    daemons::remove(round, &[osd_entity(id), lockbox_entity(osd.fsid)])?;
    // The next OSD with this id could read what is under daemon-private.
    for prefix in [format!("dm-crypt/osd/{}/", osd.fsid), format!("daemon-private/osd.{id}/")] {
        let mut keys: Vec<String> = kv::pending(round, &prefix).map(|(key, _)| key.to_owned()).collect();
        kv::for_each_key(round.store, &prefix, "", &mut |key, _| {
            keys.push(key.to_owned());
            ControlFlow::Continue(())
        })?;
        keys.iter().for_each(|key| kv::set(round, key, None));
    }
    Ok(())
}

fn purge_new(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let id = osd_arg(call, "id")?;
    require_confirmation(call)?;
    let known = round.next_osdmap().osd(id).filter(Osd::exists);
    if known.is_some_and(|osd| !osd.is_up() && !osd.state.contains(OsdState::NEW)) {
        return Err(Failure::refused(Errno::EPERM, format!("osd.{id} is not new")));
    }
    purge(round, call)
}

fn purge(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let id = osd_arg(call, "id")?;
    require_confirmation(call)?;
    let Some(osd) = round.next_osdmap().osd(id).filter(Osd::exists) else {
        return Ok(Prepared::unchanged(CommandReply::done(format!("osd.{id} does not exist"))));
    };
    if osd.is_up() {
        return Err(Failure::refused(Errno::EBUSY, format!("osd.{id} is not `down`.")));
    }
    // Keys that were created after `osd destroy` do not belong to this OSD.
    if !osd.state.contains(OsdState::DESTROYED) {
        remove_keys(round, id, &osd)?;
    }
    let mut crush = round.next_crush().clone();
    // An OSD that is not in the CRUSH map leaves that map unchanged.
    if crush.remove_item(id.0).is_err() {
        crush = round.next_crush().clone();
    }
    set_crush(round, crush);
    remove_from_map(&mut round.next_osdmap(), id, &osd);
    Arc::make_mut(&mut round.next.osd.metadata).insert(id, None);
    Ok(changed(round, format!("purged osd.{id}")))
}

fn destroy(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let id = osd_arg(call, "id")?;
    require_confirmation(call)?;
    let done = format!("destroyed osd.{id}");
    let Some(osd) = round.next_osdmap().osd(id).filter(Osd::exists) else {
        return Ok(Prepared::unchanged(CommandReply::done(format!("osd.{id} does not exist"))));
    };
    if osd.is_up() {
        return Err(Failure::refused(Errno::EBUSY, format!("osd.{id} is not `down`.")));
    }
    if osd.state.contains(OsdState::DESTROYED) {
        return Ok(Prepared::unchanged(CommandReply::done(done)));
    }
    remove_keys(round, id, &osd)?;
    let mut map = round.next_osdmap();
    map.change_state(id, OsdState::DESTROYED, OsdState::default());
    map.next.new_uuid.insert(id, Fsid::default());
    Ok(changed(round, done))
}

fn lost(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    if !call.arguments.switch("yes_i_really_mean_it") {
        let text = "are you SURE?  this might mean real, permanent data loss.  pass --yes-i-really-mean-it if you \
                    really do.";
        return Err(Failure::refused(Errno::EPERM, text));
    }
    let id = existing_osd(round, call, "id")?;
    let Some(osd) = round.next_osdmap().osd(id) else { return Err(no_such_osd(id)) };
    if osd.is_up() {
        return Err(Failure::refused(Errno::EBUSY, format!("osd.{id} is not down")));
    }
    let epoch = osd.info.down_at;
    round.next_osdmap().next.new_lost.insert(id, epoch);
    Ok(changed(round, format!("marked osd lost in epoch {epoch}")))
}

fn set_max_osd(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let Some(max) = call.arguments.int("newmax") else {
        return Err(Failure::refused(Errno::EINVAL, "'newmax' is missing"));
    };
    let most = round.option(opt::MON_MAX_OSD).min(MAX_OSD_LIMIT.into());
    if max > most {
        let text = format!("cannot set max_osd to {max} which is > conf.mon_max_osd ({most})");
        return Err(Failure::refused(Errno::ERANGE, text));
    }
    let map = round.next_osdmap();
    let used = (max.max(0)..i64::from(map.max_osd())).find(|id| map.exists(OsdId(*id as i32)));
    if let Some(used) = used {
        let text =
            format!("cannot shrink max_osd to {max} because osd.{used} (and possibly others) still in use");
        return Err(Failure::refused(Errno::EBUSY, text));
    }
    map.next.new_max_osd = Some(max.max(0) as u32);
    Ok(changed(round, format!("set new max_osd = {max}")))
}
