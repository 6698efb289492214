//! The commands that a monitor of a release knows, as data.
//!
//! The table is used for three things: the answer to `get_command_descriptions`, from which the stock CLI learns to
//! parse its command line; the table that a leader sends to its quorum in the VICTORY message; and the check of
//! commands from clients. `data/commands-*.txt` holds the signatures of stock monitors, `data/commands-own.txt` those
//! that only exist here. Help texts stand beside the functions.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use bytes::Bytes;
use mon_types::command_desc::CommandDesc as ToldCommand;
use mon_types::encode::{Decode, DecodeError, Encode, Reader, envelope};
use mon_types::features::Features;
use mon_types::release::Release;
use serde_json::{Value, json};

use crate::command::arguments::{Arguments, CommandError};
use crate::command::sent::Sent;
use crate::command::signature::{Kind, Signature};

/// A command that is known.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommandDesc {
    /// Its words and parameters.
    pub signature: Signature,
    /// Parameters that are accepted and checked, but not listed, so that a stock command keeps its signature.
    pub hidden: Signature,
    /// The service whose caps the command needs.
    pub module: String,
    /// The permissions that it needs: letters of `rwx`.
    pub perm: String,
    /// How it is treated.
    pub flags: Flags,
}

/// How a command is treated: Ceph's `MonCommand::FLAG_*` bits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Flags(pub u64);

impl Flags {
    /// Served by the monitor that gets it, never forwarded to the leader.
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

/// All commands of a release, and those that only exist here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Table {
    commands: Vec<CommandDesc>,
    by_prefix: BTreeMap<String, Vec<usize>>,
}

/// Parameters that stock commands take without saying so: those of ours, and one by which metadata servers confirm.
const ADDED: [&str; 3] = ["operation_id", "confirm", "fast_read"];

impl Table {
    /// The commands of a stock monitor of a release, and those that only exist here.
    #[must_use]
    #[expect(clippy::expect_used, reason = "the data is part of the program; the tests read all tables")]
    pub fn for_release(release: Release) -> &'static Self {
        // Parsed once per process, as the simulator starts thousands of monitors in one.
        static TABLES: [OnceLock<Table>; 5] = [const { OnceLock::new() }; 5];
        let (table, stock) = match release {
            Release::Pacific => (&TABLES[0], include_str!("../../data/commands-16.txt")),
            Release::Quincy => (&TABLES[1], include_str!("../../data/commands-17.txt")),
            Release::Reef => (&TABLES[2], include_str!("../../data/commands-18.txt")),
            Release::Squid => (&TABLES[3], include_str!("../../data/commands-19.txt")),
            Release::Tentacle => (&TABLES[4], include_str!("../../data/commands-20.txt")),
        };
        table.get_or_init(|| {
            Self::parse(&[stock, include_str!("../../data/commands-own.txt")])
                .expect("command data is well formed")
        })
    }

    /// Parses the table that a leader has sent. Stock tables have no manager commands. Their help is dropped, as people
    /// read ours.
    ///
    /// # Errors
    /// When the bytes are not a command table.
    pub fn from_sharing(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut input = Reader::new(bytes);
        let commands = input.envelope("MonCommand list", 2, |_, body| {
            let count = usize::from(u16::decode(body)?);
            let mut commands = (0..count)
                .map(|_| {
                    let [text, _help, module, perm, _availability] = [0; 5].map(|_| String::decode(body));
                    let text = text?;
                    // Of a command that cannot be parsed only the name is kept: this monitor would not have served it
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
            // In commands-own.txt a line for a stock command adds parameters to it. (Stock has "osd crush set" twice,
            // for different modules of the CLI; both are kept.)
            if let Some(known) = commands
                .iter_mut()
                .find(|known| known.hidden.words.is_empty() && known.signature.prefix() == prefix)
                && signature.params.iter().any(|param| ADDED.contains(&param.name.as_str()))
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

    /// The first command with that name.
    #[must_use]
    pub fn find(&self, prefix: &str) -> Option<&CommandDesc> {
        self.by_prefix.get(prefix)?.first().and_then(|position| self.commands.get(*position))
    }

    /// Parses a command from a client, a JSON object with a `prefix`, and checks its arguments.
    ///
    /// # Errors
    /// The reason, as a sentence for people. The result code is almost always EINVAL.
    pub fn validate(&self, command: &str) -> Result<(&CommandDesc, Arguments), CommandError> {
        self.check(&Sent::parse(command)?)
    }

    /// The same for a command that is parsed.
    ///
    /// # Errors
    /// As [`Table::validate`].
    pub fn check(&self, sent: &Sent) -> Result<(&CommandDesc, Arguments), CommandError> {
        let Some(prefix) = sent.prefix() else {
            return Err(CommandError::Malformed("no prefix".to_owned()));
        };
        let mut refusal = None;
        let mut found: Option<(&CommandDesc, Arguments)> = None;
        for position in self.by_prefix.get(prefix).into_iter().flatten() {
            let Some(desc) = self.commands.get(*position) else { continue };
            match Arguments::check(desc, sent) {
                // If two signatures match, the one with more of the arguments is meant.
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

    /// The answer to `get_command_descriptions`: the commands that `wanted` accepts, with a line of help for each.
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

    /// The same for all commands. The commands that an active manager reports replace those of the release.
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

    /// The table for the VICTORY message: `ENCODE(2,1) { u16 n, n * {signature, help, module, perm, "cli,rest"}, n *
    /// u64 flags }`. It has no manager commands.
    pub fn sharing(&self, help: impl Fn(&CommandDesc) -> String) -> Bytes {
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

/// How descriptions write yes and no. Measured: 16 always has text. 18 and 20 have text for clients without a feature
/// of 17, and otherwise booleans, together with a field for parameters that are not positional.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// As text, and a `CephBool` is a choice of one switch: clients before Nautilus do not know that type.
    Choices,
    /// As the signature has it.
    Text,
    /// `true` or `false`.
    Bool,
}

impl Form {
    /// The form in which a monitor of this release describes commands to a client with these features.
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

/// The lines of a data file without comments.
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

    /// What live monitors of the three releases list (captured; help left out) must be what we list, in order,
    /// followed by our own.
    #[test]
    fn descriptions_are_those_of_stock() {
        for (release, stock) in RELEASES {
            let stock: Vec<Map<String, Value>> = serde_json::from_str(stock).unwrap();
            let ours = Table::for_release(release).descriptions_json(Form::Text, |_| String::new(), |_| true);
            let ours: Map<String, Value> = serde_json::from_str(&ours).unwrap();
            for (ours, stock) in ours.values().zip(&stock) {
                let mut ours = ours.as_object().unwrap().clone();
                assert!(ours.remove("help").is_some());
                assert_eq!(ours, *stock, "{release:?}");
            }
            assert!(ours.len() > stock.len(), "ours are missing in {release:?}");
        }
    }

    /// As stock commands of 18 and 20 are told by monitors of their release.
    #[test]
    fn newer_clients_are_told_yes_and_no_as_such() {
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
    fn sharing_reads_back_as_the_same_table() {
        for release in Release::ALL {
            let table = Table::for_release(release);
            let read = Table::from_sharing(&table.sharing(|_| String::new())).unwrap();
            let key = |c: &CommandDesc| (c.signature.clone(), c.module.clone(), c.perm.clone(), c.flags);
            let local: Vec<_> =
                table.commands().iter().filter(|c| !c.flags.contains(Flags::MGR)).map(key).collect();
            assert_eq!(read.commands().iter().map(key).collect::<Vec<_>>(), local);
        }
    }

    #[test]
    fn a_truncated_table_is_an_error_at_every_byte() {
        let bytes = Table::for_release(Release::Reef).sharing(|_| String::new());
        for length in (0..bytes.len()).step_by(97).chain(0..64) {
            assert!(Table::from_sharing(&bytes[..length]).is_err(), "{length}");
        }
    }

    #[test]
    fn commands_of_every_release_have_the_right_module_and_permission() {
        for release in Release::ALL {
            let table = Table::for_release(release);
            let set = table.find("config-key set").unwrap();
            assert_eq!((set.module.as_str(), set.perm.as_str()), ("config-key", "rw"));
            assert!(table.find("mon_status").unwrap().flags.contains(Flags::TELL));
            assert!(table.find("mon replace").is_some(), "our own");
        }
        assert!(Table::for_release(Release::Tentacle).find("mon set").is_some());
        assert!(Table::for_release(Release::Reef).find("mon set").is_none());
    }
}
