//! A half-synced store, or a process without a quorum, serves no replicated data.

use mon_types::message::{Envelope, MRoute, Message, RawMessage};

use super::{CheckResult, Invariant, Subject};

/// See the module documentation.
#[derive(Debug, Default)]
pub struct Served {
    /// Replies that leaders have sent for clients of other members. A member may relay such a reply, whatever has
    /// happened to its own store meanwhile.
    routed: Vec<(usize, RawMessage)>,
}

impl Invariant for Served {
    fn name(&self) -> &'static str {
        "served"
    }

    fn sent_to(&mut self, _at: &Subject<'_>, to: usize, message: &Envelope) -> CheckResult {
        if let Message::Route(MRoute { message: Some(answer), .. }) = &message.message {
            self.routed.push((to, answer.raw.clone()));
        }
        Ok(())
    }

    fn replied(&mut self, at: &Subject<'_>, message: &Envelope) -> CheckResult {
        let what = match &message.message {
            Message::MonCommandAck(ack) if ack.code == 0 => "the result of a command",
            Message::KvData(_) => "config keys",
            Message::Log(_) => "log entries",
            Message::MonGetVersionReply(_) => "a version",
            _ => return Ok(()),
        };
        if !at.disk().seen.in_sync || self.routed.contains(&(at.node, message.to_raw())) {
            return Ok(());
        }
        Err(format!("serves {what} from a half-synced store"))
    }
}
