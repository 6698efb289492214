//! Output formats selected by `--format`.

use std::io::{self, Write};

use bytes::Bytes;
use serde::Serialize;
use serde_json::Value;
use serde_json::ser::{Formatter, PrettyFormatter, Serializer};

use super::arguments::{Arguments, Format};
use super::xml::Layout;

/// Serializes `value` as JSON in every format. The plain format is indented.
pub(crate) fn json(format: Format, value: &Value) -> Bytes {
    serialized(format, value)
}

/// Serializes data that `Value` cannot hold, such as an object with duplicate keys.
pub(crate) fn serialized(format: Format, value: &impl Serialize) -> Bytes {
    match format {
        // This always serializes: all keys are text.
        Format::Json => format!("{}\n", serde_json::to_string(value).unwrap_or_default()).into(),
        Format::JsonPretty | Format::Plain => pretty(value).into(),
    }
}

/// Returns JSON if the client requested it, otherwise plain text.
pub(crate) fn text_or_json(
    format: Format,
    text: impl FnOnce() -> String,
    value: impl FnOnce() -> Value,
) -> Bytes {
    match format {
        Format::Plain => text().into(),
        Format::Json | Format::JsonPretty => json(format, &value()),
    }
}

/// Removes the newline after compact JSON or XML for the commands where ceph-mon prints none. Some clients compare bytes.
pub(crate) fn trim_compact(command: &str, arguments: &Arguments, output: Bytes) -> Bytes {
    let is_compact = arguments.format() == Format::Json && arguments.xml() != Some(Layout::Indented);
    let is_structure = matches!(output[..], [.., b'}' | b']' | b'>', b'\n']);
    match is_compact && is_structure && !ends_with_newline(command, arguments) {
        true => output.slice(..output.len() - 1),
        false => output,
    }
}

/// Whether ceph-mon ends a command's compact output with a newline.
fn ends_with_newline(command: &str, arguments: &Arguments) -> bool {
    const FAMILIES: [&str; 5] = ["auth ", "config ", "mgr ", "osd crush class ", "osd crush weight-set "];
    const COMMANDS: [&str; 28] = [
        "features",
        "fs authorize",
        "fsid",
        "log last",
        "osd blacklist ls",
        "osd blocklist ls",
        "osd count-metadata",
        "osd crush get-device-class",
        "osd crush ls",
        "osd crush rule list",
        "osd crush rule ls",
        "osd crush rule ls-by-class",
        "osd crush tree",
        "osd find",
        "osd getmaxosd",
        "osd map",
        "osd metadata",
        "osd numa-status",
        "osd pool application get",
        "osd pool get",
        "osd pool ls",
        "osd stat",
        "osd utilization",
        "osd versions",
        "pg map",
        "report",
        "time-sync-status",
        "versions",
    ];
    match command {
        // These print text in every format.
        "config get" => arguments.has("key"),
        "config assimilate-conf" | "config generate-minimal-conf" => true,
        _ => !COMMANDS.contains(&command) && !FAMILIES.iter().any(|family| command.starts_with(family)),
    }
}

/// Converts a float to JSON. Ceph writes whole numbers without a fraction.
pub(crate) fn number(number: f64) -> Value {
    match number.fract() == 0.0 && number.abs() < EXACT_BELOW {
        true => (number as i64).into(),
        false => number.into(),
    }
}

/// Rounds to six significant digits for display.
pub(crate) fn six_digits(number: f64) -> f64 {
    format!("{number:.5e}").parse().unwrap_or(number)
}

/// `f64` represents integers exactly below this value.
const EXACT_BELOW: f64 = (1u64 << 53) as f64;

/// Serializes with an indent of four spaces and a trailing newline, as Ceph does.
pub(crate) fn pretty(value: &impl Serialize) -> String {
    let mut out = Vec::new();
    let mut serializer = Serializer::with_formatter(&mut out, PrettyFormatter::with_indent(b"    "));
    // This always serializes: all keys are text.
    let _ = value.serialize(&mut serializer);
    out.push(b'\n');
    String::from_utf8(out).unwrap_or_default()
}

/// Serializes on one line with a space after commas and colons, like the commands that Ceph's Python CLI sends.
pub(crate) fn spaced(value: &impl Serialize) -> String {
    let mut out = Vec::with_capacity(128);
    // JSON values always serialize, and the result is UTF-8.
    let _ = value.serialize(&mut Serializer::with_formatter(&mut out, Spaced));
    String::from_utf8(out).unwrap_or_default()
}

struct Spaced;

impl Formatter for Spaced {
    fn begin_array_value<W: Write + ?Sized>(&mut self, out: &mut W, first: bool) -> io::Result<()> {
        if first { Ok(()) } else { out.write_all(b", ") }
    }

    fn begin_object_key<W: Write + ?Sized>(&mut self, out: &mut W, first: bool) -> io::Result<()> {
        if first { Ok(()) } else { out.write_all(b", ") }
    }

    fn begin_object_value<W: Write + ?Sized>(&mut self, out: &mut W) -> io::Result<()> {
        out.write_all(b": ")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn plain_format_indents_json() {
        let value = json!({"a": [], "b": [1]});
        assert_eq!(json(Format::Json, &value), "{\"a\":[],\"b\":[1]}\n");
        let indented = "{\n    \"a\": [],\n    \"b\": [\n        1\n    ]\n}\n";
        assert_eq!(json(Format::Plain, &value), indented);
        assert_eq!(text_or_json(Format::Plain, || "x".into(), || value.clone()), "x");
    }
}
