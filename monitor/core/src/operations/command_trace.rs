//! Traces each command at debug level, so that a lost one can be found: a peon and its leader log the same forward
//! tid.
//!
//! ```text
//! command 7 of client.admin (client.4123 ADDR): {"prefix": "auth rm", "entity": "client.x"}
//! command 7 of client.admin (client.4123 ADDR): forwarded to the leader at ADDR with tid 21
//! command 7 of client.admin (client.4123 ADDR): answered with 0 after 3 ms
//! ```

use std::fmt::Display;

use mon_types::message::Message;

use super::Operations;
use super::audit::{redact, truncate_command};
use super::operation::{Operation, Origin};
use crate::command::limits::{ERROR_BYTES_MAX, command_bytes};
use crate::command::raw::RawCommand;
use crate::cx::Cx;
use crate::effect::Level;
use crate::service::request::Answer;

impl Operations {
    pub(super) fn trace_received(&self, cx: &mut Cx<'_>, operation: &Operation) {
        self.trace_command(cx, operation, || match &operation.origin {
            Origin::Client(_) | Origin::Admin(_) => command_text(operation),
            Origin::Peer { addrs, tid } => {
                format!("{}, from the monitor at {addrs} with tid {tid}", command_text(operation))
            }
        });
    }

    pub(super) fn trace_replied(&self, cx: &mut Cx<'_>, operation: &Operation, answer: &Answer) {
        let took = cx.now.mono.saturating_sub(operation.arrived).as_millis();
        self.trace_command(cx, operation, || match answer {
            Answer::Command(reply) => format!("answered with {} after {took} ms", reply.code),
            Answer::Message(message) => match &**message {
                Message::MonCommandAck(ack) => format!("answered with {} after {took} ms", ack.code),
                other => format!("answered by {} after {took} ms", other.name()),
            },
            Answer::OsdMaps(_) => format!("answered by maps after {took} ms"),
            Answer::Nothing => format!("completed without a reply after {took} ms"),
        });
    }

    /// Logs a step of a command. The text is built only if tracing is enabled.
    pub(super) fn trace_command<T: Display>(
        &self,
        cx: &mut Cx<'_>,
        operation: &Operation,
        what: impl FnOnce() -> T,
    ) {
        if !self.state.settings.trace_commands || !matches!(operation.message, Message::MonCommand(_)) {
            return;
        }
        let requester = &operation.requester;
        let (entity, instance, addrs) = (&requester.entity, requester.instance(), &requester.addrs);
        let text = format!("command {} of {entity} ({instance} {addrs}): {}", operation.tid, what());
        cx.out.log(Level::Debug, text);
    }
}

/// Returns the command without secrets. Only the name of an unparsed command is shown, because its secret arguments
/// are unknown.
fn command_text(operation: &Operation) -> String {
    let Message::MonCommand(message) = &operation.message else { return String::new() };
    if operation.call.is_none() && command_bytes(&message.cmd) > ERROR_BYTES_MAX {
        return format!("{} bytes", command_bytes(&message.cmd));
    }
    let sent = message.cmd.concat();
    if let Some(call) = &operation.call {
        return truncate_command(redact(call, &sent));
    }
    let sent = RawCommand::parse(&sent).unwrap_or_default();
    let name = sent.prefix().unwrap_or("not a command");
    name.chars().take(NAME_MAX).flat_map(char::escape_default).collect()
}

/// Maximum number of characters logged of an unknown command's name.
const NAME_MAX: usize = 64;
