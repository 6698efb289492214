//! Commands that set the CRUSH locations and weights of OSDs and buckets.

use mon_options::opt;
use mon_osdmap::OsdId;
use mon_osdmap::crush::{Bucket, CrushMap, EditError, Location, WeightSets, fixed_weight};
use mon_osdmap::osd::OsdState;
use mon_types::log::{CHANNEL_CLUSTER, Priority};

use super::edit_crush;
use crate::effect::CommandReply;
use crate::service::command::{Command, write};
use crate::service::osd::commands::osd_arg;
use crate::service::osd::epoch::pending::changed;
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Round, log};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    write(
        "osd crush add",
        "add an OSD to the CRUSH map with a weight and a location: 3 1.8 host=a root=default",
        add,
    ),
    write(
        "osd crush set",
        "set an OSD's CRUSH weight and location; without arguments, install a CRUSH map given with -i",
        set,
    ),
    write(
        "osd crush create-or-move",
        "add an OSD at a CRUSH location, or move it there and keep its weight",
        create_or_move,
    ),
    write("osd crush add-bucket", "create a CRUSH bucket, such as a host or a rack", add_bucket),
    write("osd crush move", "move a bucket or an OSD to a CRUSH location", move_item),
    write("osd crush link", "link a bucket under an additional parent", link),
    write("osd crush unlink", "unlink a bucket or an OSD from all parents, or from one ancestor", unlink),
    write("osd crush rm", "remove an OSD or an empty bucket from the CRUSH map", remove),
    write("osd crush remove", "deprecated alias of osd crush rm", remove),
    write("osd crush rename-bucket", "rename a CRUSH bucket", rename),
    write("osd crush swap-bucket", "swap the contents of two CRUSH buckets", swap),
    write("osd crush reweight", "set the CRUSH weight of an OSD", reweight),
    write("osd crush reweight-subtree", "set the CRUSH weight of every OSD under a bucket", reweight_subtree),
    write("osd crush reweight-all", "recompute all bucket weights from the OSD weights", |round, _| {
        edit_crush(round, CrushMap::reweight_all)?;
        Ok(changed(round, "reweighted crush hierarchy"))
    }),
];

/// Returns the error for an invalid location or weight, which contains only the errno.
fn invalid() -> Failure {
    Failure::refused(Errno::EINVAL, "(22) Invalid argument")
}

fn location_arg(call: &Call) -> Result<Location, Failure> {
    Location::parse(&call.arguments.texts("args")).map_err(|_| invalid())
}

/// As in Ceph, ignores the location from its first invalid word on. The reply stays Ceph's, so the cluster log reports it.
fn lenient_location_arg(round: &mut Round<'_>, call: &Call) -> Location {
    Location::parse(&call.arguments.texts("args")).unwrap_or_else(|bad| {
        let text =
            format!("{} ignored the location from {:?} on: expected type=name", call.name(), bad.argument);
        log::write(round, Priority::WARN, CHANNEL_CLUSTER, text);
        bad.before
    })
}

fn weight_arg(call: &Call) -> Result<(f64, u32), Failure> {
    let weight = call.arguments.float("weight").ok_or_else(invalid)?;
    Ok((weight, fixed_weight(weight)?))
}

fn name_arg(call: &Call) -> &str {
    call.arguments.text("name").unwrap_or_default()
}

fn unchanged(text: String) -> Result<Prepared, Failure> {
    Ok(Prepared::unchanged(CommandReply::done(text)))
}

fn add(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    add_or_set_osd(round, call, true)
}

fn set(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    if !call.arguments.has("id") {
        return super::get_set_map::set(round, call);
    }
    add_or_set_osd(round, call, false)
}

fn add_or_set_osd(round: &mut Round<'_>, call: &Call, adds: bool) -> Result<Prepared, Failure> {
    let id = osd_arg(call, "id")?;
    if !round.next_osdmap().exists(id) {
        let text = format!("osd.{id} does not exist. Create it before updating the crush map");
        return Err(Failure::refused(Errno::ENOENT, text));
    }
    let ((weight, fixed), location) = (weight_arg(call)?, location_arg(call)?);
    let name = format!("osd.{id}");
    let what = format!("item id {id} name '{name}' weight {weight} at location {location}");
    if !adds && !round.next_crush().names.contains_key(&id.0) {
        return Err(Failure::refused(Errno::ENOENT, format!("unable to set {what}: does not exist")));
    }
    let mut crush = round.next_crush().clone();
    let adds = adds && crush.weight_at(id.0, &location).is_none();
    if adds {
        crush.add_item(id.0, fixed, &name, &location)?;
    } else if !crush.set_item(id.0, fixed, &name, &location)? {
        return unchanged(format!("set {what}: no change"));
    }
    super::set_crush(round, crush);
    let verb = if adds { "add" } else { "set" };
    Ok(changed(round, format!("{verb} {what} to crush map")))
}

fn create_or_move(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let id: OsdId = osd_arg(call, "id")?;
    if !round.next_osdmap().exists(id) {
        let text = format!("osd.{id} does not exist.  create it before updating the crush map");
        return Err(Failure::refused(Errno::ENOENT, text));
    }
    let (weight, location) = (call.arguments.float("weight").ok_or_else(invalid)?, location_arg(call)?);
    let name = format!("osd.{id}");
    let what = format!("item name '{name}' weight {weight} at location {location} to crush map");
    if round.next_crush().weight_at(id.0, &location).is_some() {
        return unchanged(format!("create-or-move updated {what}"));
    }
    // An OSD exits after an error, so the weight is checked only if it is used.
    let fixed = round.next_crush().weight_of(id.0).map_or_else(|| fixed_weight(weight), Ok)?;
    let sets = weight_set_policy(round);
    edit_crush(round, |crush| crush.create_or_move_item(id.0, fixed, &name, &location, sets))?;
    Ok(changed(round, format!("create-or-move updating {what}")))
}

/// Whether the OSD of a command is at the command's location.
pub(in crate::service::osd) fn is_at_location(crush: &CrushMap, call: &Call) -> bool {
    let item = osd_arg(call, "id").ok().zip(location_arg(call).ok());
    item.is_some_and(|(id, location)| crush.weight_at(id.0, &location).is_some())
}

fn add_bucket(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (name, kind) = (name_arg(call), call.arguments.text("type").unwrap_or_default());
    let location = lenient_location_arg(round, call);
    if round.next_crush().item_named(name).is_some() {
        return unchanged(format!("bucket '{name}' already exists"));
    }
    let mut crush = round.next_crush().clone();
    let id = crush.add_bucket(name, kind, &Location::default())?;
    if !location.0.is_empty() {
        crush.move_bucket(id, &location).map_err(|error| {
            Failure::refused(
                Errno::from(&error),
                format!("error moving bucket '{name}' to location {location}"),
            )
        })?;
    }
    super::set_crush(round, crush);
    let to = if location.0.is_empty() { "crush map".into() } else { format!("location {location}") };
    Ok(changed(round, format!("added bucket {name} type {kind} to {to}")))
}

/// Looks up a CRUSH item by name.
fn lookup_item(round: &Round<'_>, name: &str) -> Result<i32, Failure> {
    let missing = || Failure::refused(Errno::ENOENT, format!("item {name} does not exist"));
    round.next_crush().item_named(name).ok_or_else(missing)
}

fn move_item(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let name = name_arg(call);
    let (id, location) = (lookup_item(round, name)?, location_arg(call)?);
    let what = format!("item id {id} name '{name}' to location {location} in crush map");
    if !location.0.is_empty() && round.next_crush().weight_at(id, &location).is_some() {
        return unchanged(format!("no need to move {what}"));
    }
    let sets = weight_set_policy(round);
    edit_crush(round, |crush| match id {
        0.. => {
            let weight = crush.weight_of(id).unwrap_or_default();
            crush.create_or_move_item(id, weight, name, &location, sets).map(|_| ())
        }
        _ => crush.move_bucket(id, &location),
    })?;
    Ok(changed(round, format!("moved {what}")))
}

fn link(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let name = name_arg(call);
    let id = lookup_item(round, name)?;
    let location = lenient_location_arg(round, call);
    let what = format!("item id {id} name '{name}' to location {location}");
    if round.next_crush().weight_at(id, &location).is_some() {
        return unchanged(format!("no need to move {what} in crush map"));
    }
    match edit_crush(round, |crush| crush.link_bucket(id, &location)) {
        Ok(()) => Ok(changed(round, format!("linked {what} in crush map"))),
        Err(Failure::Refused(errno, _)) => Err(Failure::refused(errno, format!("cannot link {what}"))),
        Err(halt) => Err(halt),
    }
}

/// Returns the ancestor bucket to remove the item from, if the command names one.
fn ancestor_arg(round: &Round<'_>, call: &Call) -> Result<Option<i32>, Failure> {
    let Some(name) = call.arguments.text("ancestor") else { return Ok(None) };
    let text = format!("ancestor item '{name}' does not appear in the crush map");
    let found = round.next_crush().item_named(name);
    found.map(Some).ok_or_else(|| Failure::refused(Errno::ENOENT, text))
}

fn unlink(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    remove_or_unlink(round, call, false, CrushMap::unlink_item)
}

fn remove(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    remove_or_unlink(round, call, true, |crush, item, ancestor| match ancestor {
        Some(ancestor) => crush.remove_item_under(item, ancestor),
        None => crush.remove_item(item),
    })
}

fn remove_or_unlink(
    round: &mut Round<'_>,
    call: &Call,
    clears_flags: bool,
    take: impl FnOnce(&mut CrushMap, i32, Option<i32>) -> Result<(), EditError>,
) -> Result<Prepared, Failure> {
    let name = name_arg(call);
    let Some(id) = round.next_crush().item_named(name) else {
        return unchanged(format!("device '{name}' does not appear in the crush map"));
    };
    let ancestor = ancestor_arg(round, call)?;
    let mut crush = round.next_crush().clone();
    match take(&mut crush, id, ancestor) {
        Ok(()) => {}
        // Scripts expect this to succeed, as if already done.
        Err(EditError::NoItem(_)) => return unchanged(format!("item {id} does not appear in that position")),
        Err(error) => return Err(error.into()),
    }
    if id < 0 && clears_flags {
        // A later bucket with this ID must not inherit the flags.
        round.next_osdmap().next.new_crush_node_flags.insert(id, OsdState::default());
    }
    super::set_crush(round, crush);
    Ok(changed(round, format!("removed item id {id} name '{name}' from crush map")))
}

fn rename(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let text = |name: &str| call.arguments.text(name).unwrap_or_default();
    let (from, to) = (text("srcname"), text("dstname"));
    let mut crush = round.next_crush().clone();
    match crush.rename_bucket(from, to) {
        Ok(()) => {}
        Err(done @ EditError::RenameDone { .. }) => return unchanged(done.to_string()),
        Err(error) => return Err(error.into()),
    }
    super::set_crush(round, crush);
    Ok(changed(round, format!("renamed bucket {from} into {to}")))
}

fn swap(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let text = |name: &str| call.arguments.text(name).unwrap_or_default();
    let (source, dest) = (text("source"), text("dest"));
    let named = |which: &str, name: &str| {
        let missing = || Failure::refused(Errno::ENOENT, format!("{which} item {name} does not exist"));
        round.next_crush().item_named(name).ok_or_else(missing)
    };
    let (first, second) = (named("source", source)?, named("dest", dest)?);
    if round.next_crush().parent(first).is_some() && !call.arguments.switch("yes_i_really_mean_it") {
        let text = format!(
            "source item {source} is not an orphan bucket; pass --yes-i-really-mean-it to proceed anyway"
        );
        return Err(Failure::refused(Errno::EPERM, text));
    }
    let alg = |id| round.next_crush().bucket(id).map(Bucket::alg);
    if let Some((from, to)) = alg(first).zip(alg(second)).filter(|(from, to)| from != to)
        && !call.arguments.switch("yes_i_really_mean_it")
    {
        let (from, to) = (from.name(), to.name());
        let text = format!(
            "source bucket alg {from} != dest bucket alg {to}; pass --yes-i-really-mean-it to proceed anyway"
        );
        return Err(Failure::refused(Errno::EPERM, text));
    }
    let mut crush = round.next_crush().clone();
    crush.swap_buckets(first, second).map_err(|error| {
        Failure::refused(Errno::from(&error), format!("failed to swap bucket contents: {error}"))
    })?;
    super::set_crush(round, crush);
    Ok(changed(round, format!("swapped bucket of {source} to {dest}")))
}

fn lookup_reweight_item(round: &Round<'_>, name: &str) -> Result<i32, Failure> {
    let text = format!("device '{name}' does not appear in the crush map");
    round.next_crush().item_named(name).ok_or_else(|| Failure::refused(Errno::ENOENT, text))
}

fn reweight(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let name = name_arg(call);
    let id = lookup_reweight_item(round, name)?;
    if id < 0 {
        let text = format!("device '{name}' is not a leaf in the crush map");
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    let (weight, fixed) = weight_arg(call)?;
    let sets = weight_set_policy(round);
    edit_crush(round, |crush| crush.reweight_item(id, fixed, sets))?;
    Ok(changed(round, format!("reweighted item id {id} name '{name}' to {weight} in crush map")))
}

/// With `osd_crush_update_weight_set` off, the balancer raises a new OSD's weight from 0 in steps.
fn weight_set_policy(round: &Round<'_>) -> WeightSets {
    if round.option(opt::OSD_CRUSH_UPDATE_WEIGHT_SET) { WeightSets::Follow } else { WeightSets::Keep }
}

fn reweight_subtree(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let name = name_arg(call);
    let id = lookup_reweight_item(round, name)?;
    if id >= 0 {
        let text = format!("device '{name}' is not a subtree in the crush map");
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    let (weight, fixed) = weight_arg(call)?;
    let sets = weight_set_policy(round);
    edit_crush(round, |crush| crush.reweight_subtree(id, fixed, sets))?;
    Ok(changed(round, format!("reweighted subtree id {id} name '{name}' to {weight} in crush map")))
}
