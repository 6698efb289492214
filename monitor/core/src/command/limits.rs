//! Limits for commands, and for the names that they store. Maps carry these names to every daemon and client, and
//! ceph-mon has no limits for them.

use super::arguments::Arguments;

/// Maximum length of a name, in bytes.
pub(crate) const NAME_BYTES_MAX: usize = 4096;
/// Maximum size of a command's JSON in bytes, without a config-key value. The largest other arguments are an
/// option's value and an entity's caps, with 1 MiB.
const COMMAND_BYTES_MAX: usize = 8 << 20;
/// Maximum number of values in a command. The longest lists name every OSD.
const COMMAND_VALUES_MAX: usize = 50_000;
/// JSON needs at most this many bytes for one byte of UTF-8: `\u0001`.
const JSON_BYTES_PER_BYTE_MAX: usize = 6;
/// Maximum size of an error message in bytes, and of a rejected command that its reply repeats.
pub(crate) const ERROR_BYTES_MAX: usize = 64 << 10;
/// The bytes that are kept at each end of a longer error message.
const ERROR_END_BYTES: usize = 512;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("'{what}' has {length} bytes; the limit is {max}")]
pub(crate) struct TooLong {
    what: &'static str,
    length: usize,
    max: usize,
}

pub(crate) fn check_length(what: &'static str, length: usize, max: usize) -> Result<(), TooLong> {
    if length > max { Err(TooLong { what, length, max }) } else { Ok(()) }
}

/// Returns the size of a command's JSON in bytes.
pub(crate) fn command_bytes(parts: &[String]) -> usize {
    parts.iter().map(String::len).sum()
}

/// Rejects a command that is too large to be parsed: the core serves nothing else meanwhile.
pub(crate) fn check_command_size(parts: &[String], kv_value_bytes_max: usize) -> Result<(), String> {
    let max = kv_value_bytes_max.saturating_mul(JSON_BYTES_PER_BYTE_MAX).saturating_add(COMMAND_BYTES_MAX);
    let bytes = command_bytes(parts);
    check_length("command", bytes, max).map_err(|error| error.to_string())?;
    if bytes > COMMAND_VALUES_MAX && count_values(parts) > COMMAND_VALUES_MAX {
        return Err(format!("the command has over {COMMAND_VALUES_MAX} values: split it"));
    }
    Ok(())
}

/// Counts the values in JSON without parsing it.
fn count_values(parts: &[String]) -> usize {
    let (mut count, mut is_quoted, mut is_escaped) = (0, false, false);
    for byte in parts.iter().flat_map(|part| part.bytes()) {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => is_quoted = !is_quoted,
            b',' | b'[' | b'{' if !is_quoted => count += 1,
            _ => {}
        }
    }
    count
}

/// Omits the middle of an error message that quotes a huge argument. The reason is before or after the argument.
pub(crate) fn shorten_error(text: String) -> String {
    if text.len() <= ERROR_BYTES_MAX {
        return text;
    }
    let (from, to) =
        (text.floor_char_boundary(ERROR_END_BYTES), text.floor_char_boundary(text.len() - ERROR_END_BYTES));
    format!("{}... ({} bytes omitted) ...{}", &text[..from], to - from, &text[to..])
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("'{0}' is not valid UTF-8, which would crash the manager")]
pub(crate) struct NotUtf8(&'static str);

/// Whether a name's bytes are UTF-8. A manager crashes when it passes a map with any other string to a module
/// (`PyFormatter::dump_pyobject`).
pub(crate) fn is_utf8(name: &str) -> bool {
    std::str::from_utf8(&mon_types::text::to_bytes(name)).is_ok()
}

pub(crate) fn check_utf8(what: &'static str, text: &str) -> Result<(), NotUtf8> {
    if is_utf8(text) { Ok(()) } else { Err(NotUtf8(what)) }
}

/// Rejects a command that would add a string that is not UTF-8 to a map. Arguments that may also select an existing
/// object are checked by their services.
pub(crate) fn check_map_strings(command: &str, arguments: &Arguments) -> Result<(), NotUtf8> {
    let added: &[&'static str] = match command {
        "fs compat"
        | "fs mirror peer_add"
        | "fs rename"
        | "fs set"
        | "mgr module enable"
        | "mon add"
        | "mon learner add"
        | "mon set_location"
        | "nvme-gw create"
        | "nvme-gw set-location" => stored_names(command),
        "fs new" => &["set"],
        "osd pool application set" => &["value"],
        _ => &[],
    };
    for &what in added {
        for text in arguments.text(what).into_iter().chain(arguments.texts(what)) {
            check_utf8(what, text)?;
        }
    }
    Ok(())
}

/// Rejects a command that would store a name that is too long.
pub(crate) fn check_names(command: &str, arguments: &Arguments) -> Result<(), TooLong> {
    for &what in stored_names(command).iter().chain(&["operation_id"]) {
        for text in arguments.text(what).into_iter().chain(arguments.texts(what)) {
            check_length(what, text.len(), NAME_BYTES_MAX)?;
        }
    }
    Ok(())
}

/// Returns the arguments that a command stores. Those that only select an object have no limit, so that a longer name
/// from ceph-mon can be renamed or removed. Pools and entities are checked by their services.
fn stored_names(command: &str) -> &'static [&'static str] {
    match command {
        "config set" => &["who", "name"],
        "config-key set" | "config-key put" | "config-key cas" => &["key"],
        "fs compat" => &["feature_str"],
        "fs mirror peer_add" => &["uuid", "remote_cluster_spec", "remote_fs_name"],
        "fs new" => &["fs_name", "set"],
        "fs rename" => &["new_fs_name"],
        "fs set" => &["val"],
        "health mute" => &["code"],
        "mgr module enable" => &["module"],
        "mon add" => &["name", "location"],
        "mon learner add"
        | "osd crush rule create-erasure"
        | "osd crush rule create-replicated"
        | "osd crush rule create-simple" => &["name"],
        "mon set_location"
        | "osd crush add"
        | "osd crush create-or-move"
        | "osd crush link"
        | "osd crush move"
        | "osd crush set" => &["args"],
        "nvme-gw create" => &["id", "pool", "group"],
        "nvme-gw set-location" => &["location"],
        "osd crush add-bucket" => &["name", "args"],
        "osd crush class create" | "osd crush set-device-class" => &["class"],
        "osd crush class rename" | "osd crush rename-bucket" | "osd crush rule rename" => &["dstname"],
        "osd pool create" => &["rule"],
        "osd pool mksnap" => &["snap"],
        _ => &[],
    }
}
