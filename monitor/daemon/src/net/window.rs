//! Flow control for commands. A session with many unanswered commands or bytes is not read, so its backlog stays with its
//! client, instead of filling this monitor's memory and the connection to the leader.

use std::collections::BTreeMap;

use mon_types::message::{Envelope, MCommand, MMonCommand, Message, Payload, RawMessage};

/// Enough for one Paxos value.
const BYTES_MAX: usize = 4 << 20;
/// The balancer sends one command per OSD without waiting, and its manager's beacons must not wait behind them.
const COMMANDS_MAX: usize = 12_000;

/// The unanswered commands of one session.
#[derive(Debug, Default)]
pub(super) struct Window {
    bytes_by_tid: BTreeMap<u64, usize>,
    bytes: usize,
}

impl Window {
    /// One command of any size leaves it open, so that keepalives are answered while that command waits.
    pub(super) fn is_open(&self) -> bool {
        self.bytes < BYTES_MAX || self.bytes_by_tid.len() < 2
    }

    pub(super) fn received(&mut self, message: &RawMessage) {
        let bytes = match message.kind {
            MMonCommand::KIND => message.payload_len().max(BYTES_MAX / COMMANDS_MAX),
            // A `tell` runs at once instead of taking its turn, so two of them close the window.
            MCommand::KIND => BYTES_MAX / 2,
            _ => return,
        };
        *self.bytes_by_tid.entry(message.tid).or_default() += bytes;
        self.bytes += bytes;
    }

    pub(super) fn replied(&mut self, reply: &Envelope) {
        if matches!(reply.message, Message::MonCommandAck(_) | Message::CommandReply(_)) {
            self.bytes -= self.bytes_by_tid.remove(&reply.tid).unwrap_or(0);
        }
    }
}

#[cfg(test)]
mod tests {
    use mon_types::message::MMonCommandAck;

    use super::*;

    #[test]
    fn large_commands_close_it_until_they_are_answered() {
        let mut window = Window::default();
        let command =
            Message::from(MMonCommand { input: vec![0; BYTES_MAX].into(), ..MMonCommand::default() });
        for (tid, is_open) in [(1, true), (2, false)] {
            window.received(&command.clone().with_tid(tid).to_raw());
            assert_eq!(window.is_open(), is_open);
        }
        for (tid, is_open) in [(7, false), (2, true), (1, true)] {
            window.replied(&Message::from(MMonCommandAck::default()).with_tid(tid));
            assert_eq!(window.is_open(), is_open);
        }
        assert_eq!(window.bytes, 0);
    }

    #[test]
    fn small_commands_close_it_before_the_core_would_close_the_session() {
        let (mut window, mut sent) = (Window::default(), 0);
        while window.is_open() && sent < mon_core::config::Settings::default().session_operations_max {
            window.received(&Message::from(MMonCommand::default()).with_tid(sent as u64).to_raw());
            sent += 1;
        }
        assert!(!window.is_open() && sent >= COMMANDS_MAX, "{sent}");
    }
}
