//! `ceph tell mon.X connection scores dump`.

use bytes::Bytes;
use mon_types::connection_tracker::ConnectionTracker;
use mon_types::release::Release;
use serde::ser::{Serialize, SerializeMap, Serializer};
use serde_json::{Value, json};

use crate::command::arguments::Format;
use crate::command::format;

#[derive(Debug, serde::Serialize)]
struct Scores {
    rank: i32,
    epoch: u32,
    version: u64,
    half_life: f64,
    persist_interval: i64,
    reports: Entries<Report>,
}

#[derive(Debug, serde::Serialize)]
struct Report {
    rank: i32,
    epoch: u32,
    version: u64,
    peer_scores: Entries<Value>,
}

/// A list. In Ceph 16 it is an object in which every entry has the same key (measured).
#[derive(Debug)]
struct Entries<T> {
    key: Option<&'static str>,
    all: Vec<T>,
}

impl<T: Serialize> Serialize for Entries<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Some(key) = self.key else { return self.all.serialize(serializer) };
        let mut map = serializer.serialize_map(Some(self.all.len()))?;
        self.all.iter().try_for_each(|entry| map.serialize_entry(key, entry))?;
        map.end()
    }
}

pub(crate) fn dump(
    tracker: &ConnectionTracker,
    persist_interval: i64,
    release: Release,
    form: Format,
) -> Bytes {
    let key = |key| (release < Release::Reef).then_some(key);
    let reports = tracker.reports.values().map(|report| {
        let scores = report.history.iter().map(|(peer, score)| {
            let alive = report.current.get(peer).copied().unwrap_or(false);
            json!({ "peer_rank": peer, "peer_score": score, "peer_alive": alive })
        });
        Report {
            rank: report.rank,
            epoch: report.epoch,
            version: report.epoch_version,
            peer_scores: Entries { key: key("peer"), all: scores.collect() },
        }
    });
    let scores = Scores {
        rank: tracker.rank,
        epoch: tracker.epoch,
        version: tracker.version,
        half_life: tracker.half_life_s,
        persist_interval,
        reports: Entries { key: key("report"), all: reports.collect() },
    };
    format::serialized(form, &scores)
}
