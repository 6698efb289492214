//! Users: clients with caps and a session to one monitor at a time. They log in, send commands, subscribe,
//! disconnect, and reconnect to another monitor. They resend open requests with the same tids where the protocol
//! guarantees that this is safe. Everything that they receive is checked at once: replies match requests and arrive
//! once ([`answer`]), subscriptions start up to date and have no gaps ([`stream`]), and no user gets more than its
//! caps allow ([`caps_profile`]). An update precedes the reply to the write that caused it.

pub mod answer;
pub mod caps_profile;
pub mod stream;
pub mod user_op;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use mon_core::event::{ClientInfo, IdOrigin, SessionId};
use mon_types::addr::AddrVec;
use mon_types::entity::{EntityName, EntityType};
use mon_types::features::Features;
use mon_types::id::GlobalId;
use mon_types::message::Message;
use mon_types::release::Release;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use crate::history::{Key, Value};
use caps_profile::CapsProfile;
use stream::Stream;
use user_op::{Repeats, UserOp};

/// All users, and their shared state.
#[derive(Debug, Default)]
pub struct Users {
    pub list: Vec<User>,
    by_session: BTreeMap<SessionId, usize>,
    next_session: u64,
    next_tid: u64,
    /// The highest epoch of the monmap that a user has seen.
    pub map_epoch_seen: u64,
    /// A lower bound on the config key version of the newest acknowledged write.
    pub kv_acknowledged: u64,
    /// The keys of entities, as users have seen them.
    pub keys: BTreeMap<String, String>,
    /// Global IDs that were assigned.
    pub global_ids: BTreeSet<GlobalId>,
    /// Config values that a user tried to write without the caps for it.
    pub forbidden: BTreeSet<Value>,
    /// Number of replies checked.
    pub answered: u64,
    /// Whether monitors recognize a resent request by its tid. False in a quorum with a ceph-mon.
    pub detects_duplicates: bool,
}

#[derive(Debug)]
pub struct User {
    pub profile: CapsProfile,
    pub number: usize,
    /// The global ID, after the first login.
    pub global_id: Option<GlobalId>,
    /// The current session.
    pub link: Option<Link>,
    /// Open requests by tid.
    pub open: BTreeMap<u64, OpenRequest>,
    /// Requests to send again in the next session.
    pub to_resend: VecDeque<OpenRequest>,
    /// Subscriptions.
    pub streams: BTreeMap<String, Stream>,
    /// The last values of registers that it has seen, with their revisions.
    pub seen: BTreeMap<Key, (Option<Value>, u64)>,
    /// Number of its log entries.
    pub logged: u64,
    /// The last epoch of the monmap that it has seen.
    pub epoch: u64,
    /// Incremented for each scheduled turn, so that superseded turns are ignored.
    pub turn: u64,
}

/// A session, from the user's side.
#[derive(Debug, Clone)]
pub struct Link {
    pub session: SessionId,
    pub node: usize,
    /// The incarnation of the monitor's process.
    pub incarnation: u64,
    pub since: Duration,
    /// When the last message from the user arrives.
    pub arrival_at_monitor: Duration,
    /// When the last message for the user arrives.
    pub arrival_at_client: Duration,
}

/// A request.
#[derive(Debug, Clone)]
pub struct OpenRequest {
    pub tid: u64,
    pub op: UserOp,
    /// The message.
    pub message: Message,
    /// When it was first sent.
    pub invoked: Duration,
    pub sent: Duration,
    /// Whether an earlier copy may count as another request.
    pub is_duplicated: bool,
    /// The version of the key/value service when it was first sent.
    pub kv_version: u64,
    /// The highest epoch of the monmap that any user had seen by then.
    pub map_epoch_seen: u64,
}

impl Users {
    /// Creates users with random caps.
    pub fn new(count: usize, rng: &mut ChaCha8Rng) -> Self {
        let mut users = Self::default();
        for number in 0..count {
            // The first user has full caps, so that every run has all kinds of operations.
            let profile = if number == 0 {
                CapsProfile::Admin
            } else {
                CapsProfile::ALL[rng.random_range(0..CapsProfile::ALL.len())]
            };
            users.list.push(User {
                profile,
                number,
                global_id: None,
                link: None,
                open: BTreeMap::new(),
                to_resend: VecDeque::new(),
                streams: BTreeMap::new(),
                seen: BTreeMap::new(),
                logged: 0,
                epoch: 0,
                turn: 0,
            });
        }
        users
    }

    /// Returns the user of a session, if the session still exists.
    #[must_use]
    pub fn owner(&self, session: SessionId) -> Option<usize> {
        self.by_session.get(&session).copied()
    }

    pub fn open(&mut self, user: usize, node: usize, life: u64, now: Duration) -> SessionId {
        self.next_session += 1;
        let session = SessionId(self.next_session);
        self.by_session.insert(session, user);
        self.list[user].link = Some(Link {
            session,
            node,
            incarnation: life,
            since: now,
            arrival_at_monitor: now,
            arrival_at_client: now,
        });
        session
    }

    /// Disconnects a user. Requests that may be resent are kept. The others are returned, and their outcome stays
    /// unknown.
    pub fn close(&mut self, user: usize) -> Vec<OpenRequest> {
        let this = &mut self.list[user];
        if let Some(link) = this.link.take() {
            self.by_session.remove(&link.session);
        }
        let may_ask_again =
            |asked: &OpenRequest| this.profile.permits(&asked.op) && asked.op.repeats() != Repeats::Never;
        let open = std::mem::take(&mut this.open).into_values();
        let (again, lost): (Vec<_>, Vec<_>) = open.partition(may_ask_again);
        this.to_resend.extend(again);
        let forgotten = if self.detects_duplicates { Vec::new() } else { self.drop_unsafe_retries(user) };
        forgotten.into_iter().chain(lost).collect()
    }

    /// Records that monitors will not recognize a user's resent requests. Returns those that are then unsafe to
    /// resend, whose outcome stays unknown.
    pub fn drop_unsafe_retries(&mut self, user: usize) -> Vec<OpenRequest> {
        let again = &mut self.list[user].to_resend;
        let safe = |asked: &OpenRequest| asked.op.repeats() == Repeats::Always;
        let (kept, lost): (Vec<_>, Vec<_>) = std::mem::take(again).into_iter().partition(safe);
        again.extend(kept.into_iter().map(|asked| OpenRequest { is_duplicated: true, ..asked }));
        lost
    }

    /// Returns a new tid.
    pub fn tid(&mut self) -> u64 {
        self.next_tid += 1;
        self.next_tid
    }
}

impl User {
    #[must_use]
    pub fn entity(&self) -> EntityName {
        EntityName::new(EntityType::Client, format!("user{}", self.number))
    }

    /// Returns the client info that the handshake would produce.
    #[must_use]
    pub fn info(&self) -> ClientInfo {
        let socket: std::net::SocketAddr = ([10, 1, 0, self.number as u8], 40_000).into();
        ClientInfo {
            entity: self.entity(),
            con_type: self.entity().kind,
            global_id: self.global_id.unwrap_or(GlobalId(0)),
            id_origin: IdOrigin::New,
            caps: self.profile.caps(),
            addrs: AddrVec::msgr2(socket),
            socket: Some(socket),
            features: Features::all(Release::Tentacle).0,
            used_pending_key: None,
            challenge: 0,
        }
    }
}
