//! The timeout of a client for its session.

use std::time::Duration;

use super::Session;

impl Session {
    /// Makes the client reconnect after this time without an ack, from its next keepalive on. `None` leaves it its own
    /// timeout.
    pub fn set_client_timeout(&mut self, timeout: Option<Duration>) {
        if let Some(connection) = &mut self.connection {
            connection.acks.timeout = timeout;
        }
    }
}
