//! Server-sent events from feeds: log lines and key changes.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::sse::{Event, KeepAlive, Sse};
use mon_api::QuorumView;
use mon_types::log::{LogEntry, Priority};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::sync::mpsc;
use tokio_stream::{Stream, StreamExt};
use utoipa::ToSchema;

use crate::engine::feed::Feed;
use crate::http::AppState;
use crate::http::problem::Problem;
use crate::http::view::status_view;

/// A line of the cluster log.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub(in crate::http) struct LogLine {
    /// Unix time in seconds.
    stamp: f64,
    /// The entity that logged the line.
    name: String,
    /// Log channel: `cluster`, `audit`, ...
    channel: String,
    /// Severity: `debug`, `info`, `sec`, `warn` or `error`.
    priority: String,
    message: String,
}

/// Stream cluster events
///
/// Server-sent events: `quorum` with a [`QuorumView`] at the start and on every change, and `log` with a
/// [`LogLine`] for every new line of the cluster log.
#[utoipa::path(
    get, path = "/v1/events", tag = "cluster",
    responses((status = OK, description = "Events.", body = LogLine, content_type = "text/event-stream"), Problem)
)]
pub(super) async fn events(
    State(state): State<AppState>,
) -> Sse<impl Stream<Item = Result<Event, Infallible>>> {
    let published = state.core.published();
    let lines = stream(
        published.log.clone(),
        published.log.newest(),
        |line| vec![log_event(line)],
        |id| id.to_string(),
    );
    let quorums = quorum_changes(&state);
    Sse::new(lines.merge(quorums)).keep_alive(KeepAlive::default())
}

/// Parses the `Last-Event-ID` of a reconnecting client. An invalid value is an error, because resuming from the
/// present would silently skip events.
pub(super) fn last_event_id(headers: &HeaderMap) -> Result<Option<u64>, Problem> {
    let Some(id) = headers.get("last-event-id") else { return Ok(None) };
    match id.to_str().ok().and_then(|id| id.trim().parse().ok()) {
        Some(id) => Ok(Some(id)),
        None => Err(Problem::new(StatusCode::BAD_REQUEST, "Last-Event-ID must be a numeric event ID")),
    }
}

/// Streams the feed's entries after `after` as events. `to_events` may skip entries. Only the last event of each
/// sequence number carries the ID, so that resuming never splits a commit.
pub(super) fn stream<T: Send + Sync + 'static>(
    feed: Arc<Feed<T>>,
    after: u64,
    to_events: impl Fn(&T) -> Vec<Event> + Send + 'static,
    to_id: impl Fn(u64) -> String + Send + 'static,
) -> impl Stream<Item = Result<Event, Infallible>> {
    let (sender, receiver) = mpsc::channel(QUEUE_EVENTS_MAX);
    let mut changes = feed.changes();
    tokio::spawn(async move {
        let mut after = after;
        loop {
            changes.mark_unchanged();
            let entries = match feed.after(after, BATCH_ENTRIES, BATCH_BYTES) {
                Ok(entries) => entries,
                Err(gone) => {
                    let _ = sender.send(Ok(Event::default().event("gone").data(gone.to_string()))).await;
                    return;
                }
            };
            let is_caught_up = entries.is_empty();
            for (number, entry) in &entries {
                let mut events = to_events(entry);
                // An empty event advances the ID without reaching the application.
                let last = events.pop().unwrap_or_default();
                events.push(last.id(to_id(*number)));
                for event in events {
                    if sender.send(Ok(event)).await.is_err() {
                        return;
                    }
                }
                after = *number;
            }
            if is_caught_up {
                tokio::select! {
                    changed = changes.changed() => if changed.is_err() { return },
                    () = sender.closed() => return,
                }
            }
        }
    });
    ReceiverStream(receiver)
}

fn quorum_changes(state: &AppState) -> impl Stream<Item = Result<Event, Infallible>> + use<> {
    let (sender, receiver) = mpsc::channel(QUEUE_EVENTS_MAX);
    let mut status = state.core.published().status.clone();
    tokio::spawn(async move {
        let mut shown: Option<QuorumView> = None;
        loop {
            let quorum = status_view(status.borrow_and_update().as_ref()).quorum;
            if shown.as_ref() != Some(&quorum) {
                let event = Event::default().event("quorum").data(json!(quorum).to_string());
                shown = Some(quorum);
                if sender.send(Ok(event)).await.is_err() {
                    return;
                }
            }
            tokio::select! {
                changed = status.changed() => if changed.is_err() { return },
                () = sender.closed() => return,
            }
            // Debounce: counters change constantly, and quorum watchers need not wake for each change.
            tokio::time::sleep(DEBOUNCE).await;
        }
    });
    ReceiverStream(receiver)
}

/// Events queued for a slow client. More are read from the feed when it has caught up.
const QUEUE_EVENTS_MAX: usize = 4;
/// Entries taken from a feed at a time. Limited, because a slow client keeps them in memory after the feed drops
/// them.
const BATCH_ENTRIES: usize = 256;
const BATCH_BYTES: usize = 64 << 10;
const DEBOUNCE: Duration = Duration::from_millis(100);

struct ReceiverStream<T>(mpsc::Receiver<T>);

impl<T> Stream for ReceiverStream<T> {
    type Item = T;

    fn poll_next(
        mut self: std::pin::Pin<&mut Self>,
        context: &mut std::task::Context<'_>,
    ) -> std::task::Poll<Option<T>> {
        self.0.poll_recv(context)
    }
}

impl From<&LogEntry> for LogLine {
    fn from(entry: &LogEntry) -> Self {
        Self {
            stamp: entry.stamp.to_duration().as_secs_f64(),
            name: entry.name.to_string(),
            channel: entry.channel.clone(),
            priority: priority(entry.priority).into(),
            message: entry.message.clone(),
        }
    }
}

fn log_event(entry: &LogEntry) -> Event {
    Event::default().event("log").data(json!(LogLine::from(entry)).to_string())
}

fn priority(priority: Priority) -> &'static str {
    match priority {
        Priority::DEBUG => "debug",
        Priority::INFO => "info",
        Priority::SECURITY => "sec",
        Priority::WARN => "warn",
        _ => "error",
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    /// Counts its live instances.
    struct Counted(Arc<AtomicUsize>);

    impl Counted {
        fn new(count: &Arc<AtomicUsize>) -> Self {
            count.fetch_add(1, Ordering::Relaxed);
            Self(count.clone())
        }
    }

    impl Drop for Counted {
        fn drop(&mut self) {
            self.0.fetch_sub(1, Ordering::Relaxed);
        }
    }

    #[tokio::test]
    async fn stalled_reader_retains_at_most_one_batch() {
        const BYTES: usize = 1000;
        const FEED_ENTRIES: usize = 250;
        let count = Arc::new(AtomicUsize::new(0));
        let feed = Arc::new(Feed::<Counted>::new(FEED_ENTRIES, usize::MAX));
        let push = |numbers: std::ops::Range<u64>| {
            feed.push(numbers.map(|number| (number, BYTES, Counted::new(&count))));
        };
        push(1..251);
        let mut stream =
            stream(feed.clone(), 0, |_| vec![Event::default().data("x")], |number| number.to_string());
        // The stream's task takes one batch, and waits for its reader.
        for _ in 0..100 {
            tokio::task::yield_now().await;
        }
        push(251..1001);
        let by_reader = count.load(Ordering::Relaxed) - FEED_ENTRIES;
        assert!((1..=BATCH_BYTES / BYTES + 1).contains(&by_reader), "{by_reader} are kept for a reader");
        // The reader resumes and detects the gap, which ends the stream.
        let mut read = 0;
        while stream.next().await.is_some() {
            read += 1;
        }
        assert!((by_reader..by_reader + 2 * QUEUE_EVENTS_MAX).contains(&read), "{read}");
        assert_eq!(count.load(Ordering::Relaxed), FEED_ENTRIES);
    }
}
