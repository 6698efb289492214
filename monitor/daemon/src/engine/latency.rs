//! Measures how long commands take to be answered, and values to be committed.

use std::collections::BTreeMap;
use std::sync::Arc;

use mon_core::event::{Event, SessionId};
use mon_types::id::Version;
use mon_types::message::{Envelope, Message};
use tokio::time::Instant;

use crate::http::metrics::Metrics;

/// Commands that wait for their answer, and the value that waits for being chosen.
pub struct Latencies {
    metrics: Arc<Metrics>,
    waiting: BTreeMap<(SessionId, u64), Instant>,
    /// Its version, and since when it is proposed.
    proposal: Option<(Version, Instant)>,
    /// The start or the end of the core's last turn. The clock is not read again for each of its answers.
    now: Instant,
}

/// More are not measured; without a quorum commands can wait for long.
const WAITING_MAX: usize = 4096;

impl Latencies {
    /// Measures into these metrics.
    pub fn new(metrics: Arc<Metrics>) -> Self {
        Self { metrics, waiting: BTreeMap::new(), proposal: None, now: Instant::now() }
    }

    pub fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// An event is about to reach the core.
    pub fn heard(&mut self, now: Instant, event: &Event) {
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

    /// The core is done with the event.
    pub fn turn(&mut self, now: Instant) {
        self.metrics.observe_turn(now - std::mem::replace(&mut self.now, now));
    }

    /// A reply is about to leave.
    pub fn said(&mut self, session: SessionId, reply: &Envelope) {
        if let Envelope { tid, message: Message::MonCommandAck(_) } = reply
            && let Some(since) = self.waiting.remove(&(session, *tid))
        {
            self.metrics.observe_command(self.now - since);
        }
    }

    /// The value that the leader offers to its quorum, and the newest that is committed, after an event.
    pub fn paxos(&mut self, in_flight: Option<Version>, last_committed: Version) {
        if let Some((version, since)) = self.proposal
            && version <= last_committed
        {
            self.metrics.observe_commit(since.elapsed());
        }
        // One that is not in flight any more and was not committed ended with its term: whether it is chosen is
        // another's to say.
        let known = self.proposal.take().filter(|(version, _)| in_flight == Some(*version));
        self.proposal = known.or_else(|| in_flight.map(|version| (version, Instant::now())));
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_answer_is_measured_once_and_an_ended_session_is_forgotten() {
        let metrics = Arc::new(Metrics::default());
        let mut latencies = Latencies::new(metrics.clone());
        let command = |session, tid| Event::ClientMessage {
            session: SessionId(session),
            message: Envelope { tid, message: Message::MonCommand(Default::default()) }.into(),
        };
        let ack = |tid| Envelope { tid, message: Message::MonCommandAck(Default::default()) };
        latencies.heard(Instant::now(), &command(1, 7));
        latencies.heard(Instant::now(), &command(2, 7));
        tokio::time::advance(Duration::from_millis(30)).await;
        latencies.turn(Instant::now());
        latencies.said(SessionId(1), &ack(7));
        latencies.said(SessionId(1), &ack(7));
        latencies.heard(Instant::now(), &Event::ClientClosed { session: SessionId(2) });
        assert!(latencies.waiting.is_empty());
        let text = metrics.render(&mon_core::status::Status::default());
        assert!(text.contains("moncluster_command_seconds_count 1\n"), "{text}");
        assert!(text.contains("moncluster_command_seconds_sum 0.03\n"), "{text}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_value_is_measured_from_its_proposal_to_its_commit() {
        let metrics = Arc::new(Metrics::default());
        let mut latencies = Latencies::new(metrics.clone());
        let wait = |millis| tokio::time::advance(Duration::from_millis(millis));
        latencies.paxos(None, Version(4));
        latencies.paxos(Some(Version(5)), Version(4));
        wait(20).await;
        latencies.paxos(Some(Version(5)), Version(4));
        wait(20).await;
        latencies.paxos(None, Version(5));
        wait(500).await;
        // One is chosen and the next proposed within one event.
        latencies.paxos(Some(Version(6)), Version(5));
        wait(10).await;
        latencies.paxos(Some(Version(7)), Version(6));
        wait(30).await;
        latencies.paxos(None, Version(7));
        // Lost with its leader, and chosen by another.
        latencies.paxos(Some(Version(8)), Version(7));
        wait(700).await;
        latencies.paxos(None, Version(7));
        latencies.paxos(None, Version(8));
        let text = metrics.render(&mon_core::status::Status::default());
        assert!(text.contains("moncluster_commit_seconds_count 3\n"), "{text}");
        assert!(text.contains("moncluster_commit_seconds_sum 0.08\n"), "{text}");
    }
}
