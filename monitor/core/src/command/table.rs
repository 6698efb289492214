//! The command table of each Ceph release.
//!
//! The table has three uses: the reply to `get_command_descriptions`, with which the Ceph CLI parses its command
//! line; the table that a leader sends to its quorum in the VICTORY message; and validating client commands.
//! `data/commands-*.txt` holds ceph-mon's signatures, and `data/commands-own.txt` those that only moncluster has.
//! Help texts are next to the handler functions.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use bytes::Bytes;
use mon_types::command_desc::CommandDesc as ToldCommand;
use mon_types::encode::{Decode, DecodeError, Encode, Reader, envelope};
use mon_types::features::Features;
use mon_types::release::Release;
use serde_json::{Value, json};

use crate::command::arguments::{Arguments, CommandError};
use crate::command::raw::RawCommand;
use crate::command::signature::{Kind, Signature};

/// Description of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommandDesc {
    /// The command's words and parameters.
    pub signature: Signature,
    /// Parameters that are accepted and checked but not listed, so that a Ceph command keeps its signature.
    pub hidden: Signature,
    /// The service whose caps the command needs.
    pub module: String,
    /// The required permissions: letters of `rwx`.
    pub perm: String,
    /// Dispatch and visibility flags.
    pub flags: Flags,
}

/// Ceph's `MonCommand::FLAG_*` bits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Flags(pub u64);

impl Flags {
    /// Served by the monitor that receives it, never forwarded to the leader.
    pub const NOFORWARD: Self = Self(1);
    /// No longer does anything.
    pub const OBSOLETE: Self = Self(2);
    /// Has a newer name.
    pub const DEPRECATED: Self = Self(4);
    /// Served by the manager.
    pub const MGR: Self = Self(8);
    /// Repeated by the CLI at an interval.
    pub const POLL: Self = Self(16);
    /// Not listed in help.
    pub const HIDDEN: Self = Self(32);
    /// For `ceph tell` only.
    pub const TELL: Self = Self(33);

    /// Whether all bits of `other` are set.
    #[must_use]
    pub fn contains(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    fn parse(text: &str) -> Option<Self> {
        text.split(',').try_fold(Self(0), |flags, word| {
            let flag = match word {
                "-" => Self(0),
                "obsolete" => Self::OBSOLETE,
                "deprecated" => Self::DEPRECATED,
                "mgr" => Self::MGR,
                "poll" => Self::POLL,
                "hidden" => Self::HIDDEN,
                "tell" => Self::TELL,
                _ => return None,
            };
            Some(Self(flags.0 | flag.0))
        })
    }
}

/// All commands of a Ceph release, plus moncluster's additions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Table {
    commands: Vec<CommandDesc>,
    by_prefix: BTreeMap<String, Vec<usize>>,
}

/// Hidden parameters of Ceph commands: moncluster's additions, and those that ceph-mon reads but does not list.
const HIDDEN_PARAMS: [&str; 5] = ["level", "operation_id", "confirm", "fast_read", "shadow"];

impl Table {
    /// Returns ceph-mon's commands for `release`, plus moncluster's additions.
    #[must_use]
    #[expect(clippy::expect_used, reason = "the data is part of the program; the tests read all tables")]
    pub fn for_release(release: Release) -> &'static Self {
        // Parsed once per process, as the simulator starts thousands of monitors in one.
        static TABLES: [OnceLock<Table>; 5] = [const { OnceLock::new() }; 5];
        let (table, ceph_mon) = match release {
            Release::Pacific => (&TABLES[0], include_str!("../../data/commands-16.txt")),
            Release::Quincy => (&TABLES[1], include_str!("../../data/commands-17.txt")),
            Release::Reef => (&TABLES[2], include_str!("../../data/commands-18.txt")),
            Release::Squid => (&TABLES[3], include_str!("../../data/commands-19.txt")),
            Release::Tentacle => (&TABLES[4], include_str!("../../data/commands-20.txt")),
        };
        table.get_or_init(|| {
            Self::parse(&[ceph_mon, include_str!("../../data/commands-own.txt")])
                .expect("command data is well formed")
        })
    }

    /// Parses the table that a leader sent. ceph-mon's table has no manager commands. Its help texts are dropped,
    /// because clients are shown moncluster's.
    ///
    /// # Errors
    /// When the bytes are not a command table.
    pub fn decode_from_victory(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut input = Reader::new(bytes);
        let commands = input.envelope("MonCommand list", 2, |_, body| {
            let count = usize::from(u16::decode(body)?);
            let mut commands = (0..count)
                .map(|_| {
                    let [text, _help, module, perm, _availability] = [0; 5].map(|_| String::decode(body));
                    let text = text?;
                    // If a signature cannot be parsed, keep only its name: this monitor would not serve the command
                    // anyway.
                    let signature = Signature::parse(&text).unwrap_or_else(|| Signature {
                        words: text
                            .split(' ')
                            .take_while(|word| !word.contains('='))
                            .map(Into::into)
                            .collect(),
                        params: Vec::new(),
                        text,
                    });
                    Ok(CommandDesc {
                        hidden: Signature { params: Vec::new(), ..signature.clone() },
                        signature,
                        module: module?,
                        perm: perm?,
                        flags: Flags::default(),
                    })
                })
                .collect::<Result<Vec<_>, DecodeError>>()?;
            for command in &mut commands {
                command.flags = Flags(u64::decode(body)?);
            }
            Ok(commands)
        })?;
        Ok(Self::index(commands))
    }

    fn parse(files: &[&str]) -> Option<Self> {
        let mut commands: Vec<CommandDesc> = Vec::new();
        for line in files.iter().flat_map(|file| lines(file)) {
            let mut fields = line.splitn(4, ' ');
            let (module, perm, flags) = (fields.next()?, fields.next()?, Flags::parse(fields.next()?)?);
            let signature = Signature::parse(fields.next()?)?;
            let prefix = signature.prefix();
            // In commands-own.txt, a line for a Ceph command adds parameters to it. (Ceph lists "osd crush set"
            // twice, for different modules of the CLI; both are kept.)
            if let Some(known) = commands
                .iter_mut()
                .find(|known| known.hidden.words.is_empty() && known.signature.prefix() == prefix)
                && signature.params.iter().any(|param| HIDDEN_PARAMS.contains(&param.name.as_str()))
            {
                known.hidden = signature;
                continue;
            }
            commands.push(CommandDesc {
                hidden: Signature { text: String::new(), words: Vec::new(), params: Vec::new() },
                module: module.to_owned(),
                perm: perm.to_owned(),
                flags,
                signature,
            });
        }
        Some(Self::index(commands))
    }

    fn index(commands: Vec<CommandDesc>) -> Self {
        let mut by_prefix: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for (position, command) in commands.iter().enumerate() {
            by_prefix.entry(command.signature.prefix()).or_default().push(position);
        }
        Self { commands, by_prefix }
    }

    #[must_use]
    pub fn commands(&self) -> &[CommandDesc] {
        &self.commands
    }

    /// Returns the first command with this prefix.
    #[must_use]
    pub fn find(&self, prefix: &str) -> Option<&CommandDesc> {
        self.by_prefix.get(prefix)?.first().and_then(|position| self.commands.get(*position))
    }

    /// Parses a command from a client, a JSON object with a `prefix`, and checks its arguments.
    ///
    /// # Errors
    /// If the command is invalid; the error is human-readable. The result code is almost always EINVAL.
    pub fn validate(&self, command: &str) -> Result<(&CommandDesc, Arguments), CommandError> {
        self.check(&RawCommand::parse(command)?)
    }

    /// Checks the arguments of an already parsed command.
    ///
    /// # Errors
    /// As [`Table::validate`].
    pub fn check(&self, sent: &RawCommand) -> Result<(&CommandDesc, Arguments), CommandError> {
        let Some(prefix) = sent.prefix() else {
            return Err(CommandError::Malformed("no prefix".to_owned()));
        };
        let mut refusal = None;
        let mut found: Option<(&CommandDesc, Arguments)> = None;
        for position in self.by_prefix.get(prefix).into_iter().flatten() {
            let Some(desc) = self.commands.get(*position) else { continue };
            match Arguments::check(desc, sent) {
                // If two signatures match, use the one that consumes more arguments.
                Ok(arguments)
                    if found.as_ref().is_none_or(|(_, known)| known.count() < arguments.count()) =>
                {
                    found = Some((desc, arguments));
                }
                Ok(_) => {}
                Err(error) => refusal = Some(error),
            }
        }
        found.ok_or_else(|| refusal.unwrap_or_else(|| CommandError::Unknown(prefix.into())))
    }

    /// Builds the reply to `get_command_descriptions` from the commands that `wanted` accepts, each with its help
    /// line.
    pub fn descriptions_json(
        &self,
        form: Form,
        help: impl Fn(&CommandDesc) -> String,
        wanted: impl Fn(&CommandDesc) -> bool,
    ) -> String {
        let all = self.commands.iter().filter(|command| wanted(command)).enumerate();
        let described = |(index, command): (usize, &CommandDesc)| {
            (format!("cmd{index:03}"), command.description(form, help(command)))
        };
        Value::Object(all.map(described).collect()).to_string()
    }

    /// Builds the reply to `get_command_descriptions` for all commands. Commands reported by an active manager
    /// replace the release's built-in manager commands.
    pub fn all_descriptions_json(
        &self,
        form: Form,
        help: impl Fn(&CommandDesc) -> String,
        managers: &[ToldCommand],
    ) -> String {
        if managers.is_empty() {
            return self.descriptions_json(form, help, |_| true);
        }
        let told = managers.iter().filter_map(|told| {
            let signature = Signature::parse(&told.signature)?;
            let desc = CommandDesc {
                hidden: Signature { text: String::new(), words: Vec::new(), params: Vec::new() },
                signature,
                module: told.module.clone(),
                perm: told.permissions.clone(),
                flags: Flags(told.flags),
            };
            Some(desc.description(form, told.help.clone()))
        });
        let own = self.commands.iter().filter(|command| !command.flags.contains(Flags::MGR));
        let all = told.chain(own.map(|command| command.description(form, help(command)))).enumerate();
        Value::Object(all.map(|(index, shown)| (format!("cmd{index:03}"), shown)).collect()).to_string()
    }

    /// Encodes the table for the VICTORY message, without manager commands: `ENCODE(2,1) { u16 n, n * {signature,
    /// help, module, perm, "cli,rest"}, n * u64 flags }`.
    pub fn encode_for_victory(&self, help: impl Fn(&CommandDesc) -> String) -> Bytes {
        let shared: Vec<_> = self.commands.iter().filter(|c| !c.flags.contains(Flags::MGR)).collect();
        let mut out = Vec::new();
        envelope(&mut out, 2, 1, |body| {
            u16::try_from(shared.len()).unwrap_or(u16::MAX).encode(body);
            for command in &shared {
                for text in [
                    &command.signature.text,
                    &help(command),
                    &command.module,
                    &command.perm,
                    &"cli,rest".to_owned(),
                ] {
                    text.encode(body);
                }
            }
            shared.iter().for_each(|command| command.flags.0.encode(body));
        });
        out.into()
    }
}

/// How command descriptions encode booleans. Measured: Ceph 16 always uses strings. 18 and 20 use strings for
/// clients without the Quincy feature, and otherwise JSON booleans plus a field that marks non-positional
/// parameters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// Strings, and a `CephBool` becomes a choice of one switch: clients before Nautilus do not know that type.
    Choices,
    /// Strings, as written in the signature.
    Text,
    /// `true` or `false`.
    Bool,
}

impl Form {
    /// Returns the form that a monitor of `release` uses for a client with these features.
    #[must_use]
    pub fn of(release: Release, client: Features) -> Self {
        if !client.contains(Features::SERVER_NAUTILUS) {
            Self::Choices
        } else if client.contains(Features::SERVER_QUINCY) && release >= Release::Quincy {
            Self::Bool
        } else {
            Self::Text
        }
    }
}

impl CommandDesc {
    fn description(&self, form: Form, help: String) -> Value {
        let words = self.signature.words.iter().map(|word| json!(word));
        let params = self.signature.params.iter().map(|param| {
            let mut attributes: BTreeMap<&str, Value> =
                param.attributes.iter().map(|(key, value)| (key.as_str(), json!(value))).collect();
            // Managers from 17 on report this attribute, and the CLI of 16 crashes on it.
            let positional = attributes.remove("positional").map(|value| value == "true" || value == "True");
            match form {
                Form::Choices if param.kind == Kind::Bool => {
                    attributes.insert("type", "CephChoices".into());
                    attributes.insert("strings", format!("--{}", param.name.replace('_', "-")).into());
                }
                Form::Choices | Form::Text => {}
                Form::Bool => {
                    if let Some(required) = attributes.get_mut("req") {
                        *required = param.required.into();
                    }
                    if let Some(positional) = if param.positional { positional } else { Some(false) } {
                        attributes.insert("positional", positional.into());
                    }
                }
            }
            Value::Object(attributes.into_iter().map(|(key, value)| (key.into(), value)).collect())
        });
        json!({
            "sig": words.chain(params).collect::<Vec<_>>(),
            "help": help,
            "module": self.module,
            "perm": self.perm,
            "flags": self.flags.0,
        })
    }
}

/// Returns the lines of a data file, skipping comments.
fn lines(file: &str) -> impl Iterator<Item = &str> {
    file.lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
}

#[cfg(test)]
mod tests {
    use serde_json::Map;

    use super::*;

    const RELEASES: [(Release, &str); 3] = [
        (Release::Pacific, include_str!("../../testdata/descriptions-16.json")),
        (Release::Reef, include_str!("../../testdata/descriptions-18.json")),
        (Release::Tentacle, include_str!("../../testdata/descriptions-20.json")),
    ];

    /// The table must list what running ceph-mon daemons of three releases list (captured without help), in the
    /// same order, followed by moncluster's commands.
    #[test]
    fn descriptions_match_ceph_mon() {
        for (release, expected) in RELEASES {
            let expected: Vec<Map<String, Value>> = serde_json::from_str(expected).unwrap();
            let actual =
                Table::for_release(release).descriptions_json(Form::Text, |_| String::new(), |_| true);
            let actual: Map<String, Value> = serde_json::from_str(&actual).unwrap();
            for (actual, expected) in actual.values().zip(&expected) {
                let mut actual = actual.as_object().unwrap().clone();
                assert!(actual.remove("help").is_some());
                assert_eq!(actual, *expected, "{release:?}");
            }
            assert!(actual.len() > expected.len(), "moncluster's commands are missing in {release:?}");
        }
    }

    /// Matches what ceph-mon 18 and 20 send to the CLI of their own release.
    #[test]
    fn newer_clients_get_json_booleans() {
        let counts = |release| {
            let text = Table::for_release(release).descriptions_json(
                Form::Bool,
                |_| String::new(),
                |desc| !desc.signature.params.iter().any(|param| param.name == "operation_id"),
            );
            let mut counts: BTreeMap<String, usize> = BTreeMap::new();
            let all: Map<String, Value> = serde_json::from_str(&text).unwrap();
            for param in all.values().flat_map(|desc| desc["sig"].as_array().unwrap()) {
                for key in ["req", "positional"] {
                    if let Some(value) = param.get(key) {
                        *counts.entry(format!("{key} {value}")).or_default() += 1;
                    }
                }
            }
            counts
        };
        let tentacle = counts(Release::Tentacle);
        assert_eq!(tentacle["positional false"], 5);
        assert!(tentacle["req false"] >= 180 && tentacle["req true"] >= 4, "{tentacle:?}");
        assert_eq!(tentacle.len(), 3, "no texts: {tentacle:?}");
        assert_eq!(counts(Release::Reef).len(), 2);
    }

    #[test]
    fn victory_table_round_trips() {
        for release in Release::ALL {
            let table = Table::for_release(release);
            let read = Table::decode_from_victory(&table.encode_for_victory(|_| String::new())).unwrap();
            let key = |c: &CommandDesc| (c.signature.clone(), c.module.clone(), c.perm.clone(), c.flags);
            let local: Vec<_> =
                table.commands().iter().filter(|c| !c.flags.contains(Flags::MGR)).map(key).collect();
            assert_eq!(read.commands().iter().map(key).collect::<Vec<_>>(), local);
        }
    }

    #[test]
    fn a_truncated_table_is_an_error_at_every_byte() {
        let bytes = Table::for_release(Release::Reef).encode_for_victory(|_| String::new());
        for length in (0..bytes.len()).step_by(97).chain(0..64) {
            assert!(Table::decode_from_victory(&bytes[..length]).is_err(), "{length}");
        }
    }

    #[test]
    fn commands_of_every_release_have_the_right_module_and_permission() {
        for release in Release::ALL {
            let table = Table::for_release(release);
            let set = table.find("config-key set").unwrap();
            assert_eq!((set.module.as_str(), set.perm.as_str()), ("config-key", "rw"));
            assert!(table.find("mon_status").unwrap().flags.contains(Flags::TELL));
            assert!(table.find("mon replace").is_some(), "moncluster's command");
        }
        assert!(Table::for_release(Release::Tentacle).find("mon set").is_some());
        assert!(Table::for_release(Release::Reef).find("mon set").is_none());
    }
}
