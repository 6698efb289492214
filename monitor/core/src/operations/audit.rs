//! The audit channel of the cluster log, which records each change and the client that requested it.
//!
//! ```text
//! from='client.4123 ADDR' entity='client.admin' cmd=[{"prefix": "auth rm", "entity": "client.x"}]: dispatch
//! from='client.4123 ADDR' entity='client.admin' cmd='[{"prefix": "auth rm", "entity": "client.x"}]': finished
//! from='client.4124 ADDR' entity='client.x' cmd=[{"prefix": "auth ls"}]:  access denied
//! ```
//! (Since Ceph 20 the format is `cmd={...} : dispatch`, without the brackets.)
//!
//! The wording is ceph-mon's (`Monitor::handle_command`, `C_Command`), with these differences:
//! - Read-only commands are logged only if they print secrets, and then once a minute: an entry for each would turn
//!   every read into a write.
//! - A peon logs the commands that it serves itself. The leader, which knows the client's address, logs the rest.
//! - Values are omitted. ceph-mon shows neither argument of `config-key set`, and both of its alias `config-key
//!   put`; here both commands are logged without the value. No command has an entity's key among its arguments.
//! - A denied `tell` is logged too, which ceph-mon does not do.

use std::borrow::Cow;
use std::fmt::{self, Write};

use mon_types::log::{CHANNEL_AUDIT, Priority};
use mon_types::message::{MCommand, Message};
use mon_types::release::Release;
use serde::{Serialize, Serializer};
use serde_json::{Map, Value};

use super::Operations;
use super::operation::Operation;
use crate::command::format;
use crate::command::raw::RawCommand;
use crate::command::socket::{HandledBy, SocketCommand};
use crate::cx::Cx;
use crate::effect::{CommandReply, ReplyTarget};
use crate::service::request::{Answer, Call, Errno, Requester};
use crate::service::{find, log};

/// An operation as the audit channel shows it.
#[derive(Debug)]
pub(super) struct Audited<'a> {
    from: Sender<'a>,
    command: Cow<'a, str>,
    /// Whether only the `finished` line is logged. ceph-mon does the same for these commands, which are frequent.
    finished_only: bool,
}

impl<'a> Audited<'a> {
    /// Returns `None` if the operation is not a command.
    pub(super) fn of(operation: &'a Operation) -> Option<Self> {
        let (Some(call), Message::MonCommand(message)) = (&operation.call, &operation.message) else {
            return None;
        };
        Some(Self {
            from: Sender(&operation.requester),
            command: operation
                .redacted
                .as_deref()
                .map_or_else(|| redact(call, &message.cmd.concat()).into(), Cow::from),
            finished_only: call.command.is_frequent,
        })
    }

    fn dispatched(&self, release: Release) -> String {
        line(release, &self.from, &self.command, "dispatch")
    }
}

fn line(release: Release, from: &Sender<'_>, command: &str, outcome: &str) -> String {
    match release {
        Release::Pacific | Release::Quincy | Release::Reef | Release::Squid => {
            format!("{from} cmd=[{command}]: {outcome}")
        }
        Release::Tentacle => format!("{from} cmd={command} : {outcome}"),
    }
}

impl Operations {
    /// Logs a command that the leader has prepared. The entries are committed in the same value as its changes.
    pub(super) fn audit(&mut self, cx: &mut Cx<'_>, operation: &Operation, changed: bool) {
        if !changed && reveals_secrets(operation) {
            return self.audit_read(cx, operation);
        }
        let Some(audited) = Audited::of(operation) else { return };
        if !audited.finished_only {
            let text = audited.dispatched(self.state.identity.release);
            self.write_audit_entry(cx, text);
        }
        if changed {
            let whole =
                (audited.command.len() > ARGUMENT_BYTES_MAX).then(|| whole_command(operation)).flatten();
            let command = whole.as_deref().unwrap_or(&audited.command);
            let mut text = String::with_capacity(LINE_BYTES + command.len());
            // Writing to a string does not fail.
            let _ = write!(text, "{} cmd='[{command}]': finished", audited.from);
            self.write_audit_entry(cx, text);
        }
    }

    /// Logs a command that changes nothing, if its reply contains secrets.
    pub(super) fn audit_read(&mut self, cx: &mut Cx<'_>, operation: &Operation) {
        if reveals_secrets(operation)
            && let Some(audited) = Audited::of(operation)
        {
            let text = audited.dispatched(self.state.identity.release);
            log::report_secret_read(&mut self.state.local_context(cx), text);
        }
    }

    /// Logs the start of a subscription or an HTTP watch, which delivers the values of config keys.
    pub(super) fn audit_watch(&mut self, cx: &mut Cx<'_>, requester: &Requester, key_prefix: &str) {
        let command =
            Map::from_iter([("prefix".into(), "config-key watch".into()), ("key".into(), key_prefix.into())]);
        let text =
            line(self.state.identity.release, &Sender(requester), &format_redacted(&command), "dispatch");
        log::report_secret_read(&mut self.state.local_context(cx), text);
    }

    /// Logs an admin socket or `tell` command that changes this monitor, or at level debug one that shows its state.
    /// Arguments are omitted, because they may be secret, as option values are.
    pub(super) fn audit_socket_command(
        &mut self,
        cx: &mut Cx<'_>,
        asker: ReplyTarget,
        command: &SocketCommand,
    ) {
        let SocketCommand { words, is_mutating, handled_by, .. } = *command;
        if !is_mutating && (handled_by != HandledBy::Monitor || NOT_AUDITED.contains(&words)) {
            return;
        }
        let from = match asker {
            ReplyTarget::Request(_) => "from='admin socket' entity='admin socket'".to_owned(),
            ReplyTarget::Client { session, .. } => match self.state.sessions.find(session) {
                Some(session) => Sender(&session.requester).to_string(),
                None => return,
            },
        };
        let here = &mut self.state.local_context(cx);
        match is_mutating {
            true => log::report_tell_command(here, format!("{from} cmd='{words}': dispatch")),
            false => log::report_tell_query(here, format!("{from} cmd='{words}' args=[]: dispatch")),
        }
    }

    /// Logs a write that goes to the manager, whose own audit line names this monitor as the client.
    pub(super) fn audit_proxied(&mut self, cx: &mut Cx<'_>, requester: &Requester, command: &str) {
        let text = line(self.state.identity.release, &Sender(requester), command, "dispatch");
        log::report_audit(&mut self.state.local_context(cx), Priority::INFO, text);
    }

    /// Logs a command that was rejected for lack of caps: at level info if it needs w or x, as in Ceph.
    pub(super) fn audit_denied(&mut self, cx: &mut Cx<'_>, operation: &Operation, answer: &Answer) {
        let (Message::MonCommand(command), Answer::Command(reply)) = (&operation.message, answer) else {
            return;
        };
        if reply.code != Errno::EACCES.code() {
            return;
        }
        let sent = RawCommand::parse(&command.cmd.concat()).unwrap_or_default();
        let name = sent.prefix().unwrap_or_default();
        let desc = self.table.find(name);
        let perm = desc.map(|desc| &desc.perm).or_else(|| Some(&self.mgr_command(name)?.permissions));
        let priority = if perm.is_some_and(|perm| perm == "r") { Priority::DEBUG } else { Priority::INFO };
        // Secret arguments are known only for commands that this monitor implements.
        let is_shown = |argument: &str| {
            desc.zip(find(name)).is_some_and(|(desc, command)| {
                desc.signature.params.iter().any(|param| param.name == argument)
                    && !command.secret.contains(&argument)
            })
        };
        self.log_denial(cx, &operation.requester, priority, &sent, is_shown);
    }

    /// Logs a `tell` that was rejected for lack of caps, without its arguments.
    pub(super) fn audit_denied_tell(
        &mut self,
        cx: &mut Cx<'_>,
        requester: &Requester,
        command: &MCommand,
        reply: &CommandReply,
    ) {
        if reply.code == Errno::EACCES.code() {
            let sent = RawCommand::parse(&command.cmd.concat()).unwrap_or_default();
            self.log_denial(cx, requester, Priority::INFO, &sent, |_| false);
        }
    }

    fn log_denial(
        &mut self,
        cx: &mut Cx<'_>,
        requester: &Requester,
        priority: Priority,
        sent: &RawCommand,
        is_shown: impl Fn(&str) -> bool,
    ) {
        let mut arguments = sent.to_json();
        arguments.retain(|name, _| name == "prefix" || is_shown(name));
        let command = abbreviate(&arguments, BRIEF_BYTES_MAX);
        let text = line(self.state.identity.release, &Sender(requester), &command, " access denied");
        log::report_audit(&mut self.state.local_context(cx), priority, text);
    }

    fn write_audit_entry(&mut self, cx: &Cx<'_>, text: String) {
        log::write_lazily(&mut self.state.round(cx), Priority::INFO, CHANNEL_AUDIT, text);
    }
}

/// The requester, formatted for the audit log.
#[derive(Debug)]
struct Sender<'a>(&'a Requester);

impl fmt::Display for Sender<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "from='{} {}' entity='{}'", self.0.instance(), self.0.addrs, self.0.entity)
    }
}

fn reveals_secrets(operation: &Operation) -> bool {
    operation.call.as_ref().is_some_and(|call| call.command.reveals_secrets)
}

/// Formats a command for logs: the arguments in its signature, in the client's order, without secrets, and
/// with huge arguments cut.
pub(super) fn redact(call: &Call, sent: &str) -> String {
    RawCommand::parse(sent).map(|sent| redact_parsed(call, &sent)).unwrap_or_default()
}

/// Like `redact`, for a command that is already parsed.
pub(super) fn redact_parsed(call: &Call, sent: &RawCommand) -> String {
    abbreviate(&Redacted { call, sent }, ARGUMENT_BYTES_MAX)
}

/// Like `redact`, but cuts nothing.
fn whole_command(operation: &Operation) -> Option<String> {
    let (Some(call), Message::MonCommand(message)) = (&operation.call, &operation.message) else {
        return None;
    };
    Some(format::spaced(&Redacted { call, sent: &RawCommand::parse(&message.cmd.concat()).ok()? }))
}

/// Formats a command whose secrets were already removed.
pub(super) fn format_redacted(command: &Map<String, Value>) -> String {
    abbreviate(command, ARGUMENT_BYTES_MAX)
}

/// Formats a command. Each argument is cut on its own, so that a long one hides no other.
fn abbreviate(command: &impl Serialize, bytes_max: usize) -> String {
    let text = format::spaced(command);
    if text.len() <= bytes_max {
        return text;
    }
    let Ok(Value::Object(mut arguments)) = serde_json::to_value(command) else { return cut(text, bytes_max) };
    for value in arguments.values_mut() {
        let text = value.as_str().map_or_else(|| format::spaced(value), String::from);
        if text.len() > bytes_max {
            *value = cut(text, bytes_max).into();
        }
    }
    format::spaced(&arguments)
}

/// Cuts a formatted command for the debug log and the operation history.
pub(super) fn truncate_command(text: String) -> String {
    cut(text, BRIEF_BYTES_MAX)
}

fn cut(mut text: String, bytes_max: usize) -> String {
    if text.len() > bytes_max {
        text.truncate(text.floor_char_boundary(bytes_max));
        text.push_str("...");
    }
    text
}

struct Redacted<'a> {
    call: &'a Call,
    sent: &'a RawCommand,
}

impl Serialize for Redacted<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Call { command, arguments, .. } = self.call;
        serializer.collect_map(self.sent.iter().filter(|(name, _)| {
            let known = matches!(*name, "prefix" | "target" | "format") || arguments.has(name);
            known && !command.secret.contains(name)
        }))
    }
}

/// Admin socket commands that probes and the `ceph` CLI send all the time. An idle cluster must commit nothing.
const NOT_AUDITED: [&str; 6] =
    ["get_command_descriptions", "git_version", "help", "mon_status", "quorum_status", "version"];
/// Typical length in bytes of a line, excluding its command.
const LINE_BYTES: usize = 128;
/// Maximum bytes of one argument, except in the `finished` line of a change. Every valid name is shorter.
const ARGUMENT_BYTES_MAX: usize = 8 << 10;
/// Maximum bytes of a command outside the audit log, and of an argument of a denied command.
const BRIEF_BYTES_MAX: usize = 1024;

#[cfg(test)]
mod tests {
    use mon_types::release::Release;

    use super::*;
    use crate::command::table::Table;

    fn show(sent: &str) -> String {
        let (desc, arguments) = Table::for_release(Release::Tentacle).validate(sent).unwrap();
        let command = find(&desc.signature.prefix()).unwrap();
        let requester = Requester::own().into();
        redact(&Call { command, arguments, input: Default::default(), requester }, sent)
    }

    #[test]
    fn command_is_logged_as_it_was_sent() {
        let sent = r#"{"prefix": "auth get-or-create", "entity": "client.x", "caps": ["mon", "allow r"]}"#;
        assert_eq!(show(sent), sent);
        let sent =
            "{\n\"prefix\":\"mon rm\",\"name\":\"a\",\"operation_id\":\"1\",\"other\":1,\"format\":\"json\"}";
        let one_line = r#"{"prefix": "mon rm", "name": "a", "operation_id": "1", "format": "json"}"#;
        assert_eq!(show(sent), one_line, "unknown arguments and line breaks are omitted");
    }

    #[test]
    fn values_are_not_logged() {
        for prefix in ["config-key set", "config-key put", "config-key cas"] {
            let sent = format!(r#"{{"prefix":"{prefix}","val":"secret","key":"k","expected_version":1}}"#);
            let text = show(&sent);
            assert!(text.starts_with(&format!(r#"{{"prefix": "{prefix}", "key": "k""#)), "{text}");
            assert!(!text.contains("secret"), "{text}");
        }
    }

    #[test]
    fn long_commands_are_truncated() {
        let sent = format!(r#"{{"prefix":"log","logtext":["{}"]}}"#, "ä".repeat(2000));
        let text = truncate_command(show(&sent));
        assert!(text.len() <= BRIEF_BYTES_MAX + 3 && text.ends_with("ä..."), "{}", text.len());
    }
}
