//! The input of `osd new -i`: the OSD's cephx key, its dm-crypt key and its device class.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::command::lenient;
use crate::command::limits::{NAME_BYTES_MAX, check_length};
use crate::service::request::{Errno, Failure};

const KNOWN_FIELDS: [&str; 4] = ["cephx_secret", "cephx_lockbox_secret", "dmcrypt_key", "crush_device_class"];

/// Maximum size of the input, in bytes.
const INPUT_BYTES_MAX: usize = 64 << 10;

/// No `Debug`: these are secrets.
pub(super) struct Secrets {
    pub(super) key: Option<String>,
    /// The lockbox's cephx key, and the dm-crypt key that it may read.
    pub(super) lockbox: Option<(String, String)>,
    pub(super) device_class: Option<String>,
    /// The names of unknown fields.
    pub(super) ignored: Vec<String>,
}

impl Secrets {
    /// Parses the input. Invalid input is rejected, whereas ceph-mon creates the OSD without any key. Errors never
    /// quote a value.
    pub(super) fn read(input: &[u8]) -> Result<Self, Failure> {
        check_length("input", input.len(), INPUT_BYTES_MAX)?;
        let mut fields = parse_fields(input)?;
        let [key, lockbox, dmcrypt, device_class] = KNOWN_FIELDS.map(|name| fields.remove(name));
        check_length("crush_device_class", device_class.as_ref().map_or(0, String::len), NAME_BYTES_MAX)?;
        if key.is_none() && (lockbox.is_some() || dmcrypt.is_some()) {
            return Err(invalid("requires a cephx secret."));
        }
        if lockbox.is_some() != dmcrypt.is_some() {
            return Err(invalid("requires both a cephx lockbox secret and a dm-crypt key."));
        }
        Ok(Self {
            key,
            lockbox: lockbox.zip(dmcrypt),
            device_class: device_class.filter(|class| !class.is_empty()),
            ignored: fields.into_keys().collect(),
        })
    }
}

fn invalid(text: impl Into<String>) -> Failure {
    Failure::refused(Errno::EINVAL, text)
}

/// Parses a JSON object of strings, or `name=value` words.
fn parse_fields(input: &[u8]) -> Result<BTreeMap<String, String>, Failure> {
    let json = match lenient::parse(input) {
        Ok(json) => json,
        Err(error) => {
            let (line, column) = (error.line(), error.column());
            let text = format!("the input is not valid JSON: error at line {line}, column {column}");
            return parse_key_values(input).ok_or_else(|| invalid(text));
        }
    };
    let kind = match json {
        Value::Object(members) => {
            let given = members.into_iter().filter(|(_, value)| !value.is_null());
            let texts = given.map(|(name, value)| match value {
                Value::String(text) => Ok((name, text)),
                _ => Err(invalid(format!("the value of '{name}' must be a string"))),
            });
            return texts.collect();
        }
        Value::Array(_) => 1,
        Value::String(_) => 2,
        Value::Bool(_) => 3,
        Value::Number(_) => 4,
        Value::Null => 6,
    };
    // Ceph's reply starts with the input. That is only repeated where it is too short to hold a key.
    let shown = if input.len() < 24 { String::from_utf8_lossy(input) } else { "the input".into() };
    Err(invalid(format!("{} must be a JSON object but is of type {kind} instead", shown.trim())))
}

fn parse_key_values(input: &[u8]) -> Option<BTreeMap<String, String>> {
    let field = |word: &str| {
        let (name, value) = word.split_once('=').filter(|(name, _)| KNOWN_FIELDS.contains(name))?;
        Some((name.to_owned(), value.to_owned()))
    };
    std::str::from_utf8(input).ok()?.split_whitespace().map(field).collect()
}
