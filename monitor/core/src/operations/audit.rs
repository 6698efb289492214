//! The audit channel of the cluster log: who changed what.
//!
//! ```text
//! from='client.4123 ADDR' entity='client.admin' cmd=[{"prefix": "auth rm", "entity": "client.x"}]: dispatch
//! from='client.4123 ADDR' entity='client.admin' cmd='[{"prefix": "auth rm", "entity": "client.x"}]': finished
//! from='client.4124 ADDR' entity='client.x' cmd=[{"prefix": "auth ls"}]:  access denied
//! ```
//! (From 20 on `cmd={...} : dispatch`, without the brackets.)
//!
//! As stock words it (`Monitor::handle_command`, `C_Command`), with these differences. Commands that change nothing are
//! noted only if they print secrets, and then once a minute: an entry for each would make every read a write. A peon notes
//! what it answers itself; the rest is the leader's, which knows the client's address. And values are left out: stock shows
//! neither argument of `config-key set`, and both of its twin `config-key put`; here both commands come without the value.
//! Keys of entities are in no command's arguments. A denied `tell` is logged too, which ceph-mon does not do.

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
use crate::command::sent::Sent;
use crate::cx::Cx;
use crate::effect::{Asker, CommandReply};
use crate::service::request::{Answer, Call, Errno, Requester};
use crate::service::{find, log};

/// An operation as the audit channel shows it.
#[derive(Debug)]
pub(super) struct Audited<'a> {
    from: Sender<'a>,
    command: Cow<'a, str>,
    /// Stock says no more than that they are done, and they are the many.
    only_the_end: bool,
}

impl<'a> Audited<'a> {
    /// None for what is no command.
    pub(super) fn of(operation: &'a Operation) -> Option<Self> {
        let (Some(call), Message::MonCommand(message)) = (&operation.call, &operation.message) else {
            return None;
        };
        Some(Self {
            from: Sender(&operation.requester),
            command: operation
                .shown
                .as_deref()
                .map_or_else(|| shown(call, &message.cmd.concat()).into(), Cow::from),
            only_the_end: call.command.is_frequent,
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
    /// A command was looked at on the leader; what it changes is in the value that takes this along.
    pub(super) fn audit(&mut self, cx: &mut Cx<'_>, operation: &Operation, changed: bool) {
        if !changed && reveals(operation) {
            return self.audit_read(cx, operation);
        }
        let Some(audited) = Audited::of(operation) else { return };
        if !audited.only_the_end {
            let text = audited.dispatched(self.state.identity.release);
            self.note_in_audit(cx, text);
        }
        if changed {
            let mut text = String::with_capacity(LINE_BYTES + audited.command.len());
            // Writing to a string does not fail.
            let _ = write!(text, "{} cmd='[{}]': finished", audited.from, audited.command);
            self.note_in_audit(cx, text);
        }
    }

    /// A command is about to be answered without a change: noted if the answer has secrets.
    pub(super) fn audit_read(&mut self, cx: &mut Cx<'_>, operation: &Operation) {
        if reveals(operation)
            && let Some(audited) = Audited::of(operation)
        {
            let text = audited.dispatched(self.state.identity.release);
            log::report_read(&mut self.state.here(cx), text);
        }
    }

    /// This monitor alone was told to do something else from now on. Arguments may be secret, as values of options are.
    pub(super) fn audit_told(&mut self, cx: &mut Cx<'_>, asker: Asker, words: &str) {
        let from = match asker {
            Asker::Request(_) => "from='admin socket' entity='admin socket'".to_owned(),
            Asker::Client { session, .. } => match self.state.sessions.find(session) {
                Some(session) => Sender(&session.requester).to_string(),
                None => return,
            },
        };
        log::report_told(&mut self.state.here(cx), format!("{from} cmd='{words}': dispatch"));
    }

    /// Logs a write that goes to the manager, whose own audit line names this monitor as the client.
    pub(super) fn audit_proxied(&mut self, cx: &mut Cx<'_>, requester: &Requester, command: &str) {
        let text = line(self.state.identity.release, &Sender(requester), command, "dispatch");
        log::report_audit(&mut self.state.here(cx), Priority::INFO, text);
    }

    /// Logs a command that was rejected for lack of caps: at level info if it needs w or x, as in Ceph.
    pub(super) fn audit_denied(&mut self, cx: &mut Cx<'_>, operation: &Operation, answer: &Answer) {
        let (Message::MonCommand(command), Answer::Command(reply)) = (&operation.message, answer) else {
            return;
        };
        if reply.code != Errno::EACCES.code() {
            return;
        }
        let sent = Sent::parse(&command.cmd.concat()).unwrap_or_default();
        let name = sent.prefix().unwrap_or_default();
        let desc = self.table.find(name);
        let perm = desc.map(|desc| &desc.perm).or_else(|| Some(&self.mgr_command(name)?.permissions));
        let priority = if perm.is_some_and(|perm| perm == "r") { Priority::DEBUG } else { Priority::INFO };
        // Only a command that is served here says which of its arguments are secret.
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
            let sent = Sent::parse(&command.cmd.concat()).unwrap_or_default();
            self.log_denial(cx, requester, Priority::INFO, &sent, |_| false);
        }
    }

    fn log_denial(
        &mut self,
        cx: &mut Cx<'_>,
        requester: &Requester,
        priority: Priority,
        sent: &Sent,
        is_shown: impl Fn(&str) -> bool,
    ) {
        let mut arguments = sent.to_json();
        arguments.retain(|name, _| name == "prefix" || is_shown(name));
        let command = shown_object(&arguments);
        let text = line(self.state.identity.release, &Sender(requester), &command, " access denied");
        log::report_audit(&mut self.state.here(cx), priority, text);
    }

    fn note_in_audit(&mut self, cx: &Cx<'_>, text: String) {
        log::write_lazily(&mut self.state.round(cx), Priority::INFO, CHANNEL_AUDIT, text);
    }
}

/// Who asked.
#[derive(Debug)]
struct Sender<'a>(&'a Requester);

impl fmt::Display for Sender<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "from='{} {}' entity='{}'", self.0.instance(), self.0.addrs, self.0.entity)
    }
}

fn reveals(operation: &Operation) -> bool {
    operation.call.as_ref().is_some_and(|call| call.command.reveals)
}

/// What a client sent, in its order: what the command's signature knows, without what may be secret, and not too long.
pub(super) fn shown(call: &Call, sent: &str) -> String {
    Sent::parse(sent).map(|sent| shown_parsed(call, &sent)).unwrap_or_default()
}

/// The same for a text that is parsed already.
pub(super) fn shown_parsed(call: &Call, sent: &Sent) -> String {
    shortened(format::spaced(&Shown { call, sent }))
}

/// The same for a command from which what may be secret was removed.
pub(super) fn shown_object(command: &Map<String, Value>) -> String {
    shortened(format::spaced(command))
}

fn shortened(mut text: String) -> String {
    if text.len() > SHOWN_MAX {
        text.truncate(text.floor_char_boundary(SHOWN_MAX));
        text.push_str("...");
    }
    text
}

struct Shown<'a> {
    call: &'a Call,
    sent: &'a Sent,
}

impl Serialize for Shown<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Call { command, arguments, .. } = self.call;
        serializer.collect_map(self.sent.iter().filter(|(name, _)| {
            let known = matches!(*name, "prefix" | "target" | "format") || arguments.has(name);
            known && !command.secret.contains(name)
        }))
    }
}

/// What a line takes besides its command, mostly.
const LINE_BYTES: usize = 128;
/// Bytes of a command that are shown.
const SHOWN_MAX: usize = 1024;

#[cfg(test)]
mod tests {
    use mon_types::release::Release;

    use super::*;
    use crate::command::table::Table;

    fn show(sent: &str) -> String {
        let (desc, arguments) = Table::for_release(Release::Tentacle).validate(sent).unwrap();
        let command = find(&desc.signature.prefix()).unwrap();
        let requester = Requester::own().into();
        shown(&Call { command, arguments, input: Default::default(), requester }, sent)
    }

    #[test]
    fn a_command_is_shown_as_it_was_sent() {
        let sent = r#"{"prefix": "auth get-or-create", "entity": "client.x", "caps": ["mon", "allow r"]}"#;
        assert_eq!(show(sent), sent);
        let sent =
            "{\n\"prefix\":\"mon rm\",\"name\":\"a\",\"operation_id\":\"1\",\"other\":1,\"format\":\"json\"}";
        let one_line = r#"{"prefix": "mon rm", "name": "a", "operation_id": "1", "format": "json"}"#;
        assert_eq!(show(sent), one_line, "what no signature knows is left out, and so are line ends");
    }

    #[test]
    fn values_are_not_shown() {
        for prefix in ["config-key set", "config-key put", "config-key cas"] {
            let sent = format!(r#"{{"prefix":"{prefix}","val":"secret","key":"k","expected_version":1}}"#);
            let text = show(&sent);
            assert!(text.starts_with(&format!(r#"{{"prefix": "{prefix}", "key": "k""#)), "{text}");
            assert!(!text.contains("secret"), "{text}");
        }
    }

    #[test]
    fn what_is_long_is_cut() {
        let sent = format!(r#"{{"prefix":"log","logtext":["{}"]}}"#, "ä".repeat(2000));
        let text = show(&sent);
        assert!(text.len() <= SHOWN_MAX + 3 && text.ends_with("ä..."), "{}", text.len());
    }
}
