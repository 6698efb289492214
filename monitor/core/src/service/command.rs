//! Commands: each has a row beside the function that runs it.
//!
//! The signatures are data (`data/commands-*.txt`), and rows are matched to them by name. A name without a row is
//! refused.

use super::request::{Call, Failure, Prepared};
use super::{Read, Round, find};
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
    /// Arguments that may be secret. Neither the audit log nor `ops` shows them.
    pub(crate) secret: &'static [&'static str],
    pub(crate) xml: Xml,
    /// Frequent commands get one line in the audit log instead of two, as in Ceph.
    pub(crate) is_frequent: bool,
    /// The output has secrets, so the audit log has a line even though nothing changes.
    pub(crate) reveals: bool,
    /// A read that peons forward, because only the leader knows the answer.
    pub(crate) needs_leader: bool,
}

/// Name of the root element when the output is XML.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Xml {
    /// The one in `xml_names`, or else the command's name.
    Name,
    /// Something else.
    Root(&'static str),
    /// The value of the first argument, or the second text without it.
    Argument(&'static str, &'static str),
    /// None: the output is returned unchanged, even if it is JSON.
    Plain,
}

/// Where a command runs, and the function for it.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Run {
    /// On any member, from committed state.
    Read(fn(&Read<'_>, &Call) -> Result<CommandReply, Failure>),
    /// A read whose answer is made by a job, as it grows with the cluster.
    Long(fn(&Read<'_>, &Call) -> Result<Job, Failure>),
    /// On any member and without a quorum, as the answer never changes while the process lives.
    Fixed(fn(&Read<'_>, &Call) -> Result<CommandReply, Failure>),
    /// On the leader.
    Write(fn(&mut Round<'_>, &Call) -> Result<Prepared, Failure>),
    /// On the leader, by the consensus. The answer is sent first, as this monitor may not lead afterwards.
    Consensus(fn() -> ConsensusCommand, &'static str),
}

impl Command {
    const fn new(name: &'static str, help: &'static str, run: Run) -> Self {
        Self {
            name,
            help,
            run,
            secret: &[],
            xml: Xml::Name,
            is_frequent: false,
            reveals: false,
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

    pub(crate) const fn revealing(mut self) -> Self {
        self.reveals = true;
        self
    }

    pub(crate) const fn on_leader(mut self) -> Self {
        self.needs_leader = true;
        self
    }

    /// Whether every member may run it.
    pub(crate) fn only_reads(&self) -> bool {
        match self.run {
            Run::Read(_) | Run::Long(_) | Run::Fixed(_) => true,
            Run::Write(_) | Run::Consensus(..) => false,
        }
    }
}

/// A command that only reads committed state.
pub(crate) const fn read(
    name: &'static str,
    help: &'static str,
    run: fn(&Read<'_>, &Call) -> Result<CommandReply, Failure>,
) -> Command {
    Command::new(name, help, Run::Read(run))
}

/// A read that may take too long for the core's turn.
pub(crate) const fn long(
    name: &'static str,
    help: &'static str,
    run: fn(&Read<'_>, &Call) -> Result<Job, Failure>,
) -> Command {
    Command::new(name, help, Run::Long(run))
}

/// A command that needs no quorum.
pub(crate) const fn fixed(
    name: &'static str,
    help: &'static str,
    run: fn(&Read<'_>, &Call) -> Result<CommandReply, Failure>,
) -> Command {
    Command::new(name, help, Run::Fixed(run))
}

/// A command that may change something.
pub(crate) const fn write(
    name: &'static str,
    help: &'static str,
    run: fn(&mut Round<'_>, &Call) -> Result<Prepared, Failure>,
) -> Command {
    Command::new(name, help, Run::Write(run))
}

/// A command for the consensus, with the text that answers it.
pub(crate) const fn order(
    name: &'static str,
    help: &'static str,
    order: fn() -> ConsensusCommand,
    answer: &'static str,
) -> Command {
    Command::new(name, help, Run::Consensus(order, answer))
}

/// The line of help for a command, also for those that are not served.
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
            assert!(names.insert(name), "{name} stands twice");
            assert!(!help.is_empty() && !help.ends_with('.'), "{name}");
        }
    }

    /// What stock monitors answered in both formats. A line has the command, its JSON and its XML.
    const PAIRS: [(Release, &str); 2] = [
        (Release::Reef, include_str!("../../testdata/xml-18.jsonl")),
        (Release::Tentacle, include_str!("../../testdata/xml-20.jsonl")),
    ];

    #[test]
    fn json_of_stock_becomes_its_xml() {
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
    fn what_is_no_structure_stays_as_it_is() {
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
