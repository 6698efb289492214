//! Parses the arguments of a command, and checks them against its signature.

use std::collections::BTreeMap;

use mon_types::kv::Key;
use serde_json::Value;

use crate::command::raw::{RawArgument, RawCommand};
use crate::command::signature::{Kind, Param, Signature};
use crate::command::strictness::{is_required, is_strict, is_unset, parse_switch};
use crate::command::table::CommandDesc;
use crate::command::xml::Layout;

/// A command's checked arguments.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Arguments {
    /// In the order of the signature.
    values: Vec<(Key, Argument)>,
    format: Format,
    xml: Option<Layout>,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Argument {
    /// An integer.
    Int(i64),
    Float(f64),
    Bool(bool),
    Text(Key),
    List(Vec<Self>),
}

/// Output format. XML is converted from JSON.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Format {
    /// Human-readable text.
    #[default]
    Plain,
    /// JSON on one line.
    Json,
    /// JSON with indentation.
    JsonPretty,
}

/// Why a command cannot be parsed. The result code is EINVAL for almost all.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    #[error("command is not a JSON object with a prefix: {0}")]
    Malformed(String),
    #[error("command not known: '{0}'; see 'ceph --help'")]
    Unknown(String),
    #[error("'{command}' needs the argument '{name}'")]
    Missing {
        command: String,
        /// Name of the missing argument.
        name: String,
    },
    #[error("'{command}': '{name}' must be {wanted}")]
    Type {
        command: String,
        /// Name of the argument.
        name: String,
        /// The expected type.
        wanted: &'static str,
    },
    #[error("'{command}': '{name}' cannot be '{value}', it must be {wanted}")]
    Value {
        command: String,
        /// Name of the argument.
        name: String,
        value: String,
        /// The allowed values.
        wanted: String,
    },
}

impl Arguments {
    /// Checks a command's JSON against its description. Unknown keys are ignored: clients send some that are not for
    /// the monitor (`target`, `width`).
    ///
    /// # Errors
    /// The first argument that does not match.
    pub fn check(desc: &CommandDesc, sent: &RawCommand) -> Result<Self, CommandError> {
        let command = &desc.signature;
        let mut values = Vec::with_capacity(sent.iter().count().saturating_sub(1).min(command.params.len()));
        for param in desc.signature.params.iter().chain(&desc.hidden.params) {
            let strict = is_strict(desc, param);
            let read = match sent.get(&param.name).filter(|given| !is_unset(desc, param, given)) {
                None if is_required(desc, param) => {
                    return Err(CommandError::Missing {
                        command: command.prefix(),
                        name: param.name.clone(),
                    });
                }
                None => continue,
                Some(given) if param.repeated => parse_list(command, param, &given.to_json(), strict)?,
                Some(RawArgument::Text(text))
                    if param.kind == Kind::Text && param.allows_characters(text) =>
                {
                    Argument::Text(text.clone())
                }
                Some(given) => parse_value(command, param, &given.to_json(), strict)?,
            };
            values.push((param.name.as_str().into(), read));
        }
        // A command may have a parameter `format` with another meaning. ceph-mon also reads it as the output
        // format.
        let format = sent.get("format").and_then(RawArgument::as_str).unwrap_or_default();
        Ok(Self { values, format: Format::parse(format), xml: Layout::of(format) })
    }

    /// The output format.
    #[must_use]
    pub fn format(&self) -> Format {
        self.format
    }

    /// The XML format, if the client wants XML.
    #[must_use]
    pub fn xml(&self) -> Option<Layout> {
        self.xml
    }

    #[must_use]
    pub fn has(&self, name: &str) -> bool {
        self.find(name).is_some()
    }

    fn find(&self, name: &str) -> Option<&Argument> {
        self.values.iter().rev().find_map(|(known, value)| (known == name).then_some(value))
    }

    /// Returns a string argument.
    #[must_use]
    pub fn text(&self, name: &str) -> Option<&str> {
        match self.find(name)? {
            Argument::Text(text) => Some(text),
            Argument::Int(_) | Argument::Float(_) | Argument::Bool(_) | Argument::List(_) => None,
        }
    }

    /// Returns a list of strings; empty if the argument is absent.
    #[must_use]
    pub fn texts(&self, name: &str) -> Vec<&str> {
        let Some(Argument::List(all)) = self.find(name) else { return Vec::new() };
        all.iter()
            .filter_map(|one| match one {
                Argument::Text(text) => Some(text.as_str()),
                Argument::Int(_) | Argument::Float(_) | Argument::Bool(_) | Argument::List(_) => None,
            })
            .collect()
    }

    /// Returns an integer argument.
    #[must_use]
    pub fn int(&self, name: &str) -> Option<i64> {
        match self.find(name)? {
            Argument::Int(number) => Some(*number),
            Argument::Text(_) | Argument::Float(_) | Argument::Bool(_) | Argument::List(_) => None,
        }
    }

    /// Returns a list of integers; empty if the argument is absent.
    #[must_use]
    pub fn ints(&self, name: &str) -> Vec<i64> {
        let Some(Argument::List(all)) = self.find(name) else { return Vec::new() };
        all.iter()
            .filter_map(|one| match one {
                Argument::Int(number) => Some(*number),
                Argument::Text(_) | Argument::Float(_) | Argument::Bool(_) | Argument::List(_) => None,
            })
            .collect()
    }

    /// Returns a list of floats; empty if the argument is absent.
    #[must_use]
    pub fn floats(&self, name: &str) -> Vec<f64> {
        let Some(Argument::List(all)) = self.find(name) else { return Vec::new() };
        all.iter()
            .filter_map(|one| match one {
                Argument::Float(number) => Some(*number),
                Argument::Text(_) | Argument::Int(_) | Argument::Bool(_) | Argument::List(_) => None,
            })
            .collect()
    }

    /// Returns the number of arguments, excluding those common to all commands.
    pub(super) fn count(&self) -> usize {
        self.values.len()
    }

    /// Returns a float argument.
    #[must_use]
    pub fn float(&self, name: &str) -> Option<f64> {
        match self.find(name)? {
            Argument::Float(number) => Some(*number),
            Argument::Text(_) | Argument::Int(_) | Argument::Bool(_) | Argument::List(_) => None,
        }
    }

    /// Returns all arguments except `without` as a JSON object sorted by name. The same request always produces the
    /// same text, however the client spelled it. The output format is not included.
    #[must_use]
    pub fn canonical(&self, without: &[&str]) -> String {
        let kept = self.values.iter().filter(|(name, _)| !without.contains(&name.as_str()));
        let sorted: BTreeMap<_, _> = kept.map(|(name, value)| (name.to_string(), value.to_json())).collect();
        Value::Object(sorted.into_iter().collect()).to_string()
    }

    /// Whether a switch is on. Older signatures have a choice with one value instead (`--force`).
    #[must_use]
    pub fn switch(&self, name: &str) -> bool {
        match self.find(name) {
            Some(Argument::Bool(on)) => *on,
            Some(Argument::Text(text)) => text.starts_with("--"),
            Some(Argument::Int(_) | Argument::Float(_) | Argument::List(_)) | None => false,
        }
    }
}

impl Argument {
    fn to_json(&self) -> Value {
        match self {
            Self::Int(number) => (*number).into(),
            Self::Float(number) => (*number).into(),
            Self::Bool(on) => (*on).into(),
            Self::Text(text) => text.as_str().into(),
            Self::List(all) => all.iter().map(Self::to_json).collect(),
        }
    }
}

impl Format {
    /// Parses a format name. An unknown format means plain text, as in Ceph. So does `yaml`, which the `ceph` CLI
    /// offers only for orchestrator commands.
    fn parse(name: &str) -> Self {
        match name {
            "json" | "xml" | "xml-pretty" => Self::Json,
            "json-pretty" => Self::JsonPretty,
            _ => Self::Plain,
        }
    }
}

fn parse_list(
    command: &Signature,
    param: &Param,
    value: &Value,
    strict: bool,
) -> Result<Argument, CommandError> {
    match value {
        Value::Array(all) => {
            if strict && all.is_empty() && param.required {
                return Err(CommandError::Missing { command: command.prefix(), name: param.name.clone() });
            }
            all.iter()
                .map(|value| parse_value(command, param, value, strict))
                .collect::<Result<_, _>>()
                .map(Argument::List)
        }
        single => Ok(Argument::List(vec![parse_value(command, param, single, strict)?])),
    }
}

/// Parses one value. Old clients send numbers and switches as text.
fn parse_value(
    command: &Signature,
    param: &Param,
    value: &Value,
    strict: bool,
) -> Result<Argument, CommandError> {
    let wrong = |wanted| CommandError::Type { command: command.prefix(), name: param.name.clone(), wanted };
    let outside = |value: &dyn ToString, wanted: String| CommandError::Value {
        command: command.prefix(),
        name: param.name.clone(),
        value: value.to_string(),
        wanted,
    };
    let in_range = |number: f64| match param.range {
        Some(range) if strict && !range.contains(number) => Err(outside(
            &number,
            range.high.map_or_else(
                || format!("at least {}", range.low),
                |high| format!("from {} to {high}", range.low),
            ),
        )),
        Some(_) | None => Ok(()),
    };
    match param.kind {
        Kind::Int => {
            let number = match value {
                Value::Number(number) => number.as_i64(),
                Value::String(text) => text.parse().ok(),
                Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => None,
            };
            let number = number.ok_or_else(|| wrong("a whole number"))?;
            in_range(number as f64)?;
            Ok(Argument::Int(number))
        }
        // `osd.3` and `3` are the same; -1 means no OSD.
        Kind::Osd => {
            let number = match value {
                Value::Number(number) => number.as_i64(),
                Value::String(text) => text.strip_prefix("osd.").unwrap_or(text).parse().ok(),
                Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => None,
            };
            number.map(Argument::Int).ok_or_else(|| wrong("an OSD ID"))
        }
        Kind::Float => {
            let number = match value {
                Value::Number(number) => number.as_f64(),
                Value::String(text) => text.parse().ok(),
                Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => None,
            };
            let number = number.filter(|number| number.is_finite()).ok_or_else(|| wrong("a number"))?;
            in_range(number)?;
            Ok(Argument::Float(number))
        }
        Kind::Bool => parse_switch(param, value).map(Argument::Bool).ok_or_else(|| wrong("true or false")),
        Kind::Choices => match value {
            Value::String(text) if !strict || param.choices.contains(text) => Ok(Argument::Text(text.into())),
            Value::String(text) => Err(outside(text, format!("one of {}", param.choices.join(", ")))),
            // Newer clients send a boolean for the switches of old signatures.
            Value::Bool(on) if param.choices.iter().all(|choice| choice.starts_with("--")) => {
                Ok(Argument::Bool(*on))
            }
            _ => Err(wrong("text")),
        },
        Kind::Text => match value {
            Value::String(text) if !strict || param.allows_characters(text) => {
                Ok(Argument::Text(text.into()))
            }
            Value::String(text) => {
                Err(outside(text, format!("made of {}", param.goodchars.as_deref().unwrap_or_default())))
            }
            _ => Err(wrong("text")),
        },
    }
}

#[cfg(test)]
mod tests {
    use mon_types::release::Release;

    use crate::command::arguments::{CommandError, Format};
    use crate::command::table::Table;
    use crate::command::xml::Layout;

    fn error_text(command: &str) -> String {
        Table::for_release(Release::Reef).validate(command).unwrap_err().to_string()
    }

    #[test]
    fn arguments_come_out_with_their_types() {
        let table = Table::for_release(Release::Reef);
        let command =
            r#"{"prefix":"mon set-weight","name":"a","weight":7,"format":"json","target":["mon",""]}"#;
        let (desc, arguments) = table.validate(command).unwrap();
        assert_eq!(desc.module, "mon");
        assert_eq!((arguments.text("name"), arguments.int("weight")), (Some("a"), Some(7)));
        assert_eq!(arguments.format(), Format::Json);
        let (_, arguments) =
            table.validate(r#"{"prefix":"log","logtext":["one","two"],"format":"json-pretty"}"#).unwrap();
        assert_eq!(arguments.texts("logtext"), ["one", "two"]);
        let (_, arguments) = table.validate(r#"{"prefix":"mon feature ls","with_value":true}"#).unwrap();
        assert!(arguments.switch("with_value"));
        let (_, arguments) = Table::for_release(Release::Pacific)
            .validate(r#"{"prefix":"mon feature ls","with_value":"--with-value"}"#)
            .map(|(d, a)| (d.clone(), a))
            .unwrap();
        assert!(arguments.switch("with_value"));
    }

    #[test]
    fn xml_uses_json_and_unknown_formats_are_plain() {
        let asked = |format: &str| {
            let command = format!(r#"{{"prefix":"status","format":"{format}"}}"#);
            let (_, arguments) = Table::for_release(Release::Reef).validate(&command).unwrap();
            (arguments.format(), arguments.xml())
        };
        assert_eq!(asked("xml"), (Format::Json, Some(Layout::Line)));
        assert_eq!(asked("xml-pretty"), (Format::Json, Some(Layout::Indented)));
        assert_eq!(asked("json-pretty"), (Format::JsonPretty, None));
        assert_eq!(asked("yaml"), (Format::Plain, None));
        assert_eq!(asked("nonsense"), (Format::Plain, None));
    }

    #[test]
    fn invalid_commands_are_rejected_with_a_reason() {
        let cases = [
            ("{", "command is not a JSON object with a prefix: "),
            ("[]", "command is not a JSON object with a prefix: not an object"),
            ("{}", "command is not a JSON object with a prefix: no prefix"),
            (r#"{"prefix":"mon dance"}"#, "command not known: 'mon dance'"),
            (r#"{"prefix":"config-key get"}"#, "'config-key get' needs the argument 'key'"),
            (r#"{"prefix":"config-key get","key":5}"#, "'config-key get': 'key' must be text"),
            (
                r#"{"prefix":"fs authorize","filesystem":"a","entity":"client.a","caps":[]}"#,
                "needs the argument 'caps'",
            ),
            (r#"{"prefix":"mon set-weight","name":"a","weight":70000}"#, "it must be from 0 to 65535"),
            (r#"{"prefix":"mon set-weight","name":"a","weight":"x"}"#, "'weight' must be a whole number"),
            (r#"{"prefix":"config reset","num":-1}"#, "it must be at least 0"),
        ];
        for (command, text) in cases {
            let said = error_text(command);
            assert!(said.contains(text), "{command}: {said}");
        }
    }

    #[test]
    fn ceph_commands_accept_hidden_extra_arguments() {
        let table = Table::for_release(Release::Tentacle);
        let command = r#"{"prefix":"mon rm","name":"c","expected_epoch":4,"operation_id":"x1"}"#;
        let (desc, arguments) = table.validate(command).unwrap();
        assert_eq!((arguments.int("expected_epoch"), arguments.text("operation_id")), (Some(4), Some("x1")));
        assert!(!desc.signature.text.contains("operation_id"));
        let bad = table.validate(r#"{"prefix":"mon rm","name":"c","expected_epoch":"soon"}"#).unwrap_err();
        assert!(matches!(bad, CommandError::Type { .. }), "{bad}");
    }

    #[test]
    fn every_release_accepts_the_old_name_of_show_shadow() {
        for release in Release::ALL {
            let command = r#"{"prefix":"osd crush tree","shadow":"--show-shadow"}"#;
            let (_, arguments) = Table::for_release(release).validate(command).unwrap();
            assert!(arguments.switch("shadow"), "{release:?}");
        }
    }

    proptest::proptest! {
        #[test]
        fn any_text_gives_a_command_or_an_error(text in ".{0,64}", key in "[a-z]{1,6}") {
            let table = Table::for_release(Release::Pacific);
            let _ = table.validate(&text);
            let _ = table.validate(&serde_json::json!({"prefix": "mon add", key: text}).to_string());
        }
    }
}
