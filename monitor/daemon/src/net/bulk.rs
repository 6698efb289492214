//! Throttling of large map messages.
//!
//! After a boot storm, thousands of OSDs need the same megabytes of maps. While such a message waits, it shares
//! them with the others. Encoding and encrypting all of them at once would take gigabytes, and delay the quorum's
//! heartbeats by seconds. A new manager map or MDS map goes to thousands of clients too.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use mon_types::message::{Envelope, Message};
use tokio::sync::{AcquireError, OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::Instant;

/// Number of large messages that are written concurrently.
pub(super) const PERMITS: usize = 8;
const LARGE_BYTES: usize = 32 << 10;
/// Maximum time that a slow client holds a permit, and so delays the others.
const PERMIT_TIMEOUT: Duration = Duration::from_millis(200);

type PermitFuture = Pin<Box<dyn Future<Output = Result<OwnedSemaphorePermit, AcquireError>> + Send>>;

/// The core's replies to one client, in order.
pub(super) struct Replies {
    from_core: mpsc::Receiver<Box<Envelope>>,
    permits: Arc<Semaphore>,
    waiting: Option<(Box<Envelope>, PermitFuture)>,
    /// The permit for the current large message, and when it expires.
    permit: Option<(OwnedSemaphorePermit, Instant)>,
}

impl Replies {
    pub(super) fn new(from_core: mpsc::Receiver<Box<Envelope>>, turns: Arc<Semaphore>) -> Self {
        Self { from_core, permits: turns, waiting: None, permit: None }
    }

    /// Waits for the next reply. Returns `None` when the core has closed the session. Cancel safe: even the
    /// position in the permit queue is kept.
    pub(super) async fn next(&mut self) -> Option<Box<Envelope>> {
        if let Some((_, end)) = &self.permit {
            tokio::time::sleep_until(*end).await;
            self.permit = None;
        }
        if self.waiting.is_none() {
            let reply = self.from_core.recv().await?;
            if let Some(reply) = self.admit(reply) {
                return Some(reply);
            }
        }
        let permit = self.waiting.as_mut()?.1.as_mut().await.ok()?;
        self.permit = Some((permit, Instant::now() + PERMIT_TIMEOUT));
        self.waiting.take().map(|(reply, _)| reply)
    }

    /// Returns a further reply that can be batched into the same write.
    pub(super) fn try_next(&mut self) -> Option<Box<Envelope>> {
        if self.waiting.is_some() {
            return None;
        }
        let reply = self.from_core.try_recv().ok()?;
        self.admit(reply)
    }

    /// Releases the permit, once the socket has accepted all replies so far.
    pub(super) fn written(&mut self) {
        self.permit = None;
    }

    fn admit(&mut self, reply: Box<Envelope>) -> Option<Box<Envelope>> {
        if map_bytes(&reply.message) < LARGE_BYTES {
            return Some(reply);
        }
        let turns = self.permits.clone();
        let next_turn = async move {
            let turn = turns.acquire_owned().await;
            // Otherwise a task would release its permit before the next one requests it, and none would ever wait.
            tokio::task::yield_now().await;
            turn
        };
        self.waiting = Some((reply, Box::pin(next_turn)));
        None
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

    /// Returns a client's queue with maps of these sizes, with tids from 0.
    fn queued_maps(sizes: &[usize], turns: &Arc<Semaphore>) -> Replies {
        let (core, replies) = mpsc::channel(8);
        for (tid, size) in (0..).zip(sizes) {
            let maps = MOSDMap { maps: [(1, vec![0; *size].into())].into(), ..MOSDMap::default() };
            core.try_send(Message::from(maps).with_tid(tid).into()).unwrap();
        }
        Replies::new(replies, turns.clone())
    }

    async fn next_tid(replies: &mut Replies) -> Option<u64> {
        tokio::time::timeout(PERMIT_TIMEOUT / 10, replies.next()).await.ok().flatten().map(|reply| reply.tid)
    }

    #[tokio::test(start_paused = true)]
    async fn large_replies_wait_for_their_turn_and_keep_their_place() {
        let turns = Arc::new(Semaphore::new(1));
        let (mut first, mut second) =
            (queued_maps(&[LARGE_BYTES], &turns), queued_maps(&[1, LARGE_BYTES, 1], &turns));
        assert_eq!([next_tid(&mut first).await, next_tid(&mut second).await], [Some(0), Some(0)]);
        assert_eq!(next_tid(&mut second).await, None);
        assert!(second.try_next().is_none(), "a small one must not overtake");
        first.written();
        assert_eq!(next_tid(&mut second).await, Some(1));
        // The client never reads.
        assert_eq!(second.next().await.map(|reply| reply.tid), Some(2));
        assert_eq!(turns.available_permits(), 1);
    }

    #[test]
    fn large_manager_and_mds_maps_wait_too() {
        let manager = MMgrMap { map: Rest(vec![0; LARGE_BYTES].into()) };
        let mds = MMDSMap { encoded: vec![0; LARGE_BYTES].into(), ..MMDSMap::default() };
        for message in [Message::from(manager), Message::from(mds)] {
            let mut replies = queued_maps(&[], &Arc::new(Semaphore::new(0)));
            assert!(replies.admit(message.with_tid(0).into()).is_none());
        }
    }
}
