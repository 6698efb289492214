//! Ceph's msgr2.1 as a state machine: bytes in, bytes and events out; no sockets, no clock, no tokio.
//!
//! The payloads of auth methods and messages are opaque. Time is a [`Duration`](std::time::Duration) on the
//! driver's monotonic clock, and randomness is passed in.
//!
//! # How a driver uses it
//! **A connection, either side.** Connect or accept a socket (set `TCP_NODELAY`), create a [`Connection`], then
//! repeat until an error:
//! 1. [`Connection::poll_event`] until `None`; answer `Hello` and `Auth*` events with the `auth_*` calls (on
//!    the accepting side an answer may be given later; poll again after it).
//! 2. [`Connection::poll_transmit`] until `None`, writing to the socket.
//! 3. Wait for bytes ([`Connection::handle_bytes`]) or the time that [`Connection::poll_timeout`] names
//!    ([`Connection::handle_timeout`]).
//!
//! After [`Event::Authenticated`] the connection is handed to a [`Session`], and from then on the same three
//! steps are done with the session's methods of the same names:
//! * connecting side: [`Session::attach_outgoing`];
//! * accepting side: keep polling until [`Event::Frame`] delivers a `ClientIdent` or `Reconnect`, then find the
//!   session by the ident's addresses ([`SessionKey::of`] for a peer, a fresh [`Session`] for a client) and call
//!   [`Session::attach_incoming`]. It may decline and return the connection. In that case keep polling it: a peer
//!   that was asked to reset sends another ident.
//!
//! **A session** has a [`Policy`]. Sessions with clients are lossy and close with their connection
//! ([`SessionEvent::Closed`]). A session with a monitor outlives connections. When one breaks
//! ([`SessionEvent::Down`]; call [`Session::handle_lost`] when the socket closes), the session must be reconnected:
//! whenever [`Session::poll_dial`] requests it, open a connection, authenticate it and attach it, or call
//! [`Session::handle_dial_failed`]. Messages passed to [`Session::send`] arrive once and in order as long as
//! neither process loses the session state.
//!
//! **msgr1** is served to clients only, by [`msgr1::Session`].

pub mod auth;
mod banner;
pub mod bug;
mod connection;
mod crypto;
pub mod frame;
pub mod ident;
mod keepalive;
pub mod limits;
pub mod msgr1;
pub mod session;
mod session_frame;
pub mod tag;

pub use banner::BannerError;
pub use connection::{Connection, ConnectionError, Event, Side};
pub use crypto::{CipherError, Secret};
pub use limits::Limits;
pub use session::{
    GlobalSeq, Identity, Incoming, OpenedPeer, Policy, Session, SessionError, SessionEvent, SessionKey,
};
pub use session_frame::SessionFrame;
