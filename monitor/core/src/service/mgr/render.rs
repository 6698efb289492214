//! The manager map in text and JSON.

use std::collections::{BTreeMap, BTreeSet};

use mon_options::{Level, OptionType};
use mon_types::addr::AddrVec;
use mon_types::id::MapEpoch;
use mon_types::mgrmap::{MgrMap, ModuleInfo, ModuleOption};
use mon_types::release::ReleaseNumber;
use mon_types::time::UTime;
use serde::ser::{Serialize, SerializeMap, Serializer};
use serde_json::{Map, Value, json};

use crate::command::timestamp;
use crate::command::timestamp::age;
use crate::service::monmap::render::{addrvec, legacy};

/// The fields of `mgr dump`, in order.
#[derive(Debug, serde::Serialize)]
pub(super) struct Dump<'a> {
    epoch: MapEpoch,
    #[serde(skip_serializing_if = "Option::is_none")]
    flags: Option<u64>,
    active_gid: u64,
    active_name: &'a str,
    active_addrs: Value,
    active_addr: String,
    active_change: String,
    active_mgr_features: u64,
    available: bool,
    standbys: Vec<Value>,
    modules: &'a BTreeSet<String>,
    available_modules: Vec<Value>,
    services: &'a BTreeMap<String, String>,
    always_on_modules: Map<String, Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    force_disabled_modules: Option<RepeatedKey<'a>>,
    last_failure_osd_epoch: u32,
    active_clients: Vec<Value>,
}

/// An object whose entries all have the same key, as Ceph writes it (measured).
#[derive(Debug)]
struct RepeatedKey<'a>(&'a BTreeSet<String>);

impl Serialize for RepeatedKey<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.0.len()))?;
        self.0.iter().try_for_each(|module| map.serialize_entry("module", module))?;
        map.end()
    }
}

pub(super) fn dump(map: &MgrMap) -> Dump<'_> {
    let standbys = map.standbys.values().map(|standby| {
        json!({
            "gid": standby.gid,
            "name": standby.name,
            "mgr_features": standby.features,
            "available_modules": standby.available_modules.iter().map(module).collect::<Vec<_>>(),
        })
    });
    let by_release = map.always_on.iter().map(|(release, modules)| {
        let number = ReleaseNumber(u8::try_from(*release).unwrap_or(0));
        (number.name().to_owned(), json!(modules))
    });
    let clients = map.clients.iter().map(|(name, addrs)| {
        let mut client = json!({ "name": name });
        client["addrvec"] = addrvec(addrs)["addrvec"].take();
        client
    });
    Dump {
        epoch: map.epoch,
        flags: map.flags,
        active_gid: map.active_gid,
        active_name: &map.active_name,
        active_addrs: addrvec(&map.active_addrs),
        active_addr: legacy_or_blank(&map.active_addrs),
        active_change: timestamp::text(map.active_change),
        active_mgr_features: map.active_features,
        available: map.available,
        standbys: standbys.collect(),
        modules: &map.modules,
        available_modules: map.available_modules.iter().map(module).collect(),
        services: &map.services,
        always_on_modules: by_release.collect(),
        force_disabled_modules: map.force_disabled.as_ref().map(RepeatedKey),
        last_failure_osd_epoch: map.last_failure_osd_epoch,
        active_clients: clients.collect(),
    }
}

/// Returns the address in the legacy format, or Ceph's placeholder for a blank address.
pub(crate) fn legacy_or_blank(addrs: &AddrVec) -> String {
    if addrs.is_blank() { "(unrecognized address family 0)/0".into() } else { legacy(addrs) }
}

pub(super) fn module(module: &ModuleInfo) -> Value {
    let options: Map<String, Value> =
        module.options.iter().map(|(name, known)| (name.clone(), option(known))).collect();
    json!({
        "name": module.name,
        "can_run": module.can_run,
        "error_string": module.error,
        "module_options": options,
    })
}

fn option(option: &ModuleOption) -> Value {
    json!({
        "name": option.name,
        "type": OptionType::from_number(option.kind).map_or("unknown", OptionType::name),
        "level": Level::from_number(option.level).name(),
        "flags": option.flags,
        "default_value": option.default,
        "min": option.min,
        "max": option.max,
        "enum_allowed": option.allowed,
        "desc": option.desc,
        "long_desc": option.long_desc,
        "tags": option.tags,
        "see_also": option.see_also,
    })
}

/// Returns the `mgr:` line of `ceph -s`.
pub(crate) fn summary(map: &MgrMap, now: UTime) -> String {
    let since = || age(now.to_duration().saturating_sub(map.active_change.to_duration()).as_secs());
    let mut out = match (map.active_gid, map.active_change.is_zero()) {
        (0, true) => "no daemons active".to_owned(),
        (0, false) => format!("no daemons active (since {})", since()),
        _ => {
            let starting = if map.available { "" } else { ", starting" };
            format!("{}(active{starting}, since {})", map.active_name, since())
        }
    };
    if !map.standbys.is_empty() {
        let names: Vec<&str> = map.standbys.values().map(|standby| standby.name.as_str()).collect();
        out.push_str(", standbys: ");
        out.push_str(&names.join(", "));
    }
    out
}

/// Builds the `mgrmap` object of `ceph -s -f json`.
pub(crate) fn summary_json(map: &MgrMap) -> Value {
    json!({
        "available": map.available,
        "num_standbys": map.standbys.len(),
        "modules": map.modules,
        "services": map.services,
    })
}
