//! The history of completed operations, for `dump_historic_ops` and similar commands. Like Ceph's `OpTracker`, it
//! keeps the longest operations of the last ten minutes, and the slow ones.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use mon_types::message::Message;
use mon_types::release::Release;
use mon_types::time::UTime;
use serde_json::{Value, json};

use super::audit;
use super::operation::{Operation, Origin};
use crate::command::timestamp;
use crate::config::HistoryLimits;
use crate::now::Now;

/// Completed operations.
#[derive(Debug, Default)]
pub(super) struct OpHistory {
    last: u64,
    /// The longest operations, by duration and then sequence number.
    longest: BTreeMap<(Duration, u64), CompletedOp>,
    slow: VecDeque<CompletedOp>,
    /// A lower bound on the arrival times of all entries.
    oldest: Duration,
}

/// A completed operation, without its input.
#[derive(Debug, Clone)]
struct CompletedOp {
    /// Monotonic time of arrival.
    arrived: Duration,
    number: u64,
    summary: OpSummary,
}

#[derive(Debug, Clone)]
struct OpSummary {
    description: String,
    source: String,
    from_monitor: bool,
    forwarded: bool,
    initiated: UTime,
    duration: Duration,
}

impl OpHistory {
    /// Records an operation that was answered.
    pub(super) fn record(&mut self, now: Now, operation: &Operation, limits: &HistoryLimits) {
        self.last += 1;
        let number = self.last;
        let duration = now.mono.saturating_sub(operation.arrived);
        if self.longest.len() >= limits.size && now.mono >= self.oldest + limits.duration {
            self.trim_expired(now, limits);
        }
        let is_full = self.longest.len() >= limits.size;
        let is_slow = duration >= limits.slow_threshold;
        let shortest = self.longest.first_key_value().map(|(key, _)| *key);
        // Most operations are not kept, so no description is built for them.
        let enters =
            limits.size > 0 && (!is_full || shortest.is_some_and(|shortest| (duration, number) > shortest));
        if !enters && !is_slow {
            return;
        }
        let ended =
            CompletedOp { arrived: operation.arrived, number, summary: OpSummary::of(now, operation) };
        self.oldest = self.oldest.min(ended.arrived);
        if is_slow {
            self.slow.push_back(ended.clone());
            while self.slow.len() > limits.slow_size {
                self.slow.pop_front();
            }
        }
        if enters {
            self.longest.insert((duration, number), ended);
            while self.longest.len() > limits.size {
                self.longest.pop_first();
            }
        }
    }

    fn trim_expired(&mut self, now: Now, limits: &HistoryLimits) {
        let is_recent = |ended: &CompletedOp| now.mono < ended.arrived + limits.duration;
        self.longest.retain(|_, ended| is_recent(ended));
        self.slow.retain(is_recent);
        self.oldest =
            self.longest.values().chain(&self.slow).map(|ended| ended.arrived).min().unwrap_or(now.mono);
    }

    /// Returns the output of `dump_historic_ops`, in order of arrival or longest first.
    pub(super) fn dump(
        &mut self,
        now: Now,
        limits: &HistoryLimits,
        form: DumpFormat,
        longest_first: bool,
    ) -> Value {
        self.trim_expired(now, limits);
        let mut kept: Vec<&CompletedOp> = self.longest.values().rev().collect();
        if !longest_first {
            kept.sort_by_key(|ended| (ended.arrived, ended.number));
        }
        json!({
            "size": limits.size,
            "duration": limits.duration.as_secs(),
            "ops": kept.into_iter().map(|ended| ended.json(now, form)).collect::<Vec<_>>(),
        })
    }

    /// Returns the output of `dump_historic_slow_ops`.
    pub(super) fn dump_slow(&mut self, now: Now, limits: &HistoryLimits, form: DumpFormat) -> Value {
        self.trim_expired(now, limits);
        json!({
            "num to keep": limits.slow_size,
            "threshold to keep": limits.slow_threshold.as_secs(),
            "Ops": self.slow.iter().map(|ended| ended.json(now, form)).collect::<Vec<_>>(),
        })
    }
}

/// The output format of a release.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct DumpFormat {
    /// Whether each operation has the field `continuous`, as in Ceph 20. It is always false here.
    continuous: bool,
}

impl From<Release> for DumpFormat {
    fn from(release: Release) -> Self {
        Self { continuous: release >= Release::Squid }
    }
}

/// Maximum number of operations that `ops` lists, because administrators run it when the monitor is overloaded.
const LISTED_MAX: usize = 2000;

/// Returns the output of `ops`: the number of operations that are not answered yet, and the oldest of them.
pub(super) fn in_flight<'a>(
    now: Now,
    form: DumpFormat,
    waiting: impl Iterator<Item = &'a Operation>,
) -> Value {
    let mut waiting: Vec<&Operation> = waiting.collect();
    waiting.sort_by_key(|operation| operation.arrived);
    let list: Vec<Value> = waiting
        .iter()
        .take(LISTED_MAX)
        .enumerate()
        .map(|(number, operation)| {
            let shown = OpSummary::of(now, operation);
            shown.json(now.mono.saturating_sub(operation.arrived), number as u64, form, false)
        })
        .collect();
    json!({ "num_ops": waiting.len(), "ops": list })
}

impl CompletedOp {
    fn json(&self, now: Now, form: DumpFormat) -> Value {
        self.summary.json(now.mono.saturating_sub(self.arrived), self.number, form, true)
    }
}

impl OpSummary {
    fn of(now: Now, operation: &Operation) -> Self {
        let duration = now.mono.saturating_sub(operation.arrived);
        let requester = &operation.requester;
        Self {
            description: describe(operation),
            source: format!("{} {}", requester.instance(), requester.addrs),
            from_monitor: matches!(operation.origin, Origin::Peer { .. }),
            forwarded: operation.forward_tid > 0,
            initiated: UTime::from_duration(now.wall.to_duration().saturating_sub(duration)),
            duration,
        }
    }

    fn json(&self, age: Duration, number: u64, form: DumpFormat, done: bool) -> Value {
        let event = |name: &str, time: UTime, took: Duration| json!({ "event": name, "time": timestamp::text(time), "duration": took.as_secs_f64() });
        let mut events = vec![event("initiated", self.initiated, Duration::ZERO)];
        if done {
            let end = UTime::from_duration(self.initiated.to_duration() + self.duration);
            events.push(event("done", end, self.duration));
        }
        let mut shown = json!({
            "description": self.description,
            "initiated_at": timestamp::text(self.initiated),
            "age": age.as_secs_f64(),
            "duration": self.duration.as_secs_f64(),
            "type_data": {
                "events": events,
                "info": {
                    "seq": number,
                    "src_is_mon": self.from_monitor,
                    "source": self.source,
                    "forwarded_to_leader": self.forwarded,
                },
            },
        });
        if form.continuous {
            shown["continuous"] = false.into();
        }
        shown
    }
}

/// Describes an operation without secrets.
fn describe(operation: &Operation) -> String {
    match (&operation.call, &operation.message) {
        (Some(call), Message::MonCommand(message)) => {
            format!(
                "mon_command({} v 0)",
                audit::truncate_command(audit::redact(call, &message.cmd.concat()))
            )
        }
        (None, Message::MonCommand(_)) if operation.redacted.is_some() => {
            format!("mon_command({} v 0)", operation.redacted.as_deref().unwrap_or_default())
        }
        (None, Message::Log(log)) => format!("log({} entries)", log.entries.len()),
        (_, message) => message.name().to_owned(),
    }
}
