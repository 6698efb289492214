//! Incoming connections: resolving connection races, and checking that both sides refer to the same session.
//!
//! The rules are Ceph's, because both sides must reach the same result. When both sides connect at once, the
//! connection from the lower address wins, and the other gets WAIT. There are two deliberate differences, invisible
//! to a Ceph peer. WAIT is sent only while moncluster's own ident is in flight (Ceph also sends it when none is,
//! and then both wait). WAIT is also sent when the peer's ident carries the known cookie, where Ceph lets the two
//! connections replace each other.
//!
//! A third difference: a lower `global_seq` makes an ident stale only if the same process may have sent it. ceph-mon
//! counts from 1, so after a restart, or in moncluster's place, it would be rejected until the old session times out.

use std::time::Duration;

use mon_types::addr::AddrVec;

use super::{Policy, Session, SessionError, SessionEvent, SessionKey, State};
use crate::connection::{Connection, ConnectionError};
use crate::ident::{ClientIdent, FLAG_LOSSY, Reconnect, ServerIdent};
use crate::session_frame::SessionFrame;

/// The outcome of an incoming connection.
#[derive(Debug)]
#[must_use]
pub enum Incoming {
    /// The connection now belongs to the session. Close the socket of an earlier one, and abandon any outgoing
    /// attempt.
    Attached,
    /// The peer got another reply. Write it, and keep polling the connection.
    Answered(Box<Connection>),
    /// The connection is rejected. Write any pending reply on a best-effort basis, then close it.
    Rejected(Box<Connection>, SessionError),
}

enum Decision {
    Attach { reset: bool },
    Reply(SessionFrame),
    Reject(SessionError),
    RejectWith(SessionFrame, SessionError),
}

impl Session {
    /// Decides on an authenticated incoming connection from its ident frame. `cookie` is a random number.
    ///
    /// # Errors
    /// Fails if the connection is unusable because of a cipher failure.
    pub fn attach_incoming(
        &mut self,
        mut connection: Connection,
        ident: &SessionFrame,
        cookie: u64,
    ) -> Result<Incoming, ConnectionError> {
        let decision = match ident {
            SessionFrame::ClientIdent(ident) => self.check_ident(ident, connection.opened_at()),
            SessionFrame::Reconnect(reconnect) => self.check_reconnect(reconnect),
            other => Decision::Reject(SessionError::Unexpected(super::frame_name(other))),
        };
        match decision {
            Decision::Reply(frame) => {
                if matches!(frame, SessionFrame::Reset { full: false }) && self.state == State::Identifying {
                    // The SERVER_IDENT for the outgoing attempt may only be late, with messages behind it. The peer
                    // will resend those.
                    self.fail(None, SessionError::Replaced.into());
                }
                connection.send(&frame)?;
                Ok(Incoming::Answered(Box::new(connection)))
            }
            Decision::Reject(error) => Ok(Incoming::Rejected(Box::new(connection), error)),
            Decision::RejectWith(frame, error) => {
                connection.send(&frame)?;
                Ok(Incoming::Rejected(Box::new(connection), error))
            }
            Decision::Attach { reset } => {
                // A peer that resumes the session has only changed connections. One that opens a new session has
                // lost the old one.
                let resumed = matches!(ident, SessionFrame::Reconnect(_));
                if self.connection.take().is_some() && self.state == State::Open && !resumed {
                    self.events.push_back(SessionEvent::Down(SessionError::Replaced.into()));
                }
                self.queue.requeue();
                if reset {
                    self.reset(true);
                }
                let accepted = match ident {
                    SessionFrame::ClientIdent(ident) => self.accept_ident(&mut connection, ident, cookie),
                    SessionFrame::Reconnect(reconnect) => self.accept_reconnect(&mut connection, reconnect),
                    _ => Ok(()),
                };
                if let Err(error) = accepted {
                    self.fail(None, error.clone());
                    return Err(error);
                }
                connection.set_limits(self.limits.clone());
                self.connection = Some(connection);
                self.open(resumed);
                Ok(Incoming::Attached)
            }
        }
    }

    fn check_ident(&self, ident: &ClientIdent, accepted_at: Duration) -> Decision {
        let lacking = self.identity.features_required & !ident.features_supported;
        if lacking != 0 {
            return Decision::RejectWith(
                SessionFrame::MissingFeatures(lacking),
                SessionError::PeerLacks(lacking),
            );
        }
        let lacking = ident.features_required & !self.identity.features_supported;
        if lacking != 0 {
            return Decision::Reject(SessionError::WeLack(lacking));
        }
        if self.policy != Policy::Peer {
            // A client may connect through a name or a translated address, so its target address is not checked.
            return Decision::Attach { reset: false };
        }
        if SessionKey::of(&ident.addrs).is_none() {
            return Decision::Reject(SessionError::NoAddress);
        }
        if !self.identity.addrs.0.iter().any(|addr| addr.socket == ident.target.socket) {
            return Decision::Reject(SessionError::NotUs(ident.target));
        }
        if self.peer_global_seq > ident.global_seq {
            if accepted_at <= self.peer_global_seq_at {
                // The peer has abandoned this attempt for another connection, as after a connection race.
                return Decision::Reject(SessionError::Replaced);
            }
            // The peer completed a handshake after it sent the higher number. With a new cookie it is a new process.
            if ident.cookie == self.client_cookie {
                return Decision::Reject(SessionError::Stale(ident.global_seq, self.peer_global_seq));
            }
        }
        let was_established = self.client_cookie != 0 && self.server_cookie != 0;
        if was_established && self.client_cookie != ident.cookie {
            // The peer has lost the session, most likely through a restart.
            return Decision::Attach { reset: true };
        }
        self.resolve_race(&ident.addrs)
    }

    fn check_reconnect(&self, reconnect: &Reconnect) -> Decision {
        if self.policy != Policy::Peer || self.client_cookie == 0 {
            return Decision::Reply(SessionFrame::Reset { full: true });
        }
        if self.client_cookie != reconnect.client_cookie {
            return Decision::Reply(SessionFrame::Reset { full: true });
        }
        if self.server_cookie == 0 {
            // The SERVER_IDENT for the outgoing attempt was lost, so only the peer considers the session
            // established.
            return Decision::Reply(SessionFrame::Reset { full: false });
        }
        if self.server_cookie != reconnect.server_cookie {
            return Decision::Reply(SessionFrame::Reset { full: true });
        }
        if self.peer_global_seq > reconnect.global_seq {
            return Decision::Reply(SessionFrame::RetryGlobal { global_seq: self.peer_global_seq });
        }
        if self.connect_seq > reconnect.connect_seq {
            return Decision::Reply(SessionFrame::Retry { connect_seq: self.connect_seq });
        }
        if self.connect_seq == reconnect.connect_seq {
            return self.resolve_race(&reconnect.addrs);
        }
        Decision::Attach { reset: false }
    }

    /// Resolves a connection race: if both sides are connecting, the lower address wins.
    fn resolve_race(&self, peer: &AddrVec) -> Decision {
        if self.state == State::Identifying && addr_sort_key(peer) > addr_sort_key(&self.identity.addrs) {
            return Decision::Reply(SessionFrame::Wait);
        }
        Decision::Attach { reset: false }
    }

    fn accept_ident(
        &mut self,
        connection: &mut Connection,
        ident: &ClientIdent,
        cookie: u64,
    ) -> Result<(), ConnectionError> {
        let lossless = self.policy == Policy::Peer;
        self.peer = ident.addrs.clone();
        self.peer_number = ident.number;
        (self.peer_global_seq, self.peer_global_seq_at) = (ident.global_seq, connection.received_at());
        self.features = ident.features_supported & self.identity.features_supported;
        self.client_cookie = ident.cookie;
        self.server_cookie = if lossless { cookie.max(1) } else { 0 };
        self.connect_seq = 0;
        self.in_seq = 0;
        // Ceph clients disconnect from a monitor that does not advertise the address that they dialled, which may
        // be a Service's or a translated one.
        let dialled = Some(ident.target).filter(|dialled| !lossless && dialled.socket.is_some());
        let dialled = dialled.filter(|dialled| !self.identity.addrs.0.contains(dialled));
        let addrs = AddrVec(self.identity.addrs.0.iter().copied().chain(dialled).collect());
        connection.send(&SessionFrame::ServerIdent(ServerIdent {
            addrs,
            number: self.identity.number.unwrap_or(-1),
            global_seq: self.global_seq.next_above(0),
            features_supported: self.identity.features_supported,
            features_required: self.identity.features_required,
            flags: if lossless { 0 } else { FLAG_LOSSY },
            cookie: self.server_cookie,
        }))
    }

    fn accept_reconnect(
        &mut self,
        connection: &mut Connection,
        reconnect: &Reconnect,
    ) -> Result<(), ConnectionError> {
        (self.peer_global_seq, self.peer_global_seq_at) = (reconnect.global_seq, connection.received_at());
        self.connect_seq = reconnect.connect_seq;
        self.queue.acknowledge_requeued(reconnect.msg_seq);
        connection.send(&SessionFrame::ReconnectOk { msg_seq: self.in_seq })
    }
}

/// Returns the sort key of `entity_addr_t` that both sides use: type, nonce, then the bytes of the socket address
/// (family, port, ..).
fn addr_sort_key(addrs: &AddrVec) -> Option<(u32, u32, Vec<u8>)> {
    let addr = SessionKey::of(addrs)?.addr();
    let mut bytes = Vec::new();
    match addr.socket? {
        std::net::SocketAddr::V4(v4) => {
            bytes.extend_from_slice(&[2]);
            bytes.extend_from_slice(&v4.port().to_be_bytes());
            bytes.extend_from_slice(&v4.ip().octets());
        }
        std::net::SocketAddr::V6(v6) => {
            bytes.extend_from_slice(&[10]);
            bytes.extend_from_slice(&v6.port().to_be_bytes());
            bytes.extend_from_slice(&v6.flowinfo().to_be_bytes());
            bytes.extend_from_slice(&v6.ip().octets());
        }
    }
    Some((addr.kind as u32, addr.nonce, bytes))
}
