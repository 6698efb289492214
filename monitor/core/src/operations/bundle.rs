//! Reply bundles: after a commit, the leader sends its replies to a peon in one message.
//!
//! A `Route` per reply would be encoded twice, encrypted, decrypted and decoded twice, and would carry its command
//! back to the peon, which still has it.

use std::collections::BTreeMap;

use mon_types::addr::AddrVec;
use mon_types::id::Version;
use mon_types::message::{Bundle, Bundled};

use super::Operations;
use super::operation::{Operation, Origin};
use crate::cx::Cx;
use crate::effect::CommandReply;
use crate::service::request::Answer;

/// Longest reply text in a bundle, in bytes. A text may echo client input, and a bundle must stay far below the
/// largest message that a peon accepts.
const TEXT_BYTES_MAX: usize = 1024;

impl Operations {
    /// Delivers each reply like [`Operations::deliver`]. Every peon receives its replies in order.
    pub(super) fn deliver_all(&mut self, cx: &mut Cx<'_>, answers: Vec<(Operation, Answer)>) {
        let mut bundles = BTreeMap::<AddrVec, Bundle>::new();
        for (operation, answer) in answers {
            if self.awaits_update(&operation) {
                self.deliver_after_updates(cx, operation, answer);
                continue;
            }
            self.record_completion(cx, &operation, &answer);
            match (&operation.origin, answer) {
                (Origin::Peer { addrs, tid, accepts_bundles: true }, Answer::Command(reply))
                    if reply.output.is_empty() && reply.message.len() <= TEXT_BYTES_MAX =>
                {
                    let answer = Bundled { session_mon_tid: *tid, code: reply.code, message: reply.message };
                    bundles.entry(addrs.clone()).or_default().answers.push(answer);
                }
                (origin, answer) => {
                    if let Origin::Peer { addrs, .. } = origin
                        && let Some(earlier) = bundles.remove(addrs)
                    {
                        self.send_to_peon(cx, addrs, earlier);
                    }
                    self.send_reply(cx, &operation, answer);
                }
            }
        }
        bundles.into_iter().for_each(|(addrs, bundle)| self.send_to_peon(cx, &addrs, bundle));
    }

    /// On a peon: handles a bundle of replies that the leader sent at `version`.
    pub(super) fn handle_bundle(&mut self, cx: &mut Cx<'_>, bundle: Bundle, version: Version) {
        for Bundled { session_mon_tid, code, message } in bundle.answers {
            if let Some(operation) = self.take_forwarded(session_mon_tid) {
                let reply = CommandReply { code, message, ..CommandReply::default() };
                self.relay(cx, operation, Answer::Command(reply), version);
            }
        }
    }
}
