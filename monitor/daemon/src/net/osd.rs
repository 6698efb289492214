//! A short session with an OSD.
//!
//! It has a manager's type, because an OSD reads no message of a client while `osd_client_message_cap` requests are blocked.
//! The type selects only the OSD's throttles and authentication methods: its `MgrClient` knows its manager by the connection.

use std::sync::Arc;

use mon_types::addr::AddrVec;
use mon_types::entity::EntityType;
use mon_types::message::RawMessage;
use mon_wire::{Identity, Limits, Policy, Session, SessionEvent};
use tokio::net::TcpStream;

use super::Shared;
use super::dial::authenticate_to_osd;
use super::handshake::HandshakeError;
use super::mgr::{Failure, identity};
use super::socket::Socket;
use super::transport::Transport;

pub(super) struct OsdSession<'a> {
    shared: &'a Shared,
    session: Session,
    socket: Socket,
}

impl<'a> OsdSession<'a> {
    /// Authenticates with a ticket that has these caps.
    pub(super) async fn open(
        shared: &'a Shared,
        stream: TcpStream,
        addrs: &AddrVec,
        caps: &str,
    ) -> Result<Self, HandshakeError> {
        let limits = Arc::new(Limits::client());
        let (connection, socket) = authenticate_to_osd(shared, stream, caps, limits.clone()).await?;
        let identity = Identity { kind: EntityType::Mgr, number: None, ..identity(shared) };
        let mut session =
            Session::new(Policy::Client, identity.into(), addrs.clone(), limits, shared.global_seq.clone());
        session.attach_outgoing(connection, rand::random());
        Ok(Self { shared, session, socket })
    }

    pub(super) fn send(&mut self, message: RawMessage) -> Result<(), Failure> {
        Ok(Transport::send(&mut self.session, self.shared.clock.mono(), message)?)
    }

    /// Returns the first message from which `pick` makes a value.
    pub(super) async fn receive<T>(&mut self, pick: impl Fn(RawMessage) -> Option<T>) -> Result<T, Failure> {
        let Self { shared, session, socket } = self;
        loop {
            let now = shared.clock.mono();
            while let Some(event) = Transport::poll_event(session, now) {
                match event {
                    SessionEvent::Message(raw) => {
                        if let Some(value) = pick(raw) {
                            return Ok(value);
                        }
                    }
                    SessionEvent::Opened(_) | SessionEvent::Alive => {}
                    SessionEvent::Down(error) | SessionEvent::Closed(error) => return Err(error.into()),
                }
            }
            if socket.is_written()
                && let Some(bytes) = Transport::poll_transmit(session, now)
            {
                socket.write(bytes);
            }
            socket
                .read_or_write(|bytes| Transport::handle_bytes(session, shared.clock.mono(), bytes))
                .await?;
        }
    }
}
