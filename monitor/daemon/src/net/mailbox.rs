//! Where the engine leaves replies for a client's task.
//!
//! Between two messages of one client among hundreds, all that belongs to it drops out of the processor's caches. One of tokio's
//! channels is spread over several of their lines. An empty mailbox is one small block.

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
    /// Has no memory of its own while it is empty.
    replies: VecDeque<Box<Envelope>>,
    is_closed: bool,
    waker: Option<Waker>,
}

/// So many replies wait that no more are taken.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Full;

/// A mailbox in which so many replies may wait.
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
        // Or the task, on another thread, would wake up to a lock that is held.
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
    /// None when the mailbox is closed and empty. Nothing is lost when the future is dropped.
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

    /// A reply that waits already.
    pub(super) fn next_now(&mut self) -> Option<Box<Envelope>> {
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
    async fn what_was_taken_comes_in_order_also_after_the_close() {
        let (sender, mut receiver) = new(2);
        assert_eq!([1, 2, 3].map(|tid| sender.send(reply(tid))), [Ok(()), Ok(()), Err(Full)]);
        assert_eq!(receiver.next_now(), Some(reply(1)));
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
