//! A half-synced store, or a process without a quorum, serves no replicated data.

use mon_types::message::{Envelope, MMonCommandAck, MRoute, Message, RawMessage};

use super::{CheckResult, Invariant, Subject};

/// See the module documentation.
#[derive(Debug, Default)]
pub struct Served {
    /// Replies that leaders have sent for clients of other members. A member may relay such a reply, whatever has
    /// happened to its own store meanwhile.
    routed: Vec<(usize, RawMessage)>,
    /// The texts of such replies that were sent in bundles.
    bundled: Vec<(usize, String)>,
}

impl Served {
    /// Whether `ack` matches a bundled reply, which is then consumed. Each excuses one reply, because texts repeat.
    fn takes_bundled(&mut self, node: usize, ack: &MMonCommandAck) -> bool {
        let found = self.bundled.iter().rposition(|(to, text)| *to == node && *text == ack.message);
        found.filter(|_| ack.output.is_empty()).map(|at| self.bundled.remove(at)).is_some()
    }
}

impl Invariant for Served {
    fn name(&self) -> &'static str {
        "served"
    }

    fn sent_to(&mut self, _at: &Subject<'_>, to: usize, message: &Envelope) -> CheckResult {
        match &message.message {
            Message::Route(MRoute { message: Some(answer), .. }) => {
                self.routed.push((to, answer.raw.clone()))
            }
            Message::Bundle(bundle) => {
                let done = bundle.answers.iter().filter(|answer| answer.code == 0);
                self.bundled.extend(done.map(|answer| (to, answer.message.clone())));
            }
            _ => {}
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
        if let Message::MonCommandAck(ack) = &message.message
            && self.takes_bundled(at.node, ack)
        {
            return Ok(());
        }
        Err(format!("serves {what} from a half-synced store"))
    }
}
