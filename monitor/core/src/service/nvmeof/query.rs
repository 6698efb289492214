//! `nvme-gw show` and `nvme-gw listeners`. Gateways and the dashboard parse their JSON.

use std::collections::BTreeMap;

use mon_types::nvmeof::{Availability, FEATURE_BEACON_DIFF, Gateway, Group, PathState};
use serde_json::{Value, json};

use super::commands::group_key;
use crate::command::format;
use crate::effect::CommandReply;
use crate::service::Read;
use crate::service::command::{Command, read};
use crate::service::request::{Call, Failure};

pub(super) const COMMANDS: &[Command] = &[
    read("nvme-gw show", "show the NVMe-oF gateways of a group", show),
    read("nvme-gw listeners", "list the listeners of a group's available NVMe-oF gateways", listeners),
];

fn show(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let (mut out, group) = head(read, call);
    out["beacon_diff_enabled"] = (read.maps.nvmeof.map.features & FEATURE_BEACON_DIFF != 0).into();
    out["features"] = "LB".into();
    // The gateways take turns to rebalance the namespaces, a minute each.
    let turn = (read.now.wall.sec as usize / 60).checked_rem(group.gateways.len());
    if let Some(gateway) = turn.and_then(|turn| group.gateways.values().nth(turn)) {
        out["rebalance_ana_group"] = gateway.own.number().into();
    }
    if add_size(&mut out, &group) {
        let kept = group.gateways.values().filter(|gateway| gateway.availability != Availability::Deleting);
        let numbers: String = kept.map(|gateway| format!("{} ", gateway.own.number())).collect();
        let witness = group.gateways.values().rfind(|gateway| gateway.is_available());
        let namespaces = || witness.into_iter().flat_map(Gateway::namespaces);
        out["Anagrp list"] = format!("[ {numbers}]").into();
        out["num-namespaces"] = namespaces().count().into();
        let describe = |(id, gateway): (&String, &Gateway)| {
            describe(&group, id, gateway, namespaces().filter(|it| it.ana_group() == gateway.own).count())
        };
        out["Created Gateways:"] = group.gateways.iter().map(describe).collect();
    }
    Ok(CommandReply::output(format::json(call.arguments.format(), &out)))
}

fn listeners(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let (mut out, group) = head(read, call);
    if add_size(&mut out, &group) {
        let mut all: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
        for (id, gateway) in group.gateways.iter().filter(|(_, gateway)| gateway.is_available()) {
            for subsystem in gateway.subsystems.iter() {
                all.entry(&subsystem.nqn).or_default().extend(subsystem.listeners.iter().map(
                    |it| json!({"address_family": it.family, "address": it.address, "svcid": it.port, "gw_id": id}),
                ));
            }
        }
        out["Created listeners"] = json!(all);
    }
    Ok(CommandReply::output(format::json(call.arguments.format(), &out)))
}

/// Returns the first fields of the output, and the group. An unknown group is empty.
fn head(read: &Read<'_>, call: &Call) -> (Value, std::sync::Arc<Group>) {
    let (map, key) = (&read.maps.nvmeof.map, group_key(call));
    let group = map.groups.get(&key).cloned().unwrap_or_default();
    (json!({"epoch": map.epoch.0, "pool": key.pool, "group": key.name}), group)
}

/// Adds the number of gateways and the group's epoch. Returns whether there are gateways.
fn add_size(out: &mut Value, group: &Group) -> bool {
    out["num gws"] = group.gateways.len().into();
    if let Some(epoch) = group.epoch {
        out["GW-epoch"] = epoch.0.into();
    }
    !group.gateways.is_empty()
}

fn describe(group: &Group, id: &str, gateway: &Gateway, namespaces: usize) -> Value {
    let mut out = json!({"gw-id": id, "anagrp-id": gateway.own.number(), "location": gateway.location});
    if let Some(is_recovering) = group.disasters.get(&gateway.location) {
        out["disaster state"] = if *is_recovering { "Disaster-cleanup" } else { "Disaster" }.into();
    }
    out["admin state"] = if gateway.is_disabled { "DISABLED" } else { "ENABLED" }.into();
    out["num-namespaces"] = namespaces.into();
    out["performed-full-startup"] = u8::from(gateway.has_started).into();
    let (availability, may_run) = match gateway.availability {
        Availability::Created => ("CREATED", true),
        Availability::Available => ("AVAILABLE", true),
        Availability::Unavailable => ("UNAVAILABLE", false),
        Availability::Deleting => ("DELETING", false),
    };
    out["Availability"] = availability.into();
    if may_run {
        out["num-listeners"] = gateway.subsystems.iter().map(|it| it.listeners.len()).sum::<usize>().into();
    }
    let states = gateway.paths.iter().map(|(ana, path)| format!(" {}: {} ", ana.number(), name(path.state)));
    out["ana states"] = states.collect::<Vec<_>>().join(", ").into();
    out
}

fn name(state: PathState) -> &'static str {
    match state {
        PathState::Idle => "IDLE",
        PathState::Standby => "STANDBY",
        PathState::Active => "ACTIVE",
        PathState::AwaitingFailback => "OWNER_FAILBACK_PREPARED",
        PathState::Releasing => "WAIT_FAILBACK_PREPARED",
        PathState::AwaitingBlocklist => "WAIT_BLOCKLIST_CMPL",
    }
}
