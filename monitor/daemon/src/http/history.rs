//! In-memory history for the status page: quorum changes, latency samples and cluster log entries.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use mon_core::status::Status;
use mon_types::log::{CHANNEL_CLUSTER, Priority, StoredLog};
use serde::Serialize;
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior};

use super::metrics::Metrics;
use super::v1::events::LogLine;
use crate::admin::counters::Average;

#[derive(Default)]
pub struct History(Mutex<HistoryView>);

/// All lists are oldest first.
#[derive(Default, Clone, Serialize)]
pub(super) struct HistoryView {
    quorums: VecDeque<QuorumChange>,
    samples: VecDeque<Sample>,
    log: VecDeque<LogLine>,
}

#[derive(Clone, Serialize)]
struct QuorumChange {
    /// Unix time in seconds, as are the other times in this file.
    time: f64,
    epoch: u32,
    /// `None` if the quorum was lost.
    leader: Option<String>,
    quorum: Vec<String>,
    cause: String,
}

/// Averages since the previous sample.
#[derive(Clone, Serialize)]
struct Sample {
    time: f64,
    commits_per_second: f32,
    /// Commit latency in milliseconds; only the leader measures it.
    commit_ms: Option<f32>,
    sync_ms: Option<f32>,
}

const SAMPLE_INTERVAL: Duration = Duration::from_secs(2);
const SAMPLES_MAX: usize = 300;
const QUORUMS_MAX: usize = 50;
const LOG_LINES_MAX: usize = 100;
const LOG_LINE_CHARS_MAX: usize = 1000;

impl History {
    /// Keeps entries of the `cluster` channel. The audit channel can contain secrets in the arguments of manager commands.
    pub fn add_log(&self, entries: &StoredLog) {
        let shown = entries
            .iter()
            .filter(|it| it.channel == CHANNEL_CLUSTER.as_bytes() && it.priority != Priority::DEBUG);
        for mut entry in shown.map(|entry| entry.to_entry()) {
            entry.message = entry.message.chars().take(LOG_LINE_CHARS_MAX).collect();
            push(&mut self.lock().log, LogLine::from(&entry), LOG_LINES_MAX);
        }
    }

    /// Records until the monitor stops.
    pub async fn record(self: Arc<Self>, mut status: watch::Receiver<Arc<Status>>, metrics: Arc<Metrics>) {
        let mut ticks = tokio::time::interval(SAMPLE_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut previous: Option<(Instant, u64, (Average, Average))> = None;
        loop {
            tokio::select! {
                changed = status.changed() => match changed {
                    Ok(()) => self.note_quorum(&status.borrow()),
                    Err(_) => return,
                },
                _ = ticks.tick() => {
                    let (version, totals) = (status.borrow().paxos.last_committed.0, metrics.averages());
                    if let Some((at, earlier, (commits, syncs))) = previous.filter(|(_, earlier, _)| *earlier > 0) {
                        let sample = Sample {
                            time: now(),
                            commits_per_second: version.saturating_sub(earlier) as f32 / at.elapsed().as_secs_f32(),
                            commit_ms: mean_ms(&commits, &totals.0),
                            sync_ms: mean_ms(&syncs, &totals.1),
                        };
                        push(&mut self.lock().samples, sample, SAMPLES_MAX);
                    }
                    previous = Some((Instant::now(), version, totals));
                }
            }
        }
    }

    fn note_quorum(&self, status: &Status) {
        let Status { leader, quorum, election_epoch, overview, .. } = status;
        let quorums = &mut self.lock().quorums;
        let is_same = |last: &QuorumChange| {
            (&last.leader, &last.quorum) == (leader, quorum)
                && (leader.is_none() || last.epoch == election_epoch.0)
        };
        if quorums.back().map_or_else(|| leader.is_none(), is_same) {
            return;
        }
        let (leader, quorum, cause) = (leader.clone(), quorum.clone(), overview.election_cause.clone());
        push(
            quorums,
            QuorumChange { time: now(), epoch: election_epoch.0, leader, quorum, cause },
            QUORUMS_MAX,
        );
    }

    pub(super) fn view(&self) -> HistoryView {
        self.lock().clone()
    }

    fn lock(&self) -> MutexGuard<'_, HistoryView> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn push<T>(list: &mut VecDeque<T>, item: T, max: usize) {
    if list.len() == max {
        list.pop_front();
    }
    list.push_back(item);
}

fn mean_ms(earlier: &Average, later: &Average) -> Option<f32> {
    let count = later.count.checked_sub(earlier.count).filter(|count| *count > 0)?;
    Some(later.nanoseconds.saturating_sub(earlier.nanoseconds) as f32 / count as f32 / 1e6)
}

pub(super) fn now() -> f64 {
    jiff::Timestamp::now().as_millisecond() as f64 / 1e3
}
