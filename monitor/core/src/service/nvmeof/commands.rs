//! The `nvme-gw` commands that change the map.

use std::time::Duration;

use mon_types::nvmeof::{
    AnaGroup, Availability, FEATURE_BEACON_DIFF, GATEWAYS_MAX, Gateway, GroupKey, Path, PathState,
};

use super::step::{self, Step};
use super::upkeep::has_beacon_diff;
use super::{current, edit, is_supported};
use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(super) const COMMANDS: &[Command] = &[
    write("nvme-gw create", "add an NVMe-oF gateway to a group", |round, call| change(round, call, create)),
    write(
        "nvme-gw delete",
        "remove an NVMe-oF gateway once no namespace uses its ANA group",
        |round, call| change(round, call, delete),
    ),
    write("nvme-gw enable", "let a disabled NVMe-oF gateway serve again", |round, call| {
        change(round, call, |step, call| set_disabled(step, call, false))
    }),
    write("nvme-gw disable", "move all ANA groups away from an NVMe-oF gateway", |round, call| {
        change(round, call, |step, call| set_disabled(step, call, true))
    }),
    write("nvme-gw set-location", "set the location of an NVMe-oF gateway", |round, call| {
        change(round, call, set_location)
    }),
    write(
        "nvme-gw disaster-set",
        "keep ANA groups out of a location whose gateways are down",
        |round, call| change(round, call, set_disaster),
    ),
    write("nvme-gw disaster-clear", "move ANA groups back to a location after a disaster", |round, call| {
        change(round, call, clear_disaster)
    }),
    write("nvme-gw set", "enable or disable beacons with only the changed subsystems", set_beacon_diff),
];

/// How long failovers pause for a deleted or disabled gateway to stop. Blocklisting it at once would fail its I/O.
const STOP_PAUSE: Duration = Duration::from_secs(5);

/// Returns the group that a command names.
pub(super) fn group_key(call: &Call) -> GroupKey {
    GroupKey { pool: text(call, "pool").into(), name: text(call, "group").into() }
}

fn text<'a>(call: &'a Call, name: &str) -> &'a str {
    call.arguments.text(name).unwrap_or_default()
}

/// Runs a command on its group. It must not change the group before it fails.
fn change(
    round: &mut Round<'_>,
    call: &Call,
    run: fn(&mut Step<'_>, &Call) -> Result<(), Failure>,
) -> Result<Prepared, Failure> {
    require(is_supported(round), Errno::EOPNOTSUPP)?;
    step::run(round, &group_key(call), |step| run(step, call))?;
    Ok(done(round))
}

fn done(round: &Round<'_>) -> Prepared {
    let reply = CommandReply::done("");
    if round.next.nvmeof.is_some() { Prepared::changed(reply) } else { Prepared::unchanged(reply) }
}

fn require(is_supported: bool, errno: Errno) -> Result<(), Failure> {
    let text = "a monitor in the quorum is too old for this command: upgrade it";
    if is_supported { Ok(()) } else { Err(Failure::refused(errno, text)) }
}

fn named<'a>(step: &'a mut Step<'_>, call: &Call) -> Result<&'a mut Gateway, Failure> {
    let (id, GroupKey { pool, name }) = (text(call, "id"), group_key(call));
    let text = format!("gateway '{id}' does not exist in group '{name}' of pool '{pool}'");
    step.gateway(id).ok_or_else(|| Failure::refused(Errno::EINVAL, text))
}

/// A new gateway takes the place of a deleted one, or else gets the lowest free ANA group.
fn create(step: &mut Step<'_>, call: &Call) -> Result<(), Failure> {
    let id = text(call, "id");
    let deleted = step.find(|gateway| gateway.availability == Availability::Deleting);
    let gateways = &mut step.group.gateways;
    let place = match gateways.contains_key(id) {
        true if !deleted.iter().any(|other| other == id) => return Ok(()),
        true => gateways.remove(id),
        false => deleted.first().and_then(|other| gateways.remove(other)),
    };
    let gateway = match place {
        Some(gateway) => gateway,
        None => {
            let is_free = |ana: &AnaGroup| gateways.values().all(|gateway| gateway.own != *ana);
            let own = (0..GATEWAYS_MAX).map(AnaGroup).find(is_free).ok_or_else(|| {
                Failure::refused(Errno::EINVAL, format!("a group has at most {GATEWAYS_MAX} gateways"))
            })?;
            gateways.values_mut().for_each(|gateway| _ = gateway.paths.insert(own, Path::default()));
            let all = gateways.values().map(|gateway| gateway.own).chain([own]);
            Gateway { own, paths: all.map(|ana| (ana, Path::default())).collect(), ..Gateway::default() }
        }
    };
    gateways.insert(id.into(), Gateway { availability: Availability::Created, has_started: true, ..gateway });
    step.tracked(id).deleted_at = None;
    Ok(())
}

fn delete(step: &mut Step<'_>, call: &Call) -> Result<(), Failure> {
    let (id, now) = (text(call, "id"), step.view.now.mono);
    let Some(gateway) = step.gateway(id) else { return Ok(()) };
    if std::mem::replace(&mut gateway.availability, Availability::Deleting) == Availability::Available {
        step.pause_failovers(STOP_PAUSE);
    }
    step.tracked(id).deleted_at = Some(now);
    step.stop_serving(id, Availability::Unavailable);
    // No gateway is left to report that the namespaces have moved.
    if step.find(|gateway| gateway.availability != Availability::Deleting).is_empty() {
        step.find(|_| true).iter().for_each(|id| step.remove(id));
    }
    Ok(())
}

fn set_disabled(step: &mut Step<'_>, call: &Call, is_disabled: bool) -> Result<(), Failure> {
    let gateway = named(step, call)?;
    gateway.is_disabled = is_disabled;
    if is_disabled && gateway.is_available() {
        step.pause_failovers(STOP_PAUSE);
        step.fail(text(call, "id"));
    }
    Ok(())
}

fn set_location(step: &mut Step<'_>, call: &Call) -> Result<(), Failure> {
    require(has_beacon_diff(&step.view), Errno::EINVAL)?;
    let (gateway, location) = (named(step, call)?, text(call, "location"));
    if gateway.location == location {
        return Err(Failure::refused(Errno::EEXIST, "The location is already set"));
    }
    gateway.location = location.into();
    step.forget_empty_locations();
    Ok(())
}

fn set_disaster(step: &mut Step<'_>, call: &Call) -> Result<(), Failure> {
    require(has_beacon_diff(&step.view), Errno::EOPNOTSUPP)?;
    let location = text(call, "location");
    let reject = |errno, why: &str| Err(Failure::refused(errno, format!("location '{location}' {why}")));
    if step.group.disasters.contains_key(location) {
        return reject(Errno::EEXIST, "is already in a disaster");
    }
    if step.find(|gateway| gateway.location == location).is_empty() {
        return reject(Errno::EINVAL, "has no gateway");
    }
    if !step.find(|gateway| gateway.location == location && gateway.is_available()).is_empty() {
        return reject(Errno::EINVAL, "has an available gateway");
    }
    step.group.disasters.insert(location.into(), false);
    Ok(())
}

fn clear_disaster(step: &mut Step<'_>, call: &Call) -> Result<(), Failure> {
    require(has_beacon_diff(&step.view), Errno::EOPNOTSUPP)?;
    let location = text(call, "location");
    let reject = |errno, why: &str| Err(Failure::refused(errno, format!("location '{location}' {why}")));
    let waits =
        |it: &Gateway| it.location == location && it.is_available() && it.state(it.own) == PathState::Standby;
    match step.group.disasters.get(location) {
        None => return reject(Errno::EINVAL, "is not in a disaster"),
        Some(true) => return reject(Errno::EEXIST, "is already getting its ANA groups back"),
        Some(false) if step.find(waits).is_empty() => step.group.disasters.remove(location),
        Some(false) => step.group.disasters.insert(location.into(), true),
    };
    Ok(())
}

fn set_beacon_diff(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let wanted = match (text(call, "var"), text(call, "val")) {
        ("beacon-diff", "enable") => FEATURE_BEACON_DIFF,
        ("beacon-diff", "disable") => 0,
        _ => {
            return Err(Failure::refused(
                Errno::EINVAL,
                "expected 'beacon-diff enable' or 'beacon-diff disable'",
            ));
        }
    };
    if current(round).features & FEATURE_BEACON_DIFF != wanted {
        require(wanted == 0 || has_beacon_diff(round), Errno::EOPNOTSUPP)?;
        edit(round).features ^= FEATURE_BEACON_DIFF;
    }
    Ok(done(round))
}
