//! Large messages with OSD maps take turns.
//!
//! After a boot storm thousands of OSDs are owed the same megabytes. While such a message waits it shares them with the
//! others. Encoding and sealing all at once would take gigabytes, and keep the quorum's heartbeats waiting for seconds.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use mon_types::message::{Envelope, Message};
use tokio::sync::{AcquireError, OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use super::mailbox;

/// How many large messages are written at a time.
pub(super) const TURNS: usize = 8;
const LARGE_BYTES: usize = 32 << 10;
/// A client that reads slowly keeps the others waiting for no longer.
const TURN_MAX: Duration = Duration::from_millis(200);

type NextTurn = Pin<Box<dyn Future<Output = Result<OwnedSemaphorePermit, AcquireError>> + Send>>;

/// The core's replies to one client, in their order.
pub(super) struct Replies {
    from_core: mailbox::Receiver,
    turns: Arc<Semaphore>,
    waiting: Option<(Box<Envelope>, NextTurn)>,
    /// With the time at which it ends.
    turn: Option<(OwnedSemaphorePermit, Instant)>,
}

impl Replies {
    pub(super) fn new(from_core: mailbox::Receiver, turns: Arc<Semaphore>) -> Self {
        Self { from_core, turns, waiting: None, turn: None }
    }

    /// None when the core has closed the session. Nothing is lost when the future is dropped, not even a place in the queue.
    pub(super) async fn next(&mut self) -> Option<Box<Envelope>> {
        if let Some((_, end)) = &self.turn {
            tokio::time::sleep_until(*end).await;
            self.turn = None;
        }
        if self.waiting.is_none() {
            let reply = self.from_core.next().await?;
            if let Some(reply) = self.admit(reply) {
                return Some(reply);
            }
        }
        let permit = self.waiting.as_mut()?.1.as_mut().await.ok()?;
        self.turn = Some((permit, Instant::now() + TURN_MAX));
        self.waiting.take().map(|(reply, _)| reply)
    }

    /// A further reply that can go into the same write.
    pub(super) fn next_now(&mut self) -> Option<Box<Envelope>> {
        if self.waiting.is_some() {
            return None;
        }
        let reply = self.from_core.next_now()?;
        self.admit(reply)
    }

    /// The socket has taken all replies so far.
    pub(super) fn written(&mut self) {
        self.turn = None;
    }

    fn admit(&mut self, reply: Box<Envelope>) -> Option<Box<Envelope>> {
        let Message::OsdMap(told) = &reply.message else { return Some(reply) };
        let bytes: usize =
            told.maps.values().chain(told.incremental_maps.values()).map(|map| map.len()).sum();
        if bytes < LARGE_BYTES {
            return Some(reply);
        }
        let turns = self.turns.clone();
        let next_turn = async move {
            let turn = turns.acquire_owned().await;
            // Or a task would be done with its turn before the next asks for one, and none would ever wait.
            tokio::task::yield_now().await;
            turn
        };
        self.waiting = Some((reply, Box::pin(next_turn)));
        None
    }
}

#[cfg(test)]
mod tests {
    use mon_types::message::MOSDMap;

    use super::*;

    /// A client that is owed maps of these sizes, numbered from 0.
    fn owed(sizes: &[usize], turns: &Arc<Semaphore>) -> Replies {
        let (core, replies) = mailbox::new(8);
        for (tid, size) in (0..).zip(sizes) {
            let maps = MOSDMap { maps: [(1, vec![0; *size].into())].into(), ..MOSDMap::default() };
            core.send(Message::from(maps).with_tid(tid).into()).unwrap();
        }
        Replies::new(replies, turns.clone())
    }

    async fn soon(replies: &mut Replies) -> Option<u64> {
        tokio::time::timeout(TURN_MAX / 10, replies.next()).await.ok().flatten().map(|reply| reply.tid)
    }

    #[tokio::test(start_paused = true)]
    async fn large_replies_wait_for_their_turn_and_keep_their_place() {
        let turns = Arc::new(Semaphore::new(1));
        let (mut first, mut second) = (owed(&[LARGE_BYTES], &turns), owed(&[1, LARGE_BYTES, 1], &turns));
        assert_eq!([soon(&mut first).await, soon(&mut second).await], [Some(0), Some(0)]);
        assert_eq!(soon(&mut second).await, None);
        assert!(second.next_now().is_none(), "a small one must not overtake");
        first.written();
        assert_eq!(soon(&mut second).await, Some(1));
        // It never reads.
        assert_eq!(second.next().await.map(|reply| reply.tid), Some(2));
        assert_eq!(turns.available_permits(), 1);
    }
}
