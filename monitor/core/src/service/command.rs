//! Command dispatch: each command has a table entry next to the function that runs it.
//!
//! The signatures are data (`data/commands-*.txt`), and entries are matched to them by name. A command without an
//! entry is rejected.

use super::request::{Call, Failure, Prepared};
use super::{Read, Round, View, find};
use crate::command::socket;
use crate::command::table::{CommandDesc, Flags};
use crate::effect::CommandReply;
use crate::job::Job;
use crate::quorum::ConsensusCommand;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Command {
    pub(crate) name: &'static str,
    /// One line for `ceph --help`.
    pub(crate) help: &'static str,
    pub(crate) run: Run,
    /// For a read that is usually short: when it is not, and the function that then replaces `run`.
    pub(crate) long: Option<(IsLong, RunLong)>,
    /// Arguments that may be secret. Neither the audit log nor `ops` shows them.
    pub(crate) secret: &'static [&'static str],
    pub(crate) xml: Xml,
    /// Frequent commands get one line in the audit log instead of two, as in Ceph.
    pub(crate) is_frequent: bool,
    /// Whether the output contains secrets. Such commands are written to the audit log even though they change
    /// nothing.
    pub(crate) reveals_secrets: bool,
    /// Whether peons forward this read, because only the leader has the data.
    pub(crate) needs_leader: bool,
}

type IsLong = fn(&Read<'_>, &Call) -> bool;
type RunLong = fn(&Read<'_>, &Call) -> Result<Job, Failure>;

/// Name of the root element when the output is XML.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Xml {
    /// The name from `xml_names`, or else the command's name.
    Name,
    /// A fixed name.
    Root(&'static str),
    /// The value of the named argument, or the second string if the argument is absent.
    Argument(&'static str, &'static str),
    /// No XML: the output is returned unchanged, even if it is JSON.
    Plain,
}

/// Where a command runs, and its handler.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Run {
    /// On any member, from committed state.
    Read(fn(&Read<'_>, &Call) -> Result<CommandReply, Failure>),
    /// A read whose reply is built by a job, because it grows with the cluster.
    LongRead(RunLong),
    /// A read of any number of store keys. If they are too many for one turn, it is repeated in a job.
    Scan(fn(&View<'_>, &Call) -> Result<CommandReply, Failure>),
    /// On any member, even without a quorum: the reply is constant for the lifetime of the process.
    Constant(fn(&Read<'_>, &Call) -> Result<CommandReply, Failure>),
    /// On the leader.
    Write(fn(&mut Round<'_>, &Call) -> Result<Prepared, Failure>),
    /// On the leader, in the consensus layer. The reply is sent first, because this monitor may lose leadership.
    Consensus(fn() -> ConsensusCommand, &'static str),
}

impl Command {
    const fn new(name: &'static str, help: &'static str, run: Run) -> Self {
        Self {
            name,
            help,
            run,
            long: None,
            secret: &[],
            xml: Xml::Name,
            is_frequent: false,
            reveals_secrets: false,
            needs_leader: false,
        }
    }

    pub(crate) const fn secret(mut self, arguments: &'static [&'static str]) -> Self {
        self.secret = arguments;
        self
    }

    pub(crate) const fn xml(mut self, xml: Xml) -> Self {
        self.xml = xml;
        self
    }

    pub(crate) const fn frequent(mut self) -> Self {
        self.is_frequent = true;
        self
    }

    pub(crate) const fn reveals_secrets(mut self) -> Self {
        self.reveals_secrets = true;
        self
    }

    pub(crate) const fn long_if(mut self, is_long: IsLong, run: RunLong) -> Self {
        self.long = Some((is_long, run));
        self
    }

    pub(crate) const fn on_leader(mut self) -> Self {
        self.needs_leader = true;
        self
    }

    /// Whether the command is read-only, so that any member may run it.
    pub(crate) fn is_read_only(&self) -> bool {
        match self.run {
            Run::Read(_) | Run::LongRead(_) | Run::Scan(_) | Run::Constant(_) => true,
            Run::Write(_) | Run::Consensus(..) => false,
        }
    }
}

/// Defines a command that only reads committed state.
pub(crate) const fn read(
    name: &'static str,
    help: &'static str,
    run: fn(&Read<'_>, &Call) -> Result<CommandReply, Failure>,
) -> Command {
    Command::new(name, help, Run::Read(run))
}

/// Defines a read that may take too long to run on the core.
pub(crate) const fn long_read(name: &'static str, help: &'static str, run: RunLong) -> Command {
    Command::new(name, help, Run::LongRead(run))
}

/// Defines a read of any number of store keys.
pub(crate) const fn scan(
    name: &'static str,
    help: &'static str,
    run: fn(&View<'_>, &Call) -> Result<CommandReply, Failure>,
) -> Command {
    Command::new(name, help, Run::Scan(run))
}

/// Defines a command that needs no quorum.
pub(crate) const fn constant(
    name: &'static str,
    help: &'static str,
    run: fn(&Read<'_>, &Call) -> Result<CommandReply, Failure>,
) -> Command {
    Command::new(name, help, Run::Constant(run))
}

/// Defines a command that may change state.
pub(crate) const fn write(
    name: &'static str,
    help: &'static str,
    run: fn(&mut Round<'_>, &Call) -> Result<Prepared, Failure>,
) -> Command {
    Command::new(name, help, Run::Write(run))
}

/// Defines a command for the consensus layer, with its reply text.
pub(crate) const fn consensus_command(
    name: &'static str,
    help: &'static str,
    order: fn() -> ConsensusCommand,
    answer: &'static str,
) -> Command {
    Command::new(name, help, Run::Consensus(order, answer))
}

/// Returns the help line of a command, including commands that this monitor does not serve.
pub(crate) fn help(desc: &CommandDesc) -> String {
    let name = desc.signature.prefix();
    let told = || socket::find(&name).filter(|_| desc.flags.contains(Flags::TELL)).map(|told| told.help);
    match find(&name).map(|command| command.help).or_else(told) {
        Some(help) => help.to_owned(),
        None if desc.flags.contains(Flags::MGR) => format!("{name}: served by ceph-mgr"),
        None => format!("{name}: not served by this monitor yet"),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use mon_types::release::Release;
    use serde_json::Value;

    use super::*;
    use crate::command::table::Table;
    use crate::command::xml;
    use crate::service::commands;
    use crate::service::request::Requester;

    fn call(release: Release, command: &str) -> Call {
        let (desc, arguments) = Table::for_release(release).validate(command).unwrap();
        let command = find(&desc.signature.prefix()).unwrap();
        Call { command, arguments, input: Default::default(), requester: Requester::own().into() }
    }

    #[test]
    fn every_row_is_a_command_of_some_release() {
        let mut names = BTreeSet::new();
        for Command { name, help, .. } in commands() {
            let known = |release| Table::for_release(release).find(name).is_some();
            assert!([Release::Pacific, Release::Reef, Release::Tentacle].into_iter().any(known), "{name}");
            assert!(names.insert(name), "{name} is defined twice");
            assert!(!help.is_empty() && !help.ends_with('.'), "{name}");
        }
    }

    /// Replies of ceph-mon in both formats. Each line has the command, its JSON and its XML.
    const PAIRS: [(Release, &str); 2] = [
        (Release::Reef, include_str!("../../testdata/xml-18.jsonl")),
        (Release::Tentacle, include_str!("../../testdata/xml-20.jsonl")),
    ];

    #[test]
    fn ceph_mon_json_converts_to_its_xml() {
        for (release, pairs) in PAIRS {
            for pair in pairs.lines() {
                let (command, json, xml): (Value, String, String) = serde_json::from_str(pair).unwrap();
                let call = call(release, &command.to_string());
                let made = xml::reply(&call.arguments, call.xml_root(), CommandReply::output(json));
                assert_eq!(String::from_utf8(made.output.to_vec()).unwrap().trim_end(), xml, "{command}");
            }
        }
    }

    /// Compares the names of all elements and the final newline with what ceph-mon 20.2.4 printed.
    #[test]
    fn osd_and_fs_output_has_the_names_and_the_end_of_ceph_mon() {
        let tags = |xml: &str| -> BTreeSet<String> {
            xml.split('<').filter_map(|part| Some(part.split_once('>')?.0.to_owned())).collect()
        };
        for line in include_str!("../../testdata/formats-20.jsonl").lines() {
            let (mut command, json, xml): (Value, String, String) = serde_json::from_str(line).unwrap();
            let formatted = |command: &Value| {
                let reply = CommandReply::output(format!("{}\n", json.trim_end()));
                let output = call(Release::Tentacle, &command.to_string()).formatted(reply).output;
                String::from_utf8(output.to_vec()).unwrap()
            };
            let made = formatted(&command);
            assert_eq!(tags(&made).symmetric_difference(&tags(&xml)).next(), None, "{command}");
            assert_eq!(made.ends_with('\n'), xml.ends_with('\n'), "{command}");
            command["format"] = "json".into();
            assert_eq!(formatted(&command), json, "{command}");
        }
    }

    #[test]
    fn unstructured_output_is_not_converted() {
        let same = |prefix: &str, output: &'static str| {
            let command = format!(r#"{{"prefix":"{prefix}","key":"k","entity":"client.a","format":"xml"}}"#);
            let call = call(Release::Reef, &command);
            let reply = xml::reply(&call.arguments, call.xml_root(), CommandReply::output(output));
            assert_eq!(reply.output, output);
        };
        same("config-key get", r#"{"a":1}"#);
        same("auth get", "[client.a]\n\tkey = x\n");
        same("mon dump", "7");
    }
}
