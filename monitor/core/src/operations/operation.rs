//! The state of a request while the monitor processes it.

use std::sync::Arc;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::message::Message;

use super::pending_bytes::Reservation;
use crate::budget::message_bytes;
use crate::event::{RequestId, SessionId};
use crate::service::request::{Call, Requester};

/// Approximate memory in bytes of one name in a subscription, excluding its text.
const ITEM_BYTES: usize = 64;

/// The origin of an operation, to which its reply is sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Origin {
    /// A client of this monitor.
    Client(SessionId),
    /// A client of another monitor, which forwarded the operation with its own tid.
    Peer { addrs: AddrVec, tid: u64 },
    /// The admin socket or the HTTP endpoint.
    Admin(RequestId),
}

/// A request in progress.
#[derive(Debug, Clone)]
pub(super) struct Operation {
    pub(super) origin: Origin,
    pub(super) requester: Arc<Requester>,
    /// The client's transaction ID, which the reply repeats.
    pub(super) tid: u64,
    pub(super) message: Message,
    /// The parsed command, if the message is one.
    pub(super) call: Option<Call>,
    /// The redacted command for logs, if it was formatted in advance.
    pub(super) redacted: Option<String>,
    /// Monotonic time of arrival.
    pub(super) arrived: Duration,
    /// The position in the order of arrival, which an election must not change. 0 until it is submitted.
    pub(super) sequence: u64,
    /// The tid with which this monitor forwarded the operation; 0 if it did not.
    pub(super) forward_tid: u64,
    /// The operation's share of the bytes of all pending operations.
    pub(super) reservation: Option<Reservation>,
}

impl Operation {
    pub(super) fn new(
        origin: Origin,
        requester: Arc<Requester>,
        tid: u64,
        message: Message,
        arrived: Duration,
    ) -> Self {
        Self {
            origin,
            requester,
            tid,
            message,
            call: None,
            redacted: None,
            arrived,
            sequence: 0,
            forward_tid: 0,
            reservation: None,
        }
    }

    /// Returns the size of the input in bytes.
    pub(super) fn size_bytes(&self) -> usize {
        let items = match &self.message {
            Message::Subscribe(subscribe) => subscribe.what.len(),
            _ => 0,
        };
        message_bytes(&self.message) + items * ITEM_BYTES
    }

    /// Returns the approximate memory in bytes of a submitted operation.
    pub(super) fn reserved_bytes(&self) -> usize {
        self.reservation.as_ref().map_or(0, |reservation| reservation.bytes)
    }
}
