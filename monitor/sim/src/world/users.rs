//! Messages between users and processes. Their connections are ordered, and close when either side exits. Network
//! faults between monitors do not affect them. Users disconnect by themselves.

use std::time::Duration;

use mon_core::effect::Effect;
use mon_core::event::{Event, RequestId, SessionId};
use mon_types::id::{GlobalId, Version};
use mon_types::message::{Envelope, MMonSubscribe, Message, SubscribeItem};
use mon_types::release::Release;
use rand::RngExt;

use super::{SimEvent, World};
use crate::history::{Action, Operation, Outcome};
use crate::node::name;
use crate::process::Process;
use crate::users::stream::Stream;
use crate::users::user_op::{UserOp, choose};
use crate::users::{OpenRequest, Users};

/// First request ID for global ID requests, above those of the simulator.
const GLOBAL_IDS: u64 = 1 << 40;
/// First client index of users in the history, above those of sessionless clients.
const IN_HISTORY: usize = 1000;
/// Limit of a user's open requests.
const OPEN_MAX: usize = 4;
/// How long a user waits before it tries another monitor, at most. Without a quorum, monitors close sessions after 5 s.
const SESSION_TIMEOUT: Duration = Duration::from_secs(12);
/// The topic that users repeatedly subscribe to one time.
const ONCE: &str = "kv:r/2";
/// Time limit for replies in a cluster without faults.
const HEALTHY_REPLY_TIMEOUT: Duration = Duration::from_secs(25);

/// A message to a user or a daemon.
#[derive(Debug)]
pub(super) enum Delivery {
    Message(Box<Envelope>),
    GlobalId(Option<GlobalId>),
    Closed,
}

impl<P: Process> World<P> {
    pub(super) fn create_users(&mut self) {
        self.users = Users::new(self.plan.users, &mut self.rng);
        self.users.detects_duplicates = !self.plan.config.ceph_mon_rule;
        for user in 0..self.plan.users {
            let after = self.random_duration((0, 2_000_000));
            self.next_turn(user, after);
        }
    }

    fn next_turn(&mut self, user: usize, after: Duration) {
        let this = &mut self.users.list[user];
        this.turn += 1;
        let turn = this.turn;
        self.schedule(self.now + after, SimEvent::User { user, turn });
    }

    /// Runs a user's next operation.
    pub(super) fn user_turn(&mut self, user: usize, turn: u64) {
        if self.users.list[user].turn != turn {
            return;
        }
        let rest = self.plan.think_time_max.as_micros() as u64;
        let pause = self.random_duration((1_000, rest.max(2_000)));
        let this = &self.users.list[user];
        let Some(link) = this.link.clone() else {
            self.log_in(user);
            return self.next_turn(user, pause + Duration::from_millis(50));
        };
        if this.global_id.is_none() {
            // The user waits for its handshake, but not for long.
            match self.now > link.since + Duration::from_secs(6) {
                true => self.disconnect_user(user),
                false => return self.next_turn(user, Duration::from_millis(500)),
            }
            return self.next_turn(user, pause);
        }
        let waited = this.open.values().map(|asked| asked.sent).min();
        if self.faults_ended {
            // Without one of its ceph-mons, a quorum waits for old leases again after each spare has joined.
            let waits = if self.plan.config.ceph_mon_rule { self.plan.spares as u32 } else { 0 };
            let timeout = HEALTHY_REPLY_TIMEOUT + self.plan.config.lease * waits;
            if waited.is_some_and(|since| self.now > since + timeout) {
                let asked = format!("{:?}", this.open.values().next().map(|asked| &asked.op));
                return self.violate("liveness: answers", format!("user {user} has no answer to {asked}"));
            }
            return self.next_turn(user, Duration::from_millis(500));
        }
        let hasty = self.rng.random_bool(self.plan.focus.disconnect_probability());
        if hasty || waited.is_some_and(|since| self.now > since + SESSION_TIMEOUT) {
            self.disconnect_user(user);
        } else if self.users.list[user].open.len() < OPEN_MAX {
            match self.rng.random_range(0..12) {
                0 => self.subscribe_some(user),
                _ => self.send_random_request(user),
            }
        }
        self.next_turn(user, pause);
    }

    pub(super) fn is_member(&self, node: usize) -> bool {
        let leader = self.leader().and_then(|leader| self.nodes[leader].core());
        leader.is_none_or(|leader| leader.consensus().monmap().rank_of(&name(node)).is_some())
    }

    /// Opens a session with a random monitor. The first time, and sometimes later, this needs a new global ID.
    fn log_in(&mut self, user: usize) {
        let node = self.rng.random_range(0..self.nodes.len());
        // In the last phase they use the monmap, as real clients do; before that they try any machine.
        if self.nodes[node].process.is_none() || self.faults_ended && !self.is_member(node) {
            return;
        }
        let (life, now) = (self.nodes[node].incarnation, self.now);
        let session = self.users.open(user, node, life, now);
        if self.rng.random_bool(self.plan.focus.new_id_probability()) {
            self.users.list[user].global_id = None;
            for asked in self.users.drop_unsafe_retries(user) {
                self.record_operation(user, &asked, Outcome::Unknown);
            }
        }
        match self.users.list[user].global_id {
            Some(_) => self.open_user_session(user),
            None => {
                let request = RequestId(GLOBAL_IDS + session.0);
                self.send_as_user(user, Event::GlobalIdRequested { request });
            }
        }
    }

    /// Completes the handshake: resends open requests and resumes subscriptions.
    fn open_user_session(&mut self, user: usize) {
        let this = &self.users.list[user];
        let Some(session) = this.link.as_ref().map(|link| link.session) else { return };
        let client = this.info();
        self.send_as_user(user, Event::ClientOpened { session, client: client.into() });
        if !self.users.list[user].streams.is_empty() {
            self.subscribe(user, None);
        }
        while let Some(asked) = self.users.list[user].to_resend.pop_front() {
            self.send_user_request(user, asked);
        }
    }

    /// Disconnects a user without waiting for open requests.
    pub(super) fn disconnect_user(&mut self, user: usize) {
        if let Some(session) = self.users.list[user].link.as_ref().map(|link| link.session) {
            self.send_as_user(user, Event::ClientClosed { session });
        }
        self.unlink(user);
    }

    fn unlink(&mut self, user: usize) {
        for asked in self.users.close(user) {
            self.record_operation(user, &asked, Outcome::Unknown);
        }
    }

    fn record_operation(&mut self, user: usize, asked: &OpenRequest, outcome: Outcome) {
        let Some((key, action)) = asked.op.on_register() else { return };
        if !self.users.list[user].profile.permits(&asked.op) {
            return;
        }
        // In a quorum with a ceph-mon no results are kept. A forwarded swap is repeated under the next leader, and
        // may then conflict with its own effect.
        let outcome = match outcome {
            Outcome::Differed if self.plan.config.ceph_mon_rule => Outcome::Unknown,
            outcome => outcome,
        };
        let (client, invoked, returned) = (IN_HISTORY + user, asked.invoked, self.now);
        self.clients.history.push(Operation { client, key, action, invoked, returned, outcome });
    }

    fn send_random_request(&mut self, user: usize) {
        let value = self.clients.fresh_value();
        let epoch = self.invariants.committed().map_epoch();
        let (keys, ticket) = (self.plan.keys, self.rng.random_range(self.plan.focus.ops()));
        let this = &mut self.users.list[user];
        let (op, message) = choose(this, ticket, keys, value, epoch, &mut self.rng);
        let permitted = self.users.list[user].profile.permits(&op);
        if let (false, UserOp::Kv { action: Action::Write(value) | Action::Swap(_, value), .. }) =
            (permitted, &op)
        {
            self.users.forbidden.insert(*value);
        }
        let asked = OpenRequest {
            tid: self.users.tid(),
            op,
            message,
            invoked: self.now,
            sent: self.now,
            is_duplicated: false,
            kv_version: self.invariants.committed().kv_last(),
            map_epoch_seen: self.users.map_epoch_seen,
        };
        self.send_user_request(user, asked);
    }

    fn send_user_request(&mut self, user: usize, mut asked: OpenRequest) {
        let this = &mut self.users.list[user];
        let Some(session) = this.link.as_ref().map(|link| link.session) else { return };
        asked.sent = self.now;
        let message = Envelope { tid: asked.tid, message: asked.message.clone() }.into();
        // Log entries and version requests without the caps for them get no reply; one would be a violation.
        if !matches!(asked.op, UserOp::Log | UserOp::MapVersion) || this.profile.permits(&asked.op) {
            this.open.insert(asked.tid, asked);
        }
        self.send_as_user(user, Event::from_client(session, message, Release::Tentacle));
    }

    fn subscribe_some(&mut self, user: usize) {
        let name = ["monmap", "kv:", "kv:r", "kv:r/1", "log-info", ONCE][self.rng.random_range(0..6)];
        let this = &mut self.users.list[user];
        if name != "kv:" || this.profile != crate::users::caps_profile::CapsProfile::OneKey {
            // An existing subscription continues. Subscribing again would start it from the user's last message.
            if this.streams.get(name).is_none_or(|stream| stream.over) {
                this.streams.insert(name.into(), Stream { once: name == ONCE, ..Stream::default() });
                self.subscribe(user, Some(name));
            }
        }
    }

    /// Subscribes to one topic or all, starting at the first version not yet received.
    fn subscribe(&mut self, user: usize, only: Option<&str>) {
        let this = &mut self.users.list[user];
        for (_, stream) in this.streams.iter_mut().filter(|(name, _)| only.is_none_or(|only| only == *name)) {
            stream.kv_acknowledged = self.users.kv_acknowledged;
            stream.is_established = false;
        }
        let Some(session) = this.link.as_ref().map(|link| link.session) else { return };
        let item =
            |stream: &Stream| SubscribeItem { start: Version(stream.next), flags: u8::from(stream.once) };
        let streams = this.streams.iter().filter(|(_, stream)| !stream.over);
        let streams = streams.filter(|(name, _)| only.is_none_or(|only| only == *name));
        let what = streams.map(|(name, stream)| (name.clone(), item(stream))).collect();
        let message = MMonSubscribe { what, hostname: String::new() };
        self.send_as_user(user, Event::ClientMessage { session, message: message.into() });
    }

    fn send_as_user(&mut self, user: usize, event: Event) {
        let delay = self.random_duration(self.plan.latencies.delay);
        let Some(link) = &mut self.users.list[user].link else { return };
        link.arrival_at_monitor = link.arrival_at_monitor.max(self.now + delay);
        let (node, life, at) = (link.node, link.incarnation, link.arrival_at_monitor);
        self.schedule(at, SimEvent::Session { node, incarnation: life, event: Box::new(event) });
    }

    /// Delivers a message of a process to a session.
    pub(super) fn reply(&mut self, node: usize, effect: Effect) {
        let (session, word) = match effect {
            Effect::Reply { session, message, .. } => {
                self.check(|invariants, nodes| invariants.replied(nodes, node, &message));
                (session, Delivery::Message(message))
            }
            Effect::CloseSession { session } => (session, Delivery::Closed),
            Effect::GlobalId { request, id } => {
                (SessionId(request.0.saturating_sub(GLOBAL_IDS)), Delivery::GlobalId(id))
            }
            _ => return,
        };
        let Some(user) = self.users.owner(session) else { return self.send_to_daemon(session, word) };
        if let Delivery::Message(envelope) = &word
            && let Message::MonCommandAck(ack) = &envelope.message
            && let Err(what) = self.users.check_sent_ack(user, envelope.tid, ack, self.invariants.committed())
        {
            self.violate("acknowledged", format!("{}: {what}", name(node)));
        }
        self.send_to_user(user, session, word);
    }

    fn send_to_user(&mut self, user: usize, session: SessionId, word: Delivery) {
        let delay = self.random_duration(self.plan.latencies.delay);
        let Some(link) = &mut self.users.list[user].link else { return };
        link.arrival_at_client = link.arrival_at_client.max(self.now + delay);
        let at = link.arrival_at_client;
        self.schedule(at, SimEvent::ToUser { user, session, delivery: Box::new(word) });
    }

    /// Closes the user sessions of a process that has exited.
    pub(super) fn close_user_sessions(&mut self, node: usize) {
        for user in 0..self.users.list.len() {
            let link = self.users.list[user].link.as_ref().filter(|link| link.node == node);
            if let Some(session) = link.map(|link| link.session) {
                self.send_to_user(user, session, Delivery::Closed);
            }
        }
    }

    pub(super) fn deliver_to_user(&mut self, user: usize, session: SessionId, word: Delivery) {
        if self.users.owner(session) != Some(user) {
            return;
        }
        match word {
            Delivery::Closed => self.unlink(user),
            Delivery::GlobalId(None) => self.disconnect_user(user),
            Delivery::GlobalId(Some(id)) => {
                if !self.users.global_ids.insert(id) {
                    return self.violate("global ids", format!("{id:?} is handed out twice"));
                }
                self.users.list[user].global_id = Some(id);
                self.open_user_session(user);
            }
            Delivery::Message(envelope) => {
                self.trace.mix(envelope.tid);
                self.trace.line(self.now, || {
                    let text: String = format!("{envelope:?}").chars().take(300).collect();
                    format!("user {user} <- {text}")
                });
                if let Err((property, what)) = self.handle_user_message(user, *envelope) {
                    let (profile, property) = (self.users.list[user].profile, property);
                    self.violate(property, format!("user {user}, {profile:?}: {what}"));
                }
            }
        }
    }

    fn handle_user_message(&mut self, user: usize, envelope: Envelope) -> Result<(), (&'static str, String)> {
        let Envelope { tid, message } = envelope;
        match message {
            Message::MonCommandAck(ack) => {
                let (asked, meaning) =
                    self.users.handle_ack(user, tid, &ack).map_err(|what| ("answers", what))?;
                if ack.code == 0 {
                    let checked =
                        self.users.check_update_came_first(user, &asked, self.invariants.committed());
                    checked.map_err(|what| ("update before reply", what))?;
                }
                if let Some(outcome) = meaning {
                    self.record_operation(user, &asked, outcome);
                }
                Ok(())
            }
            Message::MonGetVersionReply(reply) => {
                let committed = self.invariants.committed();
                self.users.handle_version(user, &reply, committed).map_err(|what| ("versions", what))
            }
            Message::LogAck(_) => {
                let committed = self.invariants.committed();
                self.users.handle_log_ack(user, tid, committed).map_err(|what| ("answers", what))
            }
            Message::KvData(_) | Message::MonMap(_) | Message::Log(_) => {
                self.handle_subscription_update(user, &message).map_err(|what| ("streams", what))
            }
            other => Err(("answers", format!("{} was not requested", other.name()))),
        }
    }

    fn handle_subscription_update(&mut self, user: usize, message: &Message) -> Result<(), String> {
        let committed = self.invariants.committed();
        let this = &mut self.users.list[user];
        let profile = this.profile;
        let name = match message {
            Message::KvData(update) => format!("kv:{}", update.prefix),
            Message::MonMap(_) => "monmap".into(),
            _ => "log-info".into(),
        };
        let Some(stream) = this.streams.get_mut(&name).filter(|_| profile.may_subscribe(&name)) else {
            return Err(format!("{name} was not subscribed to, or is not permitted"));
        };
        if stream.over {
            return Err(format!("{name} was subscribed to one time, but was sent again"));
        }
        stream.over = stream.once;
        match message {
            Message::KvData(update) => stream.handle_kv(update, profile, committed),
            Message::Log(update) => stream.handle_log(update, committed),
            Message::MonMap(update) => {
                let epoch = stream.handle_monmap(update, committed)?;
                self.users.map_epoch_seen = self.users.map_epoch_seen.max(epoch);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Returns what a user is still waiting for in a cluster without faults.
    pub(super) fn users_waiting_for(&self) -> Option<String> {
        let committed = self.invariants.committed();
        for user in &self.users.list {
            let number = user.number;
            if user.link.is_none() || user.global_id.is_none() {
                return Some(format!("user {number} has no session"));
            }
            if let Some(asked) = user.open.values().next() {
                return Some(format!("user {number} has no answer to {:?}", asked.op));
            }
            let lacks = |(name, stream): &(&String, &Stream)| {
                user.profile.may_subscribe(name) && stream.is_behind(name, user.profile, committed)
            };
            if let Some((name, stream)) = user.streams.iter().find(lacks) {
                return Some(format!("user {number} has {name} before {} only", stream.next));
            }
        }
        None
    }

    /// Returns a description of any value that was written without the caps for it.
    pub(super) fn unauthorized_write(&self) -> Option<String> {
        let values = self.invariants.committed().kv.values().flatten();
        values.into_iter().find_map(|(key, value)| {
            let number: u64 = std::str::from_utf8(value.as_ref()?).ok()?.parse().ok()?;
            let forbidden = self.users.forbidden.contains(&crate::history::Value(number));
            forbidden.then(|| format!("{key} was set to {number} without the caps for it"))
        })
    }
}
