//! A compact reply queue from the engine to a client's task.
//!
//! With hundreds of clients, a client's state drops out of the CPU caches between two of its messages. A tokio
//! channel spans several cache lines, whereas an empty mailbox is one small allocation.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::task::{Poll, Waker};

use mon_types::message::Envelope;

use super::registry::lock;

/// The engine's end. Dropping it closes the mailbox.
pub(super) struct Sender {
    content: Arc<Mutex<Content>>,
    replies_max: usize,
}

/// The task's end.
pub(super) struct Receiver(Arc<Mutex<Content>>);

#[derive(Default)]
struct Content {
    /// Holds no allocation while it is empty.
    replies: VecDeque<Box<Envelope>>,
    is_closed: bool,
    waker: Option<Waker>,
}

/// The mailbox is full.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Full;

/// Creates a mailbox for up to `replies_max` replies.
pub(super) fn new(replies_max: usize) -> (Sender, Receiver) {
    let content = Arc::<Mutex<Content>>::default();
    (Sender { content: content.clone(), replies_max }, Receiver(content))
}

impl Sender {
    pub(super) fn send(&self, reply: Box<Envelope>) -> Result<(), Full> {
        self.change(|content| {
            (content.replies.len() < self.replies_max).then(|| content.replies.push_back(reply)).ok_or(Full)
        })
    }

    fn change<T>(&self, change: impl FnOnce(&mut Content) -> T) -> T {
        let mut content = lock(&self.content);
        let (result, waker) = (change(&mut content), content.waker.take());
        // Unlock first, or the task on another thread would wake up to a held lock.
        drop(content);
        waker.into_iter().for_each(Waker::wake);
        result
    }
}

impl Drop for Sender {
    fn drop(&mut self) {
        self.change(|content| content.is_closed = true);
    }
}

impl Receiver {
    /// Waits for a reply. Returns `None` when the mailbox is closed and empty. Cancel safe.
    pub(super) async fn next(&mut self) -> Option<Box<Envelope>> {
        std::future::poll_fn(|cx| {
            let mut content = lock(&self.0);
            if content.is_closed || !content.replies.is_empty() {
                return Poll::Ready(content.take());
            }
            if !content.waker.as_ref().is_some_and(|waker| waker.will_wake(cx.waker())) {
                content.waker = Some(cx.waker().clone());
            }
            Poll::Pending
        })
        .await
    }

    /// Returns a queued reply, without waiting.
    pub(super) fn try_next(&mut self) -> Option<Box<Envelope>> {
        lock(&self.0).take()
    }
}

impl Content {
    fn take(&mut self) -> Option<Box<Envelope>> {
        let reply = self.replies.pop_front();
        if self.replies.is_empty() {
            self.replies = VecDeque::new();
        }
        reply
    }
}

#[cfg(test)]
mod tests {
    use mon_types::message::{MPing, Message};

    use super::*;

    fn reply(tid: u64) -> Box<Envelope> {
        Message::from(MPing { report: None }).with_tid(tid).into()
    }

    #[tokio::test]
    async fn queued_replies_arrive_in_order_even_after_close() {
        let (sender, mut receiver) = new(2);
        assert_eq!([1, 2, 3].map(|tid| sender.send(reply(tid))), [Ok(()), Ok(()), Err(Full)]);
        assert_eq!(receiver.try_next(), Some(reply(1)));
        assert_eq!(sender.send(reply(4)), Ok(()));
        drop(sender);
        for expected in [Some(reply(2)), Some(reply(4)), None, None] {
            assert_eq!(receiver.next().await, expected);
        }
    }

    #[tokio::test]
    async fn every_reply_of_another_thread_wakes_the_task_and_so_does_the_close() {
        let ((sender, mut receiver), (took, taken)) = (new(1), std::sync::mpsc::channel());
        let engine = std::thread::spawn(move || {
            for tid in 0..1000 {
                sender.send(reply(tid)).unwrap();
                assert_eq!(taken.recv(), Ok(tid));
            }
        });
        let task = tokio::spawn(async move {
            while let Some(reply) = receiver.next().await {
                took.send(reply.tid).unwrap();
            }
        });
        tokio::time::timeout(std::time::Duration::from_secs(60), task).await.unwrap().unwrap();
        engine.join().unwrap();
    }
}
