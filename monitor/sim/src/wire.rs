//! The network of the wire mode: the daemon's sessions between monitors, over byte streams that are fragmented,
//! delayed and broken. [`crate::world`] moves the bytes.
//!
//! ```text
//!   core a -- Effect::Send --> Session(a, b) -- frames --> Line -- chunks, late, cut short --> Session(b, a) --> core b
//! ```
//!
//! Every message gets a sequence number in its data part, which the receiver removes. This lets the simulator check
//! that messages arrive in order, once, and without a gap unless a session was replaced in between.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use mon_types::entity::EntityType;
use mon_types::features::Features;
use mon_types::message::RawMessage;
use mon_wire::auth::{AuthMethod, Mode};
use mon_wire::{
    Connection, ConnectionError, Event, GlobalSeq, Identity, Limits, Policy, Secret, Session, SessionFrame,
    Side,
};

use crate::net::Link;
use crate::node;

/// Content of a stream.
#[derive(Debug, Clone)]
pub enum Chunk {
    /// Some bytes.
    Bytes(Bytes),
    /// The other side has closed.
    End,
}

/// One end of a connection.
#[derive(Debug)]
pub enum End {
    /// A connection in its handshake.
    Handshake(Box<Connection>),
    /// The connection belongs to this process's session with the other.
    Attached,
    /// Closed here.
    Gone,
}

/// A connection in the network: two streams of bytes.
#[derive(Debug)]
pub struct Line {
    /// The process that connected, and the other one.
    pub nodes: [usize; 2],
    /// Both ends.
    pub ends: [End; 2],
    /// When the last chunk for each end arrives.
    pub arrival: [Duration; 2],
    /// Bytes in flight to each end, in order. The event queue holds only their arrival times.
    pub flow: [VecDeque<Chunk>; 2],
    /// Number of arrivals that a cut link holds, for each end.
    pub held: [u32; 2],
    /// Number of arrivals that wait for a paused process.
    pub waiting: [u32; 2],
    /// Whether it is broken, so that nothing more can be sent.
    pub broken: bool,
}

/// A process's session with another.
#[derive(Debug)]
pub struct Peer {
    pub session: Session,
    pub line: Option<u64>,
    /// The ID of the current connection attempt, which becomes the ID of the connection.
    pub call: Option<u64>,
    /// Whether the process wants to stay connected.
    pub kept: bool,
    /// Failed attempts since it was last connected.
    pub failures: u32,
    /// The earliest scheduled timer, in simulated time.
    pub timer: Option<Duration>,
}

/// What a process has received from another.
#[derive(Debug, Default)]
struct Received {
    last: u64,
    in_session: bool,
}

/// See the module documentation.
#[derive(Debug)]
pub struct Wire {
    /// Whether frames are encrypted.
    pub mode: Mode,
    /// Sessions, by process and peer.
    pub peers: BTreeMap<Link, Peer>,
    /// Connections by ID.
    pub lines: BTreeMap<u64, Line>,
    next: u64,
    global_seqs: BTreeMap<usize, GlobalSeq>,
    sent: BTreeMap<Link, u64>,
    received: BTreeMap<Link, Received>,
}

impl Wire {
    /// Creates a network without sessions.
    #[must_use]
    pub fn new(mode: Mode) -> Self {
        Self {
            mode,
            peers: BTreeMap::new(),
            lines: BTreeMap::new(),
            next: 0,
            global_seqs: BTreeMap::new(),
            sent: BTreeMap::new(),
            received: BTreeMap::new(),
        }
    }

    /// Returns a new ID for a connection attempt.
    pub fn next_id(&mut self) -> u64 {
        self.next += 1;
        self.next
    }

    /// Returns a process's session with a peer, creating it if needed. `wall_ms` seeds the process's global
    /// sequence on first use.
    pub fn peer(&mut self, node: usize, peer: usize, wall_ms: u64) -> &mut Peer {
        let global_seq =
            self.global_seqs.entry(node).or_insert_with(|| GlobalSeq::starting_at(wall_ms)).clone();
        self.peers.entry((node, peer)).or_insert_with(|| {
            let identity = Identity {
                kind: EntityType::Mon,
                addrs: node::addrs(node),
                number: Some(node as i64),
                features_supported: node::identity(node).features.0,
                features_required: Features::REQUIRED_OF_MONS.0,
            };
            let (to, limits) = (node::addrs(peer), Arc::new(Limits::peer()));
            Peer {
                session: Session::new(Policy::Peer, Arc::new(identity), to, limits, global_seq),
                line: None,
                call: None,
                kept: false,
                failures: 0,
                timer: None,
            }
        })
    }

    /// Creates a connection between two processes.
    pub fn connect(&mut self, number: u64, from: usize, to: usize, now: [Duration; 2], at: Duration) {
        let end = |side, remote, now| {
            let remote = node::addrs(remote).0.first().copied().unwrap_or_default();
            let limits = Arc::new(Limits::peer());
            End::Handshake(Box::new(Connection::new(side, EntityType::Mon, remote, limits, now)))
        };
        let line = Line {
            nodes: [from, to],
            ends: [end(Side::Connector, to, now[0]), end(Side::Acceptor, from, now[1])],
            arrival: [at; 2],
            flow: [VecDeque::new(), VecDeque::new()],
            held: [0; 2],
            waiting: [0; 2],
            broken: false,
        };
        self.lines.insert(number, line);
    }

    /// Whether both are connected in a session.
    #[must_use]
    pub fn is_up(&self, a: usize, b: usize) -> bool {
        let stands = |line: &Line| !line.broken && line.ends.iter().all(|end| matches!(end, End::Attached));
        self.between(a, b).iter().any(|number| self.lines.get(number).is_some_and(stands))
    }

    /// Returns the IDs of the connections between two processes.
    #[must_use]
    pub fn between(&self, a: usize, b: usize) -> Vec<u64> {
        let lines = self.lines.iter();
        lines.filter(|(_, l)| l.nodes == [a, b] || l.nodes == [b, a]).map(|(number, _)| *number).collect()
    }

    /// Appends the link's next sequence number to a message.
    pub fn stamp(&mut self, link: Link, mut raw: RawMessage) -> RawMessage {
        let number = self.sent.entry(link).or_default();
        *number += 1;
        let mut data = BytesMut::from(&raw.data[..]);
        data.extend_from_slice(&number.to_le_bytes());
        raw.data = data.freeze();
        raw
    }

    /// Records that a session has connected. `resumed` means that it continues an earlier one.
    pub fn opened(&mut self, link: Link, resumed: bool) {
        self.received.entry(link).or_default().in_session &= resumed;
    }

    /// Removes and checks the sequence number of a message received over `link`.
    ///
    /// # Errors
    /// When the number is missing, repeated or out of order.
    pub fn take_stamp(&mut self, link: Link, mut raw: RawMessage) -> Result<RawMessage, String> {
        let split = raw.data.len().checked_sub(8).ok_or("a message lost its end")?;
        let number = raw.data.split_off(split);
        let number = u64::from_le_bytes(number[..].try_into().map_err(|_| "a message lost its end")?);
        let heard = self.received.entry(link).or_default();
        let last = std::mem::replace(&mut heard.last, number);
        if number <= last {
            return Err(format!("message {number} comes after {last}"));
        }
        if std::mem::replace(&mut heard.in_session, true) && number != last + 1 {
            return Err(format!("message {number} comes after {last} in one session"));
        }
        Ok(raw)
    }

    /// Drops the sessions of a process that has exited.
    pub fn forget(&mut self, node: usize) {
        self.peers.retain(|(whose, _), _| *whose != node);
        self.received.retain(|(_, whose), _| *whose != node);
        self.global_seqs.remove(&node);
    }
}

/// Result of a step of a handshake.
#[derive(Debug)]
pub enum Step {
    /// Waiting for the other side.
    Idle,
    Failed,
    /// Both sides are authenticated.
    Authenticated,
    /// The connecting side has identified its session.
    Ident(SessionFrame),
}

/// Runs one step of a handshake in which both sides trust each other. Authentication is tested in `monitor/cephx`.
pub fn step(connection: &mut Connection, mode: Mode) -> Step {
    loop {
        let Ok(event) = connection.poll_event() else { return Step::Failed };
        let answered = match event {
            None => return Step::Idle,
            Some(Event::Authenticated) => return Step::Authenticated,
            Some(Event::Frame(frame)) => return Step::Ident(frame),
            Some(event) => answer(connection, mode, event),
        };
        if answered.is_err() {
            return Step::Failed;
        }
    }
}

fn answer(connection: &mut Connection, mode: Mode, event: Event) -> Result<(), ConnectionError> {
    let session_key = Secret::new(vec![0x11; 16]);
    let secret = Secret::new(if mode == Mode::Secure { (0..64).collect() } else { Vec::new() });
    match event {
        Event::Hello(_) => connection.auth_request(AuthMethod::CEPHX, &[mode], Bytes::from_static(b"hello")),
        Event::AuthRequest(_) => {
            connection.auth_done(1, mode, Bytes::from_static(b"welcome"), &session_key, &secret)
        }
        Event::AuthDone(_) => connection.auth_complete(&session_key, &secret),
        Event::AuthRequestMore(_) | Event::AuthReplyMore(_) | Event::AuthBadMethod(_) => {
            Err(ConnectionError::OutOfTurn)
        }
        Event::Alive | Event::Authenticated | Event::Frame(_) => Ok(()),
    }
}
