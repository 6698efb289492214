//! A timer for loops whose deadline moves on with nearly every turn.

use std::pin::Pin;

use tokio::time::{Instant, Sleep};

/// Setting and clearing one of tokio's timers costs as much as a small message. This one stays set when the deadline
/// becomes later, and finds that out when it rings.
#[derive(Debug, Default)]
pub(crate) struct Alarm(Option<Pin<Box<Sleep>>>);

impl Alarm {
    /// Waits for the deadline; for ever without one. Nothing is lost when the future is dropped.
    pub(crate) async fn until(&mut self, deadline: Option<Instant>) {
        let Some(deadline) = deadline else { return std::future::pending().await };
        let sleep = self.0.get_or_insert_with(|| Box::pin(tokio::time::sleep_until(deadline)));
        if sleep.deadline() < deadline {
            sleep.as_mut().await;
        }
        if sleep.deadline() != deadline {
            sleep.as_mut().reset(deadline);
        }
        sleep.await;
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn it_rings_at_the_last_deadline_that_it_was_given() {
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
}
