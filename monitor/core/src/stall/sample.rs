//! What one OSD's `dump_ops_in_flight` says about stalled I/O.

use mon_osdmap::{OsdId, PgId};
use serde::Deserialize;

/// An OSD's reaction to one request for its operations.
#[derive(Debug, Clone, PartialEq)]
pub enum Sample {
    Answered(InFlight),
    /// Its host accepts the connection, but the process does not complete a handshake.
    NoHandshake,
    /// It cannot be reached, or does not run the command in time.
    NoAnswer,
    /// It cannot be asked, for this reason.
    Unavailable(String),
}

/// The operations of an OSD. Ages are in seconds.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct InFlight {
    /// The oldest replica write. Such a write waits for no other OSD.
    pub(super) replica_write_age: f64,
    pub(super) client_request_age: f64,
    /// The client requests that may be waiting for another OSD.
    pub(super) waiting: Vec<Waiting>,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) struct Waiting {
    pub(super) pg: PgId,
    pub(super) age: f64,
    /// For a replicated write: the replicas, and how many have replied. The OSD does not say which.
    pub(super) replicas: Option<(Vec<OsdId>, usize)>,
}

#[derive(Deserialize)]
struct Dump {
    ops: Vec<Op>,
}

#[derive(Deserialize)]
struct Op {
    description: String,
    age: f64,
    type_data: Progress,
}

#[derive(Deserialize)]
struct Progress {
    flag_point: String,
    events: Vec<Event>,
}

#[derive(Deserialize)]
struct Event {
    event: String,
}

/// The age of a request that has just arrived can wrap around.
const AGE_MAX: f64 = 1e6;

impl Sample {
    /// Parses the command's JSON output.
    #[must_use]
    pub fn parse(output: &[u8]) -> Self {
        let Ok(Dump { ops }) = serde_json::from_str(&String::from_utf8_lossy(output)) else {
            return Self::Unavailable("it lists no operations; check osd_enable_op_tracker".into());
        };
        let mut found = InFlight::default();
        for op in ops.iter().filter(|op| op.age < AGE_MAX) {
            let (kind, state) = (op.description.split('(').next(), op.type_data.flag_point.as_str());
            match kind {
                // In other states it waits for a map or for peering, or is done.
                Some("osd_repop" | "MOSDECSubOpWrite")
                    if ["queued for pg", "reached pg", "started"].contains(&state) =>
                {
                    found.replica_write_age = found.replica_write_age.max(op.age);
                }
                Some("osd_op") => {
                    found.client_request_age = found.client_request_age.max(op.age);
                    found.waiting.extend(op.waiting());
                }
                _ => {}
            }
        }
        Self::Answered(found)
    }
}

impl Op {
    fn waiting(&self) -> Option<Waiting> {
        // An erasure-coded PG shows no more than `started`. A request also waits for the read lease, which takes all OSDs.
        let events = || self.type_data.events.iter().map(|it| it.event.as_str());
        let is_waiting = ["waiting for sub ops", "started"].contains(&self.type_data.flag_point.as_str())
            || events().next_back() == Some("waiting for readable");
        let pg =
            self.description.split(' ').nth(1).filter(|_| is_waiting)?.split('s').next()?.parse().ok()?;
        let replicas = events().find_map(|event| {
            let ids = event.strip_prefix("waiting for subops from ")?.trim_matches(['{', '}']).split(',');
            ids.map(|id| id.parse().ok().map(OsdId)).collect()
        });
        let replied = events().filter(|event| event.starts_with("sub_op_commit_rec")).count();
        Some(Waiting { pg, age: self.age, replicas: replicas.map(|ids| (ids, replied)) })
    }
}
