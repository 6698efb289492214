//! A timer for loops whose deadline moves on almost every iteration.

use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use tokio::time::{Instant, Sleep};

/// A lazily reset timer. Setting and clearing a tokio timer costs as much as a small message. This one stays armed
/// when the deadline moves later, and is rearmed only when it fires.
#[derive(Debug, Default)]
pub(crate) struct Alarm {
    sleep: Option<Pin<Box<Sleep>>>,
    /// The armed deadline and its waker. Reading them from the timer would cost a cache miss per message.
    armed: Option<(Instant, Waker)>,
}

impl Alarm {
    /// Waits for the deadline, or forever if there is none. Cancel safe.
    pub(crate) async fn until(&mut self, deadline: Option<Instant>) {
        std::future::poll_fn(|cx| deadline.map_or(Poll::Pending, |deadline| self.poll(cx, deadline))).await;
    }

    fn poll(&mut self, cx: &mut Context<'_>, deadline: Instant) -> Poll<()> {
        let fires_in_time = |(at, waker): &(Instant, Waker)| {
            *at <= deadline && waker.will_wake(cx.waker()) && Instant::now() < *at
        };
        if self.armed.as_ref().is_some_and(fires_in_time) {
            return Poll::Pending;
        }
        let sleep = self.sleep.get_or_insert_with(|| Box::pin(tokio::time::sleep_until(deadline)));
        if sleep.deadline() != deadline {
            sleep.as_mut().reset(deadline);
        }
        // A task that has exhausted its coop budget would get `Pending` from a timer that has not registered the
        // waker.
        let polled = Pin::new(&mut tokio::task::coop::unconstrained(sleep)).poll(cx);
        self.armed = polled.is_pending().then(|| (deadline, cx.waker().clone()));
        polled
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn fires_at_the_most_recently_set_deadline() {
        let seconds = Duration::from_secs;
        for (first, second) in [(5, 9), (9, 5), (5, 5), (5, 0)] {
            let (mut alarm, start) = (Alarm::default(), Instant::now());
            assert!(
                tokio::time::timeout(seconds(1), alarm.until(Some(start + seconds(first)))).await.is_err()
            );
            alarm.until(Some(start + seconds(second))).await;
            assert_eq!(start.elapsed(), seconds(second.max(1)));
            assert!(tokio::time::timeout(seconds(60), alarm.until(None)).await.is_err());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn wakes_the_currently_waiting_task() {
        let (mut alarm, deadline) = (Alarm::default(), Instant::now() + Duration::from_secs(5));
        assert!(alarm.poll(&mut Context::from_waker(Waker::noop()), deadline).is_pending());
        assert_fires(async move { alarm.until(Some(deadline)).await }, deadline).await;
    }

    #[tokio::test(start_paused = true)]
    async fn fires_if_set_by_a_task_without_coop_budget() {
        let deadline = Instant::now() + Duration::from_secs(5);
        let busy = async move {
            while tokio::task::coop::has_budget_remaining() {
                tokio::task::consume_budget().await;
            }
            Alarm::default().until(Some(deadline)).await;
        };
        assert_fires(busy, deadline).await;
    }

    async fn assert_fires(waiting: impl Future<Output = ()> + Send + 'static, at: Instant) {
        let waited = tokio::time::timeout_at(at + Duration::from_secs(1), tokio::spawn(waiting)).await;
        waited.unwrap().unwrap();
        assert_eq!(Instant::now(), at);
    }
}
