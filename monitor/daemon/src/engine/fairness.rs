//! Keeps a series of turns from starving the connections, the leader's heartbeats or the clients.
//!
//! The core limits each turn. But the connections may share the thread of the event loop, events of other monitors
//! precede deadlines, and deadlines precede the events of clients.

use std::time::Duration;

use tokio::time::Instant;

/// tokio lets other tasks run after 128 turns at the latest, which is soon enough for turns shorter than this.
const LONG_TURN: Duration = Duration::from_micros(500);
/// Other tasks are idle if they give the thread back within this time.
const IDLE_YIELD: Duration = Duration::from_micros(200);
/// How often a leader checks its deadline while other monitors keep it busy.
const DEADLINE_CHECK_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Debug)]
pub struct Fairness {
    /// The time of long turns since the connections last ran.
    owed: Duration,
    /// The time for clients after a long turn for a deadline.
    owed_to_clients: Duration,
    clients_first_until: Instant,
    last_turn_end: Instant,
    next_deadline_check: Instant,
}

impl Default for Fairness {
    fn default() -> Self {
        let now = Instant::now();
        Self {
            owed: Duration::ZERO,
            owed_to_clients: Duration::ZERO,
            clients_first_until: now,
            last_turn_end: now,
            next_deadline_check: now,
        }
    }
}

impl Fairness {
    pub fn record_turn(&mut self, start: Instant, end: Instant, is_deadline: bool) {
        self.last_turn_end = end;
        if end - start >= LONG_TURN {
            self.owed += end - start;
            if is_deadline {
                self.owed_to_clients = end - start;
            }
        }
    }

    /// After a long turn, lets the connections run until they are idle, or for as long as the turn took.
    pub async fn rest(&mut self) {
        if self.owed.is_zero() {
            return;
        }
        let mut now = Instant::now();
        let end = now + std::mem::take(&mut self.owed);
        loop {
            tokio::task::yield_now().await;
            let before = std::mem::replace(&mut now, Instant::now());
            if now - before < IDLE_YIELD || now >= end {
                break;
            }
        }
        if !self.owed_to_clients.is_zero() {
            self.clients_first_until = now + std::mem::take(&mut self.owed_to_clients);
        }
    }

    /// Returns whether a queued event of a client precedes a deadline. Beacons must not wait for a whole backlog.
    pub fn are_clients_first(&self) -> bool {
        self.last_turn_end < self.clients_first_until
    }

    /// Returns whether it is time to check the deadline, whatever events are queued.
    pub fn take_deadline_check(&mut self) -> bool {
        let is_due = self.last_turn_end >= self.next_deadline_check;
        if is_due {
            self.next_deadline_check = self.last_turn_end + DEADLINE_CHECK_INTERVAL;
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn connections_and_clients_run_after_a_long_turn() {
        let (mut fairness, now) = (Fairness::default(), Instant::now());
        let (short, long) = (LONG_TURN / 2, 40 * LONG_TURN);
        let connection = tokio::spawn(async {});
        fairness.record_turn(now - short, now, true);
        fairness.rest().await;
        assert!(!connection.is_finished() && !fairness.are_clients_first());
        fairness.record_turn(now - long, now, true);
        fairness.rest().await;
        assert!(connection.is_finished() && fairness.are_clients_first());
        fairness.record_turn(now, now + long, false);
        fairness.rest().await;
        assert!(!fairness.are_clients_first());
    }

    #[tokio::test(start_paused = true)]
    async fn the_deadline_is_checked_during_a_flood_of_short_turns() {
        let (mut fairness, now) = (Fairness::default(), Instant::now());
        let checks = (0..10_000).map(|turn| now + Duration::from_micros(100 * turn)).filter(|at| {
            fairness.record_turn(*at, *at, false);
            fairness.take_deadline_check()
        });
        assert_eq!(checks.count(), 20);
    }
}
