//! Throttling of large map messages.
//!
//! After a boot storm, thousands of OSDs need the same megabytes of maps. While such a message waits, it shares
//! them with the others. Encoding and encrypting all of them at once would take gigabytes, and delay the quorum's
//! heartbeats by seconds. A new manager map or MDS map goes to thousands of clients too.
//!
//! Dead clients must not delay the others. So a message holds only its own size of a window, daemons have a window of
//! their own, and a session whose socket is stalled holds nothing. On a slow link, messages outlast their part of the window.
//! Further ones then wait for buffer space, because a session that exceeds it is closed.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use mon_types::message::{Envelope, Message};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::Instant;

use super::budget::Budget;

/// Number of large messages that are encoded before other tasks run.
const TURNS: usize = 8;
const LARGE_BYTES: usize = 32 << 10;
/// Maximum time that a slow client holds its part of the window.
const PERMIT_TIMEOUT: Duration = Duration::from_millis(200);
/// A socket that has accepted nothing for this long is stalled.
const STALL_TIME: Duration = Duration::from_millis(100);
/// Interval of the checks for buffer space.
const SPACE_INTERVAL: Duration = Duration::from_millis(10);

/// The limits that a class of sessions shares.
pub(super) struct Throttle {
    turns: Semaphore,
    /// The KiB that are being written.
    window: Arc<Semaphore>,
    /// The most that one message holds of the window.
    share_kib_max: u32,
    budget: Arc<Budget>,
    /// While all sessions together buffer more, no large message is encoded.
    buffered_max: usize,
}

impl Throttle {
    pub(super) fn new(window_bytes: usize, budget: Arc<Budget>, buffered_max: usize) -> Arc<Self> {
        let share_kib_max = ((window_bytes >> 10) / TURNS).clamp(1, 1 << 20);
        let window = Semaphore::new(share_kib_max * TURNS).into();
        Arc::new(Self {
            turns: Semaphore::new(TURNS),
            window,
            share_kib_max: share_kib_max as u32,
            budget,
            buffered_max,
        })
    }

    async fn acquire(self: Arc<Self>, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let kib = u32::try_from(bytes >> 10).unwrap_or(u32::MAX).min(self.share_kib_max);
        let share = self.window.clone().acquire_many_owned(kib).await.ok();
        let _turn = self.turns.acquire().await;
        // Otherwise a task would end its turn before the next one requests it, and none would ever wait.
        tokio::task::yield_now().await;
        while self.budget.used() > self.buffered_max {
            tokio::time::sleep(SPACE_INTERVAL).await;
        }
        share
    }
}

type PermitFuture = Pin<Box<dyn Future<Output = Option<OwnedSemaphorePermit>> + Send>>;

/// The core's replies to one client, in order.
pub(super) struct Replies {
    from_core: mpsc::Receiver<Box<Envelope>>,
    throttle: Arc<Throttle>,
    /// The next replies, at most two.
    received: VecDeque<Box<Envelope>>,
    /// The request of a permit for the first of them.
    acquiring: Option<PermitFuture>,
    /// The permit for the current large message, and when it expires.
    permit: Option<(OwnedSemaphorePermit, Instant)>,
}

impl Replies {
    pub(super) fn new(from_core: mpsc::Receiver<Box<Envelope>>, throttle: Arc<Throttle>) -> Self {
        Self { from_core, throttle, received: VecDeque::new(), acquiring: None, permit: None }
    }

    /// Waits for the next reply for a socket that has accepted nothing since `blocked_since`. Returns `None` when
    /// the core has closed the session. Cancel safe: even the position in the permit queue is kept.
    pub(super) async fn next(&mut self, blocked_since: Option<Instant>) -> Option<Box<Envelope>> {
        if let Some((_, end)) = &self.permit {
            tokio::time::sleep_until(*end).await;
            self.permit = None;
        }
        if self.received.is_empty() {
            self.received.push_back(self.from_core.recv().await?);
        }
        let bytes = map_bytes(&self.received[0].message);
        if bytes >= LARGE_BYTES {
            let is_stalled = blocked_since.is_some_and(|since| since.elapsed() >= STALL_TIME);
            if is_stalled && self.acquiring.is_none() {
                self.skip_old_manager_maps().await?;
            }
            let held = if is_stalled { 0 } else { bytes };
            let permit =
                self.acquiring.get_or_insert_with(|| Box::pin(self.throttle.clone().acquire(held))).await;
            self.acquiring = None;
            self.permit = Some((permit?, Instant::now() + PERMIT_TIMEOUT));
        }
        self.received.pop_front()
    }

    /// Keeps only the newest manager map until another message follows. That one cannot wait here, because only the
    /// session's own queue counts against the limits of memory.
    async fn skip_old_manager_maps(&mut self) -> Option<()> {
        while self.received.iter().all(|reply| matches!(reply.message, Message::MgrMap(_))) {
            self.received.drain(..self.received.len() - 1);
            self.received.push_back(self.from_core.recv().await?);
        }
        Some(())
    }

    pub(super) fn has_next(&self) -> bool {
        !self.from_core.is_empty()
    }

    /// Returns a further reply that can be batched into the same write.
    pub(super) fn try_next(&mut self) -> Option<Box<Envelope>> {
        if self.received.is_empty() {
            self.received.push_back(self.from_core.try_recv().ok()?);
        }
        self.received.pop_front_if(|reply| map_bytes(&reply.message) < LARGE_BYTES)
    }

    /// Releases the permit, once the socket has accepted all replies so far.
    pub(super) fn written(&mut self) {
        self.permit = None;
    }
}

/// Returns the size of the maps in a message that many clients get at once, and 0 for any other message.
fn map_bytes(message: &Message) -> usize {
    match message {
        Message::OsdMap(update) => {
            update.maps.values().chain(update.incremental_maps.values()).map(|map| map.len()).sum()
        }
        Message::MgrMap(update) => update.map.0.len(),
        Message::MdsMap(update) => update.encoded.len(),
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use mon_types::message::opaque::Rest;
    use mon_types::message::{MMDSMap, MMgrMap, MOSDMap};

    use super::*;

    fn throttle(window_bytes: usize) -> Arc<Throttle> {
        Throttle::new(window_bytes, Budget::new(1 << 30, 1).into(), 1 << 20)
    }

    #[tokio::test(start_paused = true)]
    async fn on_a_slow_link_a_large_reply_waits_for_buffer_space() {
        let throttle = throttle(64 << 20);
        let (mut slow, mut replies) = (throttle.budget.share(), queued_maps(&[1, LARGE_BYTES], &throttle));
        slow.set(2 << 20).unwrap();
        assert_eq!(next_tid(&mut replies).await, Some(0));
        assert!(tokio::time::timeout(PERMIT_TIMEOUT * 50, replies.next(None)).await.is_err());
        slow.set(1 << 20).unwrap();
        assert_eq!(next_tid(&mut replies).await, Some(1));
    }

    /// Returns a client's queue with maps of these sizes, with tids from 0.
    fn queued_maps(sizes: &[usize], turns: &Arc<Throttle>) -> Replies {
        let (core, replies) = mpsc::channel(8);
        for (tid, size) in (0..).zip(sizes) {
            let maps = MOSDMap { maps: [(1, vec![0; *size].into())].into(), ..MOSDMap::default() };
            core.try_send(Message::from(maps).with_tid(tid).into()).unwrap();
        }
        Replies::new(replies, turns.clone())
    }

    async fn next_tid(replies: &mut Replies) -> Option<u64> {
        tokio::time::timeout(PERMIT_TIMEOUT / 10, replies.next(None))
            .await
            .ok()
            .flatten()
            .map(|reply| reply.tid)
    }

    #[tokio::test(start_paused = true)]
    async fn large_replies_wait_for_their_turn_and_keep_their_place() {
        let turns = throttle(0);
        let _others = turns.window.acquire_many(TURNS as u32 - 1).await;
        let (mut first, mut second) =
            (queued_maps(&[LARGE_BYTES], &turns), queued_maps(&[1, LARGE_BYTES, 1], &turns));
        assert_eq!([next_tid(&mut first).await, next_tid(&mut second).await], [Some(0), Some(0)]);
        assert_eq!(next_tid(&mut second).await, None);
        assert!(second.try_next().is_none(), "a small one must not overtake");
        first.written();
        assert_eq!(next_tid(&mut second).await, Some(1));
        // The client never reads.
        assert_eq!(second.next(None).await.map(|reply| reply.tid), Some(2));
        assert_eq!(turns.window.available_permits(), 1);
    }

    #[test]
    fn large_manager_and_mds_maps_wait_too() {
        let manager = MMgrMap { map: Rest(vec![0; LARGE_BYTES].into()) };
        let mds = MMDSMap { encoded: vec![0; LARGE_BYTES].into(), ..MMDSMap::default() };
        for message in [Message::from(manager), Message::from(mds)] {
            let mut replies = queued_maps(&[], &throttle(0));
            replies.received.push_back(message.with_tid(0).into());
            assert!(replies.try_next().is_none());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_dead_client_holds_the_size_of_one_map_once() {
        let throttle = throttle(64 << 20);
        let mut dead: Vec<_> = (0..900).map(|_| queued_maps(&[70 << 10; 2], &throttle)).collect();
        let start = Instant::now();
        for replies in &mut dead {
            assert_eq!(next_tid(replies).await, Some(0));
        }
        assert_eq!(start.elapsed(), Duration::ZERO);
        for replies in &mut dead {
            assert_eq!(replies.next(Some(start)).await.unwrap().tid, 1);
        }
        assert_eq!(throttle.window.available_permits(), 64 << 10);
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_session_skips_only_manager_maps_that_another_one_follows() {
        let (core, replies) = mpsc::channel(8);
        let mut replies = Replies::new(replies, throttle(0));
        let map = Message::from(MMgrMap { map: Rest(vec![0; LARGE_BYTES].into()) });
        for tid in 0..6 {
            let message = if tid == 2 { MOSDMap::default().into() } else { map.clone() };
            core.try_send(message.with_tid(tid).into()).unwrap();
        }
        let since = Some(Instant::now() - STALL_TIME);
        for expected in [Some(1), Some(2), None] {
            let next = tokio::time::timeout(PERMIT_TIMEOUT * 9, replies.next(since)).await;
            assert_eq!(next.ok().map(|reply| reply.unwrap().tid), expected);
        }
        assert_eq!(next_tid(&mut replies).await, Some(5), "the client reads again");
    }
}
