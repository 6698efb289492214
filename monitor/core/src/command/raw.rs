//! An unvalidated command: the JSON object that the client sent.

use std::borrow::Cow;
use std::fmt;

use mon_types::kv::Key;
use mon_types::text;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};

use super::arguments::CommandError;
use super::lenient;

/// Unique keys and their values, in the order sent. A command has three or four, so a list is faster than a map.
#[derive(Debug, Clone, Default)]
pub struct RawCommand(Vec<(Key, RawArgument)>);

/// An unvalidated argument value. Most are short strings, which are stored without allocation.
#[derive(Debug, Clone, Serialize)]
#[serde(untagged)]
pub(crate) enum RawArgument {
    Text(Key),
    Other(Box<Value>),
}

/// Objects with more keys are parsed into a map, which finds duplicates in less than quadratic time.
const SMALL_OBJECT_KEYS_MAX: usize = 16;

impl RawCommand {
    /// Parses a command. If a key occurs twice, the last value wins. Strings are [normalized](text::normalize), so
    /// that caps and commands see a name as the store returns it. As for ceph-mon, a string may have unescaped
    /// control characters, and an object or array may end with a comma.
    ///
    /// # Errors
    /// If the text is not a JSON object.
    pub fn parse(command: &str) -> Result<Self, CommandError> {
        if let Ok(SmallObject(listed)) = serde_json::from_str(command) {
            return Ok(Self(listed));
        }
        let repaired = |error| serde_json::from_str(&lenient::repair_command(command)).map_err(|_| error);
        match serde_json::from_str(command).or_else(repaired) {
            Ok(Value::Object(object)) => Ok(object.into()),
            Ok(_) => Err(CommandError::Malformed("not an object".to_owned())),
            Err(error) => Err(CommandError::Malformed(error.to_string())),
        }
    }

    #[must_use]
    pub(crate) fn get(&self, name: &str) -> Option<&RawArgument> {
        self.iter().find_map(|(known, value)| (known == name).then_some(value))
    }

    /// Returns the command's name.
    #[must_use]
    pub fn prefix(&self) -> Option<&str> {
        self.get("prefix")?.as_str()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &RawArgument)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value))
    }

    pub(crate) fn to_json(&self) -> Map<String, Value> {
        self.iter().map(|(name, value)| (name.into(), value.to_json().into_owned())).collect()
    }
}

impl RawArgument {
    pub(crate) fn as_str(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            Self::Other(_) => None,
        }
    }

    pub(crate) fn is_null(&self) -> bool {
        matches!(self, Self::Other(value) if value.is_null())
    }

    pub(crate) fn to_json(&self) -> Cow<'_, Value> {
        match self {
            Self::Text(text) => Cow::Owned(text.as_str().into()),
            Self::Other(value) => Cow::Borrowed(value),
        }
    }
}

impl From<Map<String, Value>> for RawCommand {
    fn from(object: Map<String, Value>) -> Self {
        let given = |value| match value {
            Value::String(text) => RawArgument::Text(text.into()),
            other => RawArgument::Other(other.into()),
        };
        Self(normalize_object(object).into_iter().map(|(name, value)| (name.into(), given(value))).collect())
    }
}

fn normalize_object(object: Map<String, Value>) -> Map<String, Value> {
    object.into_iter().map(|(name, value)| (normalize_string(name), normalize(value))).collect()
}

fn normalize(value: Value) -> Value {
    match value {
        Value::String(string) => Value::String(normalize_string(string)),
        Value::Array(items) => Value::Array(items.into_iter().map(normalize).collect()),
        Value::Object(object) => Value::Object(normalize_object(object)),
        other => other,
    }
}

fn normalize_string(string: String) -> String {
    if text::may_have_escapes(&string) { text::normalize(&string).into_owned() } else { string }
}

/// A small object with string values and unique keys, which need no normalizing.
struct SmallObject(Vec<(Key, RawArgument)>);

impl<'de> Deserialize<'de> for SmallObject {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self(Vec::with_capacity(4)))
    }
}

impl<'de> Visitor<'de> for SmallObject {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut object: A) -> Result<Self, A::Error> {
        while let Some((name, value)) = object.next_entry::<&str, Key>()? {
            if self.0.len() == SMALL_OBJECT_KEYS_MAX
                || self.0.iter().any(|(known, _)| known == name)
                || text::may_have_escapes(name)
                || text::may_have_escapes(&value)
            {
                return Err(serde::de::Error::custom("not a short object"));
            }
            self.0.push((name.into(), RawArgument::Text(value)));
        }
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_with_the_same_bytes_are_equal() {
        let parse = |json: &str| RawCommand::parse(json).unwrap().to_json();
        assert_eq!(parse(r#"{"a": "\udbff\udfc3\udbff\udfa9"}"#), parse(r#"{"a": "é"}"#));
        assert_eq!(parse("{\"a\": [\"\u{10ffc3}\u{10ffa9}\"]}"), parse(r#"{"a": ["é"]}"#));
        assert_eq!(parse(r#"{"a": "\udbff\udfe9"}"#)["a"], "\u{10ffe9}");
    }

    #[test]
    fn control_characters_in_strings_and_trailing_commas_are_accepted() {
        let parse = |json: &str| RawCommand::parse(json).map(|sent| Value::Object(sent.to_json()));
        let sent = parse("{\"a\": \"x\n\t\\\",}\\\\\",\n \"b\": [1, ],\n}").unwrap();
        assert_eq!(sent, serde_json::json!({"a": "x\n\t\",}\\", "b": [1]}));
        for text in [
            r#"{"a": 1,,}"#,
            r#"{"a": [ ,]}"#,
            r#"{"a": "\q"}"#,
            "{\"a\": \"\\\n\"}",
            r#"{"a": 1 /* b */}"#,
            "{\"a\": \"\n",
        ] {
            assert!(parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn parses_like_a_json_object() {
        let long: Vec<_> = (0..40).map(|n| format!(r#""k{}": {n}"#, n % 30)).collect();
        let long = format!("{{{}}}", long.join(","));
        for text in [
            "{}",
            r#"{"b": [1], "a": null}"#,
            r#"{"a": 1, "b": 2, "a": 3}"#,
            r#"{"a": 1, "\u0061": 2}"#,
            r#"{"b": "1", "a": "\n", "b": "3"}"#,
            r#"{"b": "1", "a": "\u00e4"}"#,
            &long,
        ] {
            let object: Map<String, Value> = serde_json::from_str(text).unwrap();
            let sent = RawCommand::parse(text).unwrap();
            assert!(sent.to_json().iter().eq(&object), "{text}");
            assert_eq!(sent.iter().count(), object.len());
            assert_eq!(sent.get("a").map(RawArgument::to_json).as_deref(), object.get("a"));
        }
        for text in ["", "[]", "7", r#"{"a": 1} x"#, r#"{"a": }"#] {
            assert!(matches!(RawCommand::parse(text), Err(CommandError::Malformed(_))), "{text}");
        }
    }
}
