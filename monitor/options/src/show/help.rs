//! `config help`: the full description of an option.

use std::fmt::Write as _;

use serde_json::{Map, Value};

use crate::spec::{OptionSpec, OptionType};

/// Formats the description as plain text.
#[must_use]
pub fn help_text(option: &OptionSpec<'_>) -> String {
    let mut out = String::new();
    // Writing to a string cannot fail.
    let _ = write_help(option, &mut out);
    out
}

fn write_help(option: &OptionSpec<'_>, out: &mut String) -> std::fmt::Result {
    writeln!(out, "{} - {}", option.name, option.desc)?;
    writeln!(out, "  ({}, {})", option.kind.name(), option.level.name())?;
    match option.daemon_default {
        Some(daemon) => {
            writeln!(out, "  Default (non-daemon): {}", option.format_value(option.default))?;
            writeln!(out, "  Default (daemon): {}", option.format_value(daemon))?;
        }
        None => writeln!(out, "  Default: {}", option.format_value(option.default))?,
    }
    if !option.allowed.is_empty() {
        writeln!(out, "  Possible values:  {}", option.allowed.join(" "))?;
    }
    if let Some(min) = option.min {
        writeln!(out, "  Minimum: {}", option.format_value(min))?;
        writeln!(out, "  Maximum: {}", option.max.map(|max| option.format_value(max)).unwrap_or_default())?;
    }
    writeln!(out, "  Can update at runtime: {}", option.can_update_at_runtime())?;
    for (title, words) in
        [("Services", &option.services), ("Tags", &option.tags), ("See also", &option.see_also)]
    {
        if !words.is_empty() {
            writeln!(out, "  {title}: [{}]", words.join(","))?;
        }
    }
    if !option.long_desc.is_empty() {
        writeln!(out, "\n{}", option.long_desc)?;
    }
    Ok(())
}

/// Builds the description as JSON. ceph-mon prints floats with 17 digits: see
/// [`general`](crate::value::float::general).
#[must_use]
pub fn help_json(option: &OptionSpec<'_>) -> Value {
    let list = |words: &[&str]| words.iter().copied().collect::<Value>();
    let or_blank = |raw: Option<&str>| raw.map_or_else(|| "".into(), |raw| option.json(raw));
    let mut help = Map::new();
    let mut put = |key: &str, value: Value| drop(help.insert(key.into(), value));
    put("name", option.name.into());
    put("type", option.kind.name().into());
    put("level", option.level.name().into());
    put("desc", option.desc.into());
    put("long_desc", option.long_desc.into());
    put("default", option.json(option.default));
    put("daemon_default", or_blank(option.daemon_default));
    put("tags", list(&option.tags));
    put("services", list(&option.services));
    put("see_also", list(&option.see_also));
    if option.kind == OptionType::Str {
        put("enum_values", list(&option.allowed));
    }
    put("min", or_blank(option.min));
    put("max", or_blank(option.max));
    put("can_update_at_runtime", option.can_update_at_runtime().into());
    put("flags", option.flags.names().collect());
    Value::Object(help)
}
