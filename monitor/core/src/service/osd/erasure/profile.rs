//! The settings of an erasure-code profile, with the accessors through which plugins fill in their defaults.

use std::collections::BTreeMap;
use std::fmt;

use mon_options::value::number::integer;
use mon_osdmap::Text;
use mon_osdmap::map::ErasureCodeProfile;
use serde_json::{Map, Value};

use super::invalid;
use crate::service::request::Failure;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Profile(pub(super) BTreeMap<String, String>);

impl Profile {
    /// Parses a JSON object, or else `key=value` words.
    pub(super) fn parse(text: &str) -> Result<Self, Failure> {
        match parse_json(text) {
            Ok(Value::Object(object)) => Self::from_json(&object),
            Ok(_) => Err(invalid(format!("{text} must be a JSON object or a list of key=value"))),
            Err(_) => {
                let pairs =
                    text.split_ascii_whitespace().map(|word| word.split_once('=').unwrap_or((word, "")));
                Ok(Self(pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()))
            }
        }
    }

    pub(super) fn from_json(object: &Map<String, Value>) -> Result<Self, Failure> {
        let pairs = object.iter().map(|(key, value)| match value {
            Value::String(text) => Ok((key.clone(), text.clone())),
            other => Err(invalid(format!("the value {other} of '{key}' must be a JSON string"))),
        });
        pairs.collect::<Result<_, _>>().map(Self)
    }

    pub(super) fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(String::as_str)
    }

    pub(super) fn set(&mut self, key: &str, value: impl ToString) {
        self.0.insert(key.to_owned(), value.to_string());
    }

    /// Returns a setting, after storing the default if it is missing. An empty value stays.
    pub(super) fn or_insert(&mut self, key: &str, default: impl ToString) -> String {
        self.0.entry(key.to_owned()).or_insert_with(|| default.to_string()).clone()
    }

    /// Returns a setting, after storing the default if it is missing or empty.
    pub(super) fn text(&mut self, key: &str, default: impl ToString) -> String {
        let value = self.0.entry(key.to_owned()).or_default();
        if value.is_empty() {
            *value = default.to_string();
        }
        value.clone()
    }

    /// Like [`Self::text`], for a 32-bit integer. The result is wide enough for sums of such integers.
    pub(super) fn int(&mut self, key: &str, default: i64) -> Result<i64, Failure> {
        let text = self.text(key, default);
        integer::<i32>(&text).map(i64::from).map_err(|why| {
            invalid(format!("could not convert {key}={text} to int because {why}, set to default {default}"))
        })
    }

    /// Like [`Self::text`], for a boolean that defaults to false.
    pub(super) fn switch(&mut self, key: &str) -> bool {
        matches!(self.text(key, false).as_str(), "yes" | "true")
    }
}

impl fmt::Display for Profile {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pairs: Vec<_> = self.0.iter().map(|(key, value)| format!("{key}={value}")).collect();
        write!(out, "{{{}}}", pairs.join(","))
    }
}

impl From<&ErasureCodeProfile> for Profile {
    fn from(stored: &ErasureCodeProfile) -> Self {
        Self(stored.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect())
    }
}

impl From<&Profile> for ErasureCodeProfile {
    fn from(profile: &Profile) -> Self {
        profile.0.iter().map(|(key, value)| (Text::from(key.as_str()), Text::from(value.as_str()))).collect()
    }
}

/// Parses the first JSON value of a text. Like the OSDs' parser it accepts commas before a closing bracket, which the
/// examples in Ceph's manual have.
pub(super) fn parse_json(text: &str) -> Result<Value, serde_json::Error> {
    let mut strict = String::with_capacity(text.len());
    let (mut in_string, mut escaped) = (false, false);
    for c in text.chars() {
        if in_string {
            in_string = escaped || c != '"';
            escaped = !escaped && c == '\\';
        } else if c == ']' || c == '}' {
            let kept = strict.trim_end_matches(|c: char| c == ',' || c.is_ascii_whitespace());
            if !kept.ends_with(['[', '{']) {
                strict.truncate(kept.len());
            }
        } else {
            in_string = c == '"';
        }
        strict.push(c);
    }
    serde::Deserialize::deserialize(&mut serde_json::Deserializer::from_str(&strict))
}
