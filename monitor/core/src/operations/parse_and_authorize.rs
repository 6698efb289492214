//! Parses commands, and checks the client's caps.

use std::sync::Arc;

use bytes::Bytes;
use mon_types::caps::{self, Access};
use mon_types::features::Features;
use mon_types::id::Fsid;
use mon_types::message::Message;
use mon_types::release::Release;

use super::mgr_proxy::MgrCall;
use super::operation::{Operation, Origin};
use super::{Operations, audit};
use crate::bug::{self, Bug};
use crate::command::arguments::CommandError;
use crate::command::limits;
use crate::command::parsed::Parsed;
use crate::command::raw::RawCommand;
use crate::command::table::{CommandDesc, Flags, Form};
use crate::cx::Cx;
use crate::effect::{CommandReply, Halt};
use crate::service::command::{Run, help};
use crate::service::request::{Answer, Call, Errno, Requester, rejection_to_reply};
use crate::service::{find, unsupported};

/// The result of parsing and authorizing a new operation.
pub(super) enum Disposition {
    Valid,
    /// The operation is rejected, or needs no quorum.
    Answered(Answer),
    ForManager(MgrCall),
}

impl Operations {
    /// Parses an operation's command and checks the caps for it.
    pub(super) fn parse_and_authorize(
        &self,
        cx: &Cx<'_>,
        operation: &mut Operation,
        parsed: Option<Box<Parsed>>,
    ) -> Result<Disposition, Halt> {
        let reply = |reply| Ok(Disposition::Answered(Answer::Command(reply)));
        let requester = &operation.requester;
        let Message::MonCommand(command) = &mut operation.message else { return Ok(Disposition::Valid) };
        if let Err(rejection) = self.check_command_size(&command.cmd) {
            return reply(rejection);
        }
        let parsed = parsed.map_or_else(|| Parsed::of(self.table, command), |parsed| Ok(*parsed));
        if parsed.as_ref().is_ok_and(|parsed| is_descriptions(&parsed.sent)) {
            return reply(self.descriptions(requester.encoding_features()));
        }
        let own_fsid = self.state.identity.fsid;
        if command.fsid != Fsid::default() && command.fsid != own_fsid {
            return reply(CommandReply::refused(
                Errno::EPERM,
                format!("wrong fsid: this is cluster {own_fsid}"),
            ));
        }
        // A client has no fsid before its first monmap, and a ceph-mon leader would reject that.
        command.fsid = own_fsid;
        if let Some(call) = parsed.as_ref().ok().and_then(|parsed| self.mgr_call(requester, parsed)) {
            return call.map_or_else(reply, |call| Ok(Disposition::ForManager(call)));
        }
        let is_forwarded = matches!(operation.origin, Origin::Peer { .. });
        let (call, sent) = match self.validate_command(requester, is_forwarded, parsed, command.input.clone())
        {
            Ok(call) => call,
            Err(rejection) => return reply(rejection),
        };
        if let Run::Constant(run) = call.command.run {
            let result = rejection_to_reply(run(&self.state.read(cx), &call), |rejection| rejection)?;
            return reply(call.formatted(result));
        }
        // Format the command for the audit log now, while it is parsed anyway.
        operation.redacted =
            (self.is_leader() && !call.command.is_read_only()).then(|| audit::redact_parsed(&call, &sent));
        operation.call = Some(call);
        Ok(Disposition::Valid)
    }

    /// Rejects a huge command with EFBIG, as ceph-mon does for a huge config-key value.
    pub(super) fn check_command_size(&self, parts: &[String]) -> Result<(), CommandReply> {
        limits::check_command_size(parts, self.state.settings.kv_value_bytes_max)
            .map_err(|text| CommandReply::refused(Errno::EFBIG, text))
    }

    fn validate_command(
        &self,
        requester: &Arc<Requester>,
        is_forwarded: bool,
        parsed: Result<Parsed, CommandError>,
        input: Bytes,
    ) -> Result<(Call, RawCommand), CommandReply> {
        let rejection = |error: CommandError| CommandReply::refused(errno_of(&error), error.to_string());
        let Parsed { sent, checked } = parsed.map_err(rejection)?;
        let name = sent.prefix().unwrap_or_default();
        let release = self.state.identity.release;
        // As in Ceph, missing caps are reported before invalid arguments.
        if checked.is_err()
            && self.table.find(name).is_some_and(|desc| !is_allowed(requester, release, desc, name, &sent))
        {
            return Err(denied(requester, name));
        }
        let (desc, arguments) = checked.map_err(rejection)?;
        let left_to_others = bug::is_on(Bug::CapsUncheckedOnForward)
            && desc.perm.contains('w')
            && self.state.quorum.as_ref().is_some_and(|quorum| !quorum.is_leader || is_forwarded);
        if !is_allowed(requester, release, desc, name, &sent) && !left_to_others {
            return Err(denied(requester, name));
        }
        if desc.flags.contains(Flags::OBSOLETE) {
            let text = format!("'{name}' is obsolete and does nothing any more");
            return Err(CommandReply::refused(Errno::EOPNOTSUPP, text));
        }
        let Some(command) = find(name) else {
            if desc.flags.contains(Flags::TELL) {
                let text = format!("'{name}' is a command for one daemon: run 'ceph tell mon.X {name}'");
                return Err(CommandReply::refused(Errno::EINVAL, text));
            }
            return Err(unsupported::unsupported_reply(name));
        };
        let may_reach_ceph_mon =
            self.state.quorum.as_ref().is_none_or(|it| !it.is_leader && !it.all_moncluster);
        if name == "osd rm-pg-upmap-primary-all" && arguments.text("pool").is_some() && may_reach_ceph_mon {
            let text = "a ceph-mon may lead, and before 19.2.7 and 20.2.5 it would clear all pools: use `ceph osd \
                        rm-pg-upmap-primary` for each PG";
            return Err(CommandReply::refused(Errno::EOPNOTSUPP, text));
        }
        limits::check_names(name, &arguments)
            .map_err(|error| CommandReply::refused(Errno::EINVAL, error.to_string()))?;
        limits::check_map_strings(name, &arguments)
            .map_err(|error| CommandReply::refused(Errno::EINVAL, error.to_string()))?;
        Ok((Call { command, arguments, input, requester: requester.clone() }, sent))
    }

    /// Returns the list of commands from which the CLI learns how to parse its command line.
    pub(super) fn descriptions(&self, features: Features) -> CommandReply {
        let form = Form::of(self.state.identity.release, features);
        // ceph-mon lists all commands to every client, including hidden ones such as `ceph version`.
        let managers = &self.state.maps.mgr.commands().0;
        CommandReply::output(self.table.all_descriptions_json(form, help, managers))
    }
}

/// `get_command_descriptions` is not in the table of commands, and needs no caps.
pub(super) fn is_descriptions(sent: &RawCommand) -> bool {
    sent.prefix() == Some("get_command_descriptions")
}

pub(super) fn denied(requester: &Requester, name: &str) -> CommandReply {
    let text = format!("access denied: {} has no caps for '{name}'", requester.entity);
    CommandReply::refused(Errno::EACCES, text)
}

/// Returns the result code of a command that cannot be parsed.
fn errno_of(error: &CommandError) -> Errno {
    match error {
        // ceph-mon looks up the empty key, and does not find it.
        CommandError::Missing { command, .. } if command == "config-key get" => Errno::ENOENT,
        CommandError::Missing { .. }
        | CommandError::Malformed(_)
        | CommandError::Unknown(_)
        | CommandError::Type { .. }
        | CommandError::Value { .. } => Errno::EINVAL,
    }
}

/// Returns whether a requester's caps allow a command.
pub(super) fn is_allowed(
    requester: &Requester,
    release: Release,
    desc: &CommandDesc,
    name: &str,
    sent: &RawCommand,
) -> bool {
    let Some(need) = Access::from_letters(&desc.perm) else { return false };
    requester.caps.is_unlimited()
        || requester.may_run(release, &desc.module, name, &caps::arguments(&sent.to_json()), need)
}
