//! A session's outgoing messages: those not yet written, and those written but not yet acknowledged.

use std::collections::VecDeque;

use mon_types::message::RawMessage;

/// Bookkeeping bytes that each queued message is charged besides its payload.
const OVERHEAD: usize = 64;

#[derive(Debug, Default)]
pub(super) struct Queue {
    unsent: VecDeque<(Option<u64>, RawMessage)>,
    unacked: VecDeque<(u64, RawMessage)>,
    seq_last: u64,
    bytes: usize,
}

impl Queue {
    pub(super) fn push(&mut self, message: RawMessage) {
        self.bytes += accounted_bytes(&message);
        self.unsent.push_back((None, message));
    }

    /// Drops the oldest message that was never sent.
    pub(super) fn drop_oldest(&mut self) {
        if let Some((_, message)) = self.unsent.pop_front_if(|(seq, _)| seq.is_none()) {
            self.bytes -= accounted_bytes(&message);
        }
    }

    /// Drops the selected messages among those that wait to be written.
    pub(super) fn discard_unsent(&mut self, is_selected: impl Fn(&RawMessage) -> bool) {
        self.unsent.retain(|(_, message)| {
            let is_kept = !is_selected(message);
            self.bytes -= if is_kept { 0 } else { accounted_bytes(message) };
            is_kept
        });
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn len(&self) -> usize {
        self.unsent.len() + self.unacked.len()
    }

    pub(super) fn has_unsent(&self) -> bool {
        !self.unsent.is_empty()
    }

    /// Takes the next message to write. Its sequence number stays the same when it is resent.
    pub(super) fn next(&mut self, keep: bool) -> Option<(u64, RawMessage)> {
        let (seq, message) = self.unsent.pop_front()?;
        // Clients are many and mostly idle, so their empty queues keep no allocation.
        if !keep && self.unsent.is_empty() {
            self.unsent = VecDeque::new();
        }
        let seq = seq.unwrap_or_else(|| {
            self.seq_last += 1;
            self.seq_last
        });
        if keep {
            self.unacked.push_back((seq, message.clone()));
        } else {
            self.bytes -= accounted_bytes(&message);
        }
        Some((seq, message))
    }

    /// Drops the messages up to `seq`, which the peer has acknowledged.
    pub(super) fn acknowledge(&mut self, seq: u64) {
        while let Some((_, message)) = self.unacked.pop_front_if(|(s, _)| *s <= seq) {
            self.bytes -= accounted_bytes(&message);
        }
    }

    /// Requeues the unacknowledged messages in their original order, after the connection was lost.
    pub(super) fn requeue(&mut self) {
        while let Some((seq, message)) = self.unacked.pop_back() {
            self.unsent.push_front((Some(seq), message));
        }
    }

    /// Drops the messages up to `seq` after [`Self::requeue`], because the peer reports that they had arrived.
    pub(super) fn acknowledge_requeued(&mut self, seq: u64) {
        while let Some((_, message)) = self.unsent.pop_front_if(|(s, _)| s.is_some_and(|s| s <= seq)) {
            self.bytes -= accounted_bytes(&message);
        }
    }

    /// Discards the sent messages after the peer has lost the session. Unsent ones go into the next session.
    pub(super) fn discard_sent(&mut self) {
        self.requeue();
        self.acknowledge_requeued(u64::MAX);
        self.seq_last = 0;
    }
}

fn accounted_bytes(message: &RawMessage) -> usize {
    OVERHEAD + message.payload_len()
}
