//! The session interface of a client's task, so that msgr1 and msgr2 share one loop.

use std::time::Duration;

use bytes::Bytes;
use mon_types::message::RawMessage;
use mon_wire::{Session, SessionError, SessionEvent, msgr1};

/// The methods are those of [`Session`].
pub(crate) trait Transport {
    fn handle_bytes(&mut self, now: Duration, bytes: &[u8]);
    fn handle_lost(&mut self, now: Duration, reason: String);
    fn handle_timeout(&mut self, now: Duration);
    fn poll_event(&mut self, now: Duration) -> Option<SessionEvent>;
    fn poll_transmit(&mut self, now: Duration) -> Option<Bytes>;
    fn poll_timeout(&self) -> Option<Duration>;
    fn send(&mut self, now: Duration, message: RawMessage) -> Result<(), SessionError>;
    fn close(&mut self);
    fn is_closed(&self) -> bool;
    fn set_client_timeout(&mut self, timeout: Option<Duration>);
    /// Returns the bytes of unsent output and of incomplete input messages.
    fn buffered_bytes(&self) -> usize;
}

impl Transport for Session {
    fn handle_bytes(&mut self, now: Duration, bytes: &[u8]) {
        self.handle_bytes(now, bytes);
    }

    fn handle_lost(&mut self, now: Duration, reason: String) {
        self.handle_lost(now, reason);
    }

    fn handle_timeout(&mut self, now: Duration) {
        self.handle_timeout(now);
    }

    fn poll_event(&mut self, now: Duration) -> Option<SessionEvent> {
        self.poll_event(now)
    }

    fn poll_transmit(&mut self, now: Duration) -> Option<Bytes> {
        self.poll_transmit(now)
    }

    fn poll_timeout(&self) -> Option<Duration> {
        self.poll_timeout()
    }

    fn send(&mut self, now: Duration, message: RawMessage) -> Result<(), SessionError> {
        self.send(now, message)
    }

    fn close(&mut self) {
        self.close();
    }

    fn is_closed(&self) -> bool {
        !self.is_attached()
    }

    fn set_client_timeout(&mut self, timeout: Option<Duration>) {
        self.set_client_timeout(timeout);
    }

    fn buffered_bytes(&self) -> usize {
        self.queued().1 + self.incomplete_bytes()
    }
}

impl Transport for msgr1::Session {
    fn handle_bytes(&mut self, now: Duration, bytes: &[u8]) {
        self.handle_bytes(now, bytes);
    }

    fn handle_lost(&mut self, _: Duration, reason: String) {
        self.handle_lost(reason);
    }

    fn handle_timeout(&mut self, now: Duration) {
        self.handle_timeout(now);
    }

    fn poll_event(&mut self, _: Duration) -> Option<SessionEvent> {
        self.poll_event()
    }

    fn poll_transmit(&mut self, _: Duration) -> Option<Bytes> {
        self.poll_transmit()
    }

    fn poll_timeout(&self) -> Option<Duration> {
        self.poll_timeout()
    }

    fn send(&mut self, _: Duration, message: RawMessage) -> Result<(), SessionError> {
        self.send(message)
    }

    fn close(&mut self) {
        self.close();
    }

    fn is_closed(&self) -> bool {
        self.is_closed()
    }

    fn set_client_timeout(&mut self, timeout: Option<Duration>) {
        self.set_client_timeout(timeout);
    }

    fn buffered_bytes(&self) -> usize {
        self.buffered_bytes()
    }
}
