//! Reads old OSD maps, and encodes maps for older peers, in jobs, one job at a time. Sessions take turns.
//!
//! A rack that returns after an outage needs thousands of maps for each of its OSDs. Heartbeats and commands must
//! not wait for those reads.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use mon_types::encode::DecodeError;
use mon_types::features::Features;
use mon_types::id::{MapEpoch, Version};
use mon_types::message::Message;

use super::Operations;
use super::fair_queue::{FairQueue, Lane};
use crate::cx::Cx;
use crate::effect::{Effect, Halt, Level};
use crate::event::SessionId;
use crate::job::MapAnswer;
use crate::service::osd::{self, MapQuery};
use crate::service::request::Answer;

/// The number of queries that a job is offered.
const QUERIES_MAX: usize = 64;
/// The number of `MMonGetOSDMap` among them, of which one session can send thousands.
const REQUESTS_MAX: usize = 4;
/// Minimum time between warnings about maps that cannot be rebuilt, which daemons request again at once.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(super) struct OldMaps {
    /// The waiters whose turn has come.
    queue: VecDeque<Waiter>,
    later: FairQueue<Waiter>,
    /// The sessions in both. A session waits at most once as a subscriber, and once as a lagging daemon.
    subscribers: BTreeSet<SessionId>,
    lagging: BTreeMap<SessionId, MapEpoch>,
    /// The queries of the running job, one for each of the first waiters.
    reading: Option<Vec<MapQuery>>,
    /// The earliest time for the next warning about a map that cannot be rebuilt.
    next_warning: Duration,
}

#[derive(Debug, Clone, Copy)]
enum Waiter {
    Subscriber(SessionId),
    /// A daemon whose message showed that it has an old map.
    Lagging(SessionId),
    /// The next `MMonGetOSDMap` of `Reads::osdmaps`.
    Request,
}

impl OldMaps {
    pub(super) fn enqueue_subscriber(&mut self, lane: Lane, session: SessionId) {
        if self.subscribers.insert(session) {
            self.later.push(lane, Waiter::Subscriber(session));
        }
    }

    pub(super) fn enqueue_lagging(&mut self, lane: Lane, session: SessionId, from: MapEpoch) {
        if self.lagging.insert(session, from).is_none() {
            self.later.push(lane, Waiter::Lagging(session));
        }
    }

    /// Discards the result of the running job, because a sync may replace the store. Requests are submitted again.
    pub(super) fn quorum_lost(&mut self) {
        self.queue.retain(|waiter| !matches!(waiter, Waiter::Request));
        self.reading.iter_mut().for_each(Vec::clear);
    }

    /// Logs that a reply ends before `epoch`: one warning per interval, and debug lines in between.
    fn log_undecodable(&mut self, cx: &mut Cx<'_>, epoch: Version, error: &DecodeError) {
        let is_due = cx.now.mono >= self.next_warning;
        if is_due {
            self.next_warning = cx.now.mono + WARNING_INTERVAL;
        }
        let text = format!(
            "a reply of OSD maps ends before epoch {epoch}: its pruned map cannot be rebuilt: {error}"
        );
        cx.out.log(if is_due { Level::Warn } else { Level::Debug }, text);
    }
}

impl Operations {
    /// Starts a job for the first waiters, unless one is running.
    pub(super) fn read_old_maps(&mut self, cx: &mut Cx<'_>) {
        if self.old_maps.reading.is_some() || !self.may_serve_maps() {
            return;
        }
        self.admit_map_waiters();
        if self.old_maps.queue.is_empty() {
            return;
        }
        let mut requests = 0;
        let queries = self.old_maps.queue.iter().take(QUERIES_MAX).map(|waiter| {
            let query = self.map_query(*waiter, requests);
            requests += usize::from(matches!(waiter, Waiter::Request));
            query
        });
        let queries: Vec<MapQuery> = queries.collect();
        let job = MapQuery::job(&self.state.read(cx).view, queries.clone());
        self.old_maps.reading = Some(queries);
        cx.out.push(Effect::Compute(job));
    }

    fn admit_map_waiters(&mut self) {
        while self.reads.osdmaps.len() < REQUESTS_MAX
            && let Some(operation) = self.reads.later_osdmaps.pop()
        {
            if self.has_waiting_requester(&operation) {
                self.reads.osdmaps.push_back(operation);
                self.old_maps.queue.push_back(Waiter::Request);
            }
        }
        while self.old_maps.queue.len() < QUERIES_MAX
            && let Some(waiter) = self.old_maps.later.pop()
        {
            self.old_maps.queue.push_back(waiter);
        }
    }

    /// Sends the maps that a job has read, and starts the next job.
    pub(super) fn send_old_maps(
        &mut self,
        cx: &mut Cx<'_>,
        answers: Vec<Option<MapAnswer>>,
    ) -> Result<(), Halt> {
        // No job starts until all answers are matched with their waiters.
        let queries = self.old_maps.reading.replace(Vec::new()).unwrap_or_default();
        let first = self.state.maps.osd.versions.first;
        for (query, answer) in queries.into_iter().zip(answers) {
            let Some(waiter) = self.old_maps.queue.pop_front() else { break };
            let is_current = self.map_query(waiter, 0) == query;
            // An OSD may know of a trim already. Tentacle then aborts on a full map that is older than the trim bound
            // (`OSD::track_pools_and_pg_num_changes`).
            let answer = answer.filter(|answer| answer.messages.iter().all(|it| has_trim_bound(it, first)));
            let MapAnswer { mut messages, undecodable } = match answer {
                _ if !is_current => MapAnswer::default(),
                Some(answer) => answer,
                // The map was trimmed meanwhile, or is not written yet. Only this read can prove damage.
                None => query.answer(&self.state.read(cx).view)?,
            };
            if let Some((epoch, error)) = undecodable {
                self.old_maps.log_undecodable(cx, epoch, &error);
            }
            for message in &mut messages {
                if let Message::OsdMap(maps) = message {
                    maps.newest_map = self.osdmap().epoch.0;
                }
            }
            match waiter {
                Waiter::Subscriber(id) => {
                    self.old_maps.subscribers.remove(&id);
                    match messages.is_empty() {
                        true => self.update_subscriber(cx, id, osd::OSDMAP_TOPIC)?,
                        false => self.send_update(cx, id, osd::OSDMAP_TOPIC, messages),
                    }
                }
                Waiter::Lagging(_) if !is_current => self.old_maps.queue.push_back(waiter),
                Waiter::Lagging(id) => {
                    self.old_maps.lagging.remove(&id);
                    let Some(session) = self.state.sessions.find_mut(id) else { continue };
                    for message in messages {
                        session.osdmap_sent = osd::last_epoch_in(&message).unwrap_or(session.osdmap_sent);
                        cx.out.reply(id, message.with_tid(0), None);
                    }
                }
                Waiter::Request => {
                    let Some(operation) = self.reads.osdmaps.pop_front() else { continue };
                    let answer =
                        messages.pop().map_or(Answer::Nothing, |maps| Answer::Message(Box::new(maps)));
                    self.deliver(cx, &operation, answer);
                }
            }
        }
        self.old_maps.reading = None;
        self.read_old_maps(cx);
        Ok(())
    }

    /// Returns what a waiter needs now. `requests` is the number of `Waiter::Request` before it.
    fn map_query(&self, waiter: Waiter, requests: usize) -> MapQuery {
        let query = match waiter {
            Waiter::Subscriber(id) => self.state.sessions.find(id).and_then(|session| {
                let wanted = session.subscriptions.get(osd::OSDMAP_TOPIC)?;
                Some(MapQuery::From(Features(session.requester.features), wanted.next))
            }),
            Waiter::Lagging(id) => self.state.sessions.find(id).and_then(|session| {
                let from =
                    osd::first_to_send(self.osdmap(), *self.old_maps.lagging.get(&id)?, session.osdmap_sent)?;
                Some(MapQuery::From(Features(session.requester.features), Version(from.0.max(1).into())))
            }),
            Waiter::Request => self.reads.osdmaps.get(requests).and_then(|operation| {
                let Message::MonGetOsdMap(request) = &operation.message else { return None };
                self.has_waiting_requester(operation).then(|| MapQuery::ranges(&operation.requester, request))
            }),
        };
        query.unwrap_or(MapQuery::Nothing)
    }
}

/// Returns whether a message was built while `first` was the oldest stored epoch.
fn has_trim_bound(message: &Message, first: Version) -> bool {
    matches!(message, Message::OsdMap(maps) if u64::from(maps.cluster_osdmap_trim_lower_bound) == first.0)
}
