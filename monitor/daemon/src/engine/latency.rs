//! Measurement of command and commit latency.

use std::collections::BTreeMap;
use std::sync::Arc;

use mon_core::event::{Event, SessionId};
use mon_types::id::Version;
use mon_types::message::{Envelope, Message};
use tokio::time::Instant;

use crate::http::metrics::Metrics;

/// Start times of the pending commands and of the proposal in flight.
pub struct Latencies {
    metrics: Arc<Metrics>,
    waiting: BTreeMap<(SessionId, u64), Instant>,
    /// The version in flight, and when it was proposed.
    proposal: Option<(Version, Instant)>,
    /// The start or end time of the core's last turn, cached so that the clock is not read for each reply.
    now: Instant,
}

/// Maximum number of commands measured at once. Without a quorum, commands can wait for a long time.
const WAITING_MAX: usize = 4096;

impl Latencies {
    /// Creates a tracker that records into `metrics`.
    pub fn new(metrics: Arc<Metrics>) -> Self {
        Self { metrics, waiting: BTreeMap::new(), proposal: None, now: Instant::now() }
    }

    pub fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// Records an event just before the core handles it.
    pub fn on_event(&mut self, now: Instant, event: &Event) {
        self.now = now;
        if let Event::ClientMessage { session, message } | Event::ClientCommand { session, message, .. } =
            event
            && let Envelope { tid, message: Message::MonCommand(_) } = &**message
            && self.waiting.len() < WAITING_MAX
        {
            self.waiting.insert((*session, *tid), now);
        }
        if let Event::ClientClosed { session } = event {
            let of_session = self.waiting.range((*session, 0)..=(*session, u64::MAX));
            let ended: Vec<_> = of_session.map(|(key, _)| *key).collect();
            for key in ended {
                self.waiting.remove(&key);
            }
        }
    }

    /// Records that the core has finished handling the event.
    pub fn on_turn_end(&mut self, now: Instant) {
        self.metrics.observe_turn(now - std::mem::replace(&mut self.now, now));
    }

    /// Records a reply just before it is sent.
    pub fn on_reply(&mut self, session: SessionId, reply: &Envelope) {
        if let Envelope { tid, message: Message::MonCommandAck(_) } = reply
            && let Some(since) = self.waiting.remove(&(session, *tid))
        {
            self.metrics.observe_command(self.now - since);
        }
    }

    /// Records the leader's proposal in flight and the last committed version, after an event.
    pub fn on_paxos_progress(&mut self, in_flight: Option<Version>, last_committed: Version) {
        if let Some((version, since)) = self.proposal
            && version <= last_committed
        {
            self.metrics.observe_commit(since.elapsed());
        }
        // A proposal that is neither in flight nor committed ended with its term. The next leader decides whether
        // it is chosen.
        let known = self.proposal.take().filter(|(version, _)| in_flight == Some(*version));
        self.proposal = known.or_else(|| in_flight.map(|version| (version, Instant::now())));
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn reply_is_measured_once_and_closed_sessions_are_dropped() {
        let metrics = Arc::new(Metrics::default());
        let mut latencies = Latencies::new(metrics.clone());
        let command = |session, tid| Event::ClientMessage {
            session: SessionId(session),
            message: Envelope { tid, message: Message::MonCommand(Default::default()) }.into(),
        };
        let ack = |tid| Envelope { tid, message: Message::MonCommandAck(Default::default()) };
        latencies.on_event(Instant::now(), &command(1, 7));
        latencies.on_event(Instant::now(), &command(2, 7));
        tokio::time::advance(Duration::from_millis(30)).await;
        latencies.on_turn_end(Instant::now());
        latencies.on_reply(SessionId(1), &ack(7));
        latencies.on_reply(SessionId(1), &ack(7));
        latencies.on_event(Instant::now(), &Event::ClientClosed { session: SessionId(2) });
        assert!(latencies.waiting.is_empty());
        let text = metrics.render(&mon_core::status::Status::default());
        assert!(text.contains("moncluster_command_seconds_count 1\n"), "{text}");
        assert!(text.contains("moncluster_command_seconds_sum 0.03\n"), "{text}");
        assert!(text.contains("moncluster_turn_max_seconds 0.03\n"), "{text}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_value_is_measured_from_its_proposal_to_its_commit() {
        let metrics = Arc::new(Metrics::default());
        let mut latencies = Latencies::new(metrics.clone());
        let wait = |millis| tokio::time::advance(Duration::from_millis(millis));
        latencies.on_paxos_progress(None, Version(4));
        latencies.on_paxos_progress(Some(Version(5)), Version(4));
        wait(20).await;
        latencies.on_paxos_progress(Some(Version(5)), Version(4));
        wait(20).await;
        latencies.on_paxos_progress(None, Version(5));
        wait(500).await;
        // One value is committed and the next is proposed within one event.
        latencies.on_paxos_progress(Some(Version(6)), Version(5));
        wait(10).await;
        latencies.on_paxos_progress(Some(Version(7)), Version(6));
        wait(30).await;
        latencies.on_paxos_progress(None, Version(7));
        // The leader loses its term, and another leader commits the value.
        latencies.on_paxos_progress(Some(Version(8)), Version(7));
        wait(700).await;
        latencies.on_paxos_progress(None, Version(7));
        latencies.on_paxos_progress(None, Version(8));
        let text = metrics.render(&mon_core::status::Status::default());
        assert!(text.contains("moncluster_commit_seconds_count 3\n"), "{text}");
        assert!(text.contains("moncluster_commit_seconds_sum 0.08\n"), "{text}");
    }
}
