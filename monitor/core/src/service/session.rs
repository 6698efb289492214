//! Sessions with clients, OSDs, MDSs and mgrs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use mon_types::id::{MapEpoch, Version};
use mon_types::message::Message;

use super::config::{CrushIndex, EntityLocation};
use super::request::Requester;
use crate::event::SessionId;

#[derive(Debug, Clone)]
pub(crate) struct Session {
    pub(crate) requester: Arc<Requester>,
    /// Subscriptions by name.
    pub(crate) subscriptions: BTreeMap<String, Subscription>,
    /// The last content that was sent, for topics that are sent only when they differ.
    pub(crate) last_sent: BTreeMap<&'static str, Vec<Message>>,
    /// The last epoch in the latest OSD map message that the client requested.
    pub(crate) osdmap_sent: MapEpoch,
    /// When the client last asked for a newer OSD map than its own.
    pub(crate) osdmap_asked_at: Option<Duration>,
    /// Number of unanswered operations.
    pub(crate) operations: usize,
    /// Time of the client's last message.
    pub(crate) last_seen: Duration,
    /// The host name that the client reported.
    pub(crate) hostname: String,
    /// The CRUSH location that config masks are matched against.
    pub(crate) location: EntityLocation,
}

/// One subscription.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Subscription {
    /// The first version that the client does not have.
    pub(crate) next: Version,
    /// Whether the subscription ends after the first update.
    pub(crate) onetime: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Sessions {
    by_id: BTreeMap<SessionId, Session>,
    /// For each service, the sessions that have ever subscribed to it, so that a commit need not scan thousands of
    /// others.
    subscribers: BTreeMap<&'static str, BTreeSet<SessionId>>,
    /// The sessions over msgr1.
    msgr1: BTreeSet<SessionId>,
}

impl Sessions {
    pub(crate) fn open(&mut self, id: SessionId, requester: Requester, now: Duration) {
        if requester.uses_msgr1() {
            self.msgr1.insert(id);
        }
        let session = Session {
            requester: Arc::new(requester),
            subscriptions: BTreeMap::new(),
            last_sent: BTreeMap::new(),
            osdmap_sent: MapEpoch(0),
            osdmap_asked_at: None,
            operations: 0,
            last_seen: now,
            hostname: String::new(),
            location: EntityLocation::default(),
        };
        self.by_id.insert(id, session);
    }

    pub(crate) fn close(&mut self, id: SessionId) -> Option<Session> {
        self.subscribers.values_mut().for_each(|sessions| _ = sessions.remove(&id));
        self.msgr1.remove(&id);
        self.by_id.remove(&id)
    }

    pub(crate) fn find(&self, id: SessionId) -> Option<&Session> {
        self.by_id.get(&id)
    }

    pub(crate) fn find_mut(&mut self, id: SessionId) -> Option<&mut Session> {
        self.by_id.get_mut(&id)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (SessionId, &Session)> {
        self.by_id.iter().map(|(id, session)| (*id, session))
    }

    pub(crate) fn note_subscriber(&mut self, service: &'static str, id: SessionId) {
        self.subscribers.entry(service).or_default().insert(id);
    }

    /// Returns each of these services with the sessions that may have a subscription to it.
    pub(crate) fn subscribers(
        &self,
        is_wanted: impl Fn(&str) -> bool,
    ) -> impl Iterator<Item = (&'static str, SessionId, &Session)> {
        let wanted = self.subscribers.iter().filter(move |(service, _)| is_wanted(service));
        wanted.flat_map(|(service, ids)| ids.iter().filter_map(|id| Some((*service, *id, self.find(*id)?))))
    }

    /// Updates CRUSH locations after the CRUSH map changed. A session that moved gets its configuration again.
    pub(crate) fn relocate(&mut self, crush: &CrushIndex) {
        for session in self.by_id.values_mut() {
            let Some(subscription) = session.subscriptions.get_mut("config") else { continue };
            let place = crush.locate(&session.requester.entity, &session.hostname);
            if place != session.location {
                session.location = place;
                subscription.next = Version(0);
            }
        }
    }

    pub(crate) fn count(&self) -> usize {
        self.by_id.len()
    }

    pub(crate) fn count_msgr1(&self) -> usize {
        self.msgr1.len()
    }

    /// Returns the sessions that have been idle for longer than `timeout`.
    pub(crate) fn timed_out(&self, now: Duration, timeout: Duration) -> Vec<SessionId> {
        let late = |session: &Session| now.saturating_sub(session.last_seen) > timeout;
        self.iter().filter(|(_, session)| late(session)).map(|(id, _)| id).collect()
    }

    pub(crate) fn ids(&self) -> Vec<SessionId> {
        self.by_id.keys().copied().collect()
    }
}
