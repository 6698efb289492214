//! The answers that a commit owes to a peon share one message.
//!
//! A `Route` for each would be encoded twice, sealed, opened and decoded twice, and would carry its command back to the peon,
//! which still has it.

use std::collections::BTreeMap;

use mon_types::addr::AddrVec;
use mon_types::message::{Bundle, Bundled};

use super::Operations;
use super::operation::{Operation, Origin};
use crate::cx::Cx;
use crate::effect::CommandReply;
use crate::service::request::Answer;

/// A text may repeat what a client sent. A bundle must stay far below the largest message that a peon takes.
const TEXT_BYTES_MAX: usize = 1024;

impl Operations {
    /// As [`Operations::deliver`] for each. Every peon gets its answers in their order.
    pub(super) fn deliver_all(&mut self, cx: &mut Cx<'_>, answers: Vec<(Operation, Answer)>) {
        let mut bundles = BTreeMap::<AddrVec, Bundle>::new();
        for (operation, answer) in answers {
            self.note_end(cx, &operation, &answer);
            match (&operation.origin, answer) {
                (Origin::Peer { addrs, tid, takes_bundles: true }, Answer::Command(reply))
                    if reply.output.is_empty() && reply.message.len() <= TEXT_BYTES_MAX =>
                {
                    let answer = Bundled { session_mon_tid: *tid, code: reply.code, message: reply.message };
                    bundles.entry(addrs.clone()).or_default().answers.push(answer);
                }
                (origin, answer) => {
                    if let Origin::Peer { addrs, .. } = origin
                        && let Some(earlier) = bundles.remove(addrs)
                    {
                        cx.out.send(addrs, earlier, None);
                    }
                    self.send_answer(cx, &operation, answer);
                }
            }
        }
        bundles.into_iter().for_each(|(addrs, bundle)| cx.out.send(&addrs, bundle, None));
    }

    /// On a peon: takes the leader's answers.
    pub(super) fn take_bundle(&mut self, cx: &mut Cx<'_>, bundle: Bundle) {
        for Bundled { session_mon_tid, code, message } in bundle.answers {
            if let Some(operation) = self.take_forwarded(session_mon_tid) {
                let reply = CommandReply { code, message, ..CommandReply::default() };
                self.deliver(cx, &operation, Answer::Command(reply));
            }
        }
    }
}
