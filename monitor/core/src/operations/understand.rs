//! Parses commands, and checks the client's caps.

use std::sync::Arc;

use bytes::Bytes;
use mon_types::caps::{self, Access, Request};
use mon_types::features::Features;
use mon_types::id::Fsid;
use mon_types::message::Message;
use mon_types::mgrmap::MgrMap;

use super::operation::Operation;
use super::{Operations, audit};
use crate::bug::{self, Bug};
use crate::command::arguments::CommandError;
use crate::command::parsed::Parsed;
use crate::command::sent::Sent;
use crate::command::table::{CommandDesc, Flags, Form};
use crate::cx::Cx;
use crate::effect::{CommandReply, Halt};
use crate::service::command::{Run, help};
use crate::service::request::{Answer, Call, Errno, Requester, answered};
use crate::service::{find, missing};

impl Operations {
    /// Parses an operation's command and checks the caps for it. Returns the answer instead if the command is refused,
    /// or needs no quorum.
    pub(super) fn understand(
        &self,
        cx: &Cx<'_>,
        operation: &mut Operation,
        parsed: Option<Box<Parsed>>,
    ) -> Result<Result<(), Answer>, Halt> {
        let requester = &operation.requester;
        let Message::MonCommand(command) = &operation.message else { return Ok(Ok(())) };
        let parsed = parsed.map_or_else(|| Parsed::of(self.table, command), |parsed| Ok(*parsed));
        if parsed.as_ref().is_ok_and(|parsed| is_descriptions(&parsed.sent)) {
            return Ok(Err(Answer::Command(self.descriptions(requester.reader()))));
        }
        let (call, sent) = match self.read_command(requester, command.fsid, parsed, command.input.clone()) {
            Ok(call) => call,
            Err(refusal) => return Ok(Err(Answer::Command(refusal))),
        };
        if let Run::Fixed(run) = call.command.run {
            let reply = answered(run(&self.state.read(cx), &call), |refusal| refusal)?;
            return Ok(Err(Answer::Command(call.formatted(reply))));
        }
        // For the audit channel, while the text is parsed anyway.
        operation.shown =
            (self.we_lead() && !call.command.only_reads()).then(|| audit::shown_parsed(&call, &sent));
        operation.call = Some(call);
        Ok(Ok(()))
    }

    fn read_command(
        &self,
        requester: &Arc<Requester>,
        fsid: Fsid,
        parsed: Result<Parsed, CommandError>,
        input: Bytes,
    ) -> Result<(Call, Sent), CommandReply> {
        let own_fsid = self.state.identity.fsid;
        if fsid != Fsid::default() && fsid != own_fsid {
            let text = format!("wrong fsid: this is cluster {own_fsid}");
            return Err(CommandReply::refused(Errno::EPERM, text));
        }
        let refusal = |error: CommandError| match &error {
            CommandError::Unknown(name) if self.is_managers(name) => {
                missing::managers(name, self.manager_map())
            }
            _ => CommandReply::refused(errno_of(&error), error.to_string()),
        };
        let Parsed { sent, checked } = parsed.map_err(refusal)?;
        let name = sent.prefix().unwrap_or_default();
        // As in Ceph, missing caps are reported before invalid arguments.
        if checked.is_err()
            && self.table.find(name).is_some_and(|desc| !is_allowed(requester, desc, name, &sent))
        {
            return Err(denied(requester, name));
        }
        let (desc, arguments) = checked.map_err(refusal)?;
        let left_to_others = bug::is_on(Bug::CapsUncheckedOnForward)
            && desc.perm.contains('w')
            && self.state.quorum.as_ref().is_some_and(|quorum| !quorum.we_lead || requester.release == 0);
        if !is_allowed(requester, desc, name, &sent) && !left_to_others {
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
            return Err(match desc.flags.contains(Flags::MGR) {
                true => missing::managers(name, self.manager_map()),
                false => missing::refusal(name),
            });
        };
        Ok((Call { command, arguments, input, requester: requester.clone() }, sent))
    }

    /// The list of commands from which the CLI learns how to parse its command line.
    pub(super) fn descriptions(&self, features: Features) -> CommandReply {
        let form = Form::of(self.state.identity.release, features);
        // Stock lists all commands to every client, also hidden ones: `ceph version` is one of them.
        let managers = &self.state.maps.mgr.commands().0;
        CommandReply::output(self.table.all_descriptions_json(form, help, managers))
    }

    fn manager_map(&self) -> &MgrMap {
        &self.state.maps.mgr.map
    }

    /// Whether a module of the manager serves a command that no release has of its own.
    fn is_managers(&self, name: &str) -> bool {
        self.state.maps.mgr.commands().0.iter().any(|command| command.prefix() == name)
    }
}

/// `get_command_descriptions` is not in the table of commands, and needs no caps.
pub(super) fn is_descriptions(sent: &Sent) -> bool {
    sent.prefix() == Some("get_command_descriptions")
}

fn denied(requester: &Requester, name: &str) -> CommandReply {
    let text = format!("access denied: {} has no caps for '{name}'", requester.entity);
    CommandReply::refused(Errno::EACCES, text)
}

/// The result code of a command that cannot be parsed.
fn errno_of(error: &CommandError) -> Errno {
    match error {
        // Stock looks up a key without a name, and does not find it.
        CommandError::Missing { command, .. } if command == "config-key get" => Errno::ENOENT,
        CommandError::Missing { .. }
        | CommandError::Malformed(_)
        | CommandError::Unknown(_)
        | CommandError::Type { .. }
        | CommandError::Value { .. } => Errno::EINVAL,
    }
}

/// Whether a requester's caps allow a command.
pub(super) fn is_allowed(requester: &Requester, desc: &CommandDesc, name: &str, sent: &Sent) -> bool {
    let Some(need) = Access::from_letters(&desc.perm) else { return false };
    requester.caps.is_unlimited()
        || requester.caps.allows(&Request {
            entity: &requester.entity,
            service: &desc.module,
            command: name,
            args: &caps::arguments(&sent.to_json()),
            need,
            addr: requester.ip(),
        })
}
