//! Where a command may deviate from its signature.
//!
//! Only the `ceph` CLI enforces signatures. ceph-mon's handlers read the arguments they want, with defaults, so
//! programs that call `rados_mon_command` send forms that no signature allows. Sensible ones are accepted.

use serde_json::Value;

use super::raw::RawArgument;
use super::signature::Param;
use super::table::CommandDesc;

/// Modules whose arguments are checked by type only. Their handlers validate the values, as in ceph-mon, and return
/// the error codes that programs expect. ceph-mgr also sets values that no signature lists (`pg_num_actual`).
const TYPE_CHECK_ONLY_MODULES: [&str; 3] = ["osd", "mds", "fs"];

/// Other parameters that are checked by type only, with their commands.
const TYPE_CHECK_ONLY: &[(&str, &str)] = &[
    // cephadm's agents have no caps.
    ("auth caps", "caps"),
    ("log", "logtext"),
    ("log last", "num"),
    // cephadm passes on the `crush_locations` of a service spec, whatever their characters.
    ("mon set_location", "args"),
];

/// Required parameters that may be absent, with their commands.
const MAY_BE_ABSENT: &[(&str, &str)] = &[
    // cephadm's migration of registry credentials sends `key` instead, and stops unless that succeeds. ceph-mon then
    // removes nothing.
    ("config rm", "name"),
    ("log", "logtext"),
    // The failure domain is then the OSD.
    ("osd crush rule create-replicated", "type"),
    ("osd crush rule create-simple", "type"),
];

/// Whether a value must be within its parameter's range, choices and characters, and a required list not empty.
pub(super) fn is_strict(desc: &CommandDesc, param: &Param) -> bool {
    // A query stores nothing, so its handler may interpret any word.
    let is_query_word = is_query(desc) && param.range.is_none();
    !(is_query_word
        || TYPE_CHECK_ONLY_MODULES.contains(&desc.module.as_str())
        || is_listed(TYPE_CHECK_ONLY, desc, param))
}

/// Whether a command is rejected without this parameter.
pub(super) fn is_required(desc: &CommandDesc, param: &Param) -> bool {
    // JSON encoders may omit an empty list, and a command for no OSDs does nothing.
    let is_osd_list = desc.module == "osd" && param.name == "ids";
    param.required && !is_osd_list && !is_listed(MAY_BE_ABSENT, desc, param)
}

/// Whether a value counts as absent: null, or an empty string for the OSD of `osd metadata`.
pub(super) fn is_unset(desc: &CommandDesc, param: &Param, given: &RawArgument) -> bool {
    given.is_null() || (given.as_str() == Some("") && is_listed(&[("osd metadata", "id")], desc, param))
}

/// Parses a switch. ceph-mon reads most switches only when it needs them, and until then accepts any value.
pub(super) fn parse_switch(param: &Param, value: &Value) -> Option<bool> {
    let is_confirmation = param.name.starts_with("yes_i_");
    match value {
        Value::Bool(on) => Some(*on),
        // ceph-mon never reads a number as true, so none confirms a command.
        Value::Number(number) => (number.as_u64() == Some(0) || is_confirmation).then_some(false),
        Value::String(text) if text == "true" => Some(true),
        Value::String(text) if text == "false" || text.is_empty() => Some(false),
        // Clients before Nautilus send the flag. A weaker confirmation does not count for a stronger one.
        Value::String(text) => {
            text.strip_prefix("--").map(|flag| !is_confirmation || flag == param.name.replace('_', "-"))
        }
        Value::Array(all) => all.is_empty().then_some(false),
        Value::Null | Value::Object(_) => None,
    }
}

fn is_query(desc: &CommandDesc) -> bool {
    !desc.perm.contains('w')
}

fn is_listed(list: &[(&str, &str)], desc: &CommandDesc, param: &Param) -> bool {
    list.iter().any(|(prefix, name)| param.name == *name && desc.signature.prefix() == *prefix)
}
