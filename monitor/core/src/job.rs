//! Background jobs: work that is too slow for the event loop. A job is started by `Effect::Compute`, and its result
//! arrives as `Event::Computed`.
//!
//! A job owns copies of the maps that it needs, and reads only store keys whose values never change. So only the
//! timing of its result is an input. The exception is a scan (`operations/scan.rs`), which may see later commits.

use std::sync::Arc;

use mon_osdmap::placement::PgsByOsd;
use mon_types::encode::DecodeError;
use mon_types::id::{MapEpoch, Version};
use mon_types::kv::{KvRead, Transaction};
use mon_types::message::Message;

use crate::command::reply::CommandReply;
use crate::halt::Halt;
use crate::ids::WriteId;

/// A pure function with its arguments.
#[derive(Clone)]
pub struct Job {
    work: Arc<Work>,
    pub class: JobClass,
    /// This write must be persisted first.
    pub(crate) after: Option<WriteId>,
}

type Work = dyn Fn(&dyn KvRead) -> Computed + Send + Sync;

/// A job must not queue behind one of another class.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobClass {
    /// Writes wait for it.
    Urgent,
    /// It waits for the disk.
    StoreRead,
    /// It may use all CPUs for seconds.
    Background,
}

/// The result of a job. At most one job of each kind runs at a time.
#[derive(Debug, Clone)]
pub enum Computed {
    /// The reply to a command that prints a whole map.
    Reply(CommandReply),
    /// The mapping of all PGs to OSDs.
    PgIndex(Arc<PgsByOsd>),
    /// Whether every PG has `min_size` OSDs in the map of this epoch.
    AllPgsMapped(MapEpoch, bool),
    /// What the loss of the silent hosts does to the PGs.
    HostLoss(mon_osdmap::placement::Loss),
    /// The remainder of the next Paxos value: the epoch of a large OSD map, and the full copy of many keys.
    ValueRemainder(Result<Transaction, Halt>),
    /// The answers to the first queries for old OSD maps, in their order. `None` if the store lacked a map.
    OldMaps(Vec<Option<MapAnswer>>),
    /// The reply to the admin socket command `sessions`.
    Sessions(CommandReply),
    /// The result of a read of many keys. `None` if the store could not be read.
    Scanned(Option<Scanned>),
}

/// The result of a read of many keys.
#[derive(Debug, Clone)]
pub enum Scanned {
    /// The reply to a command, in the requested format.
    Reply(CommandReply),
    /// The messages for a subscriber.
    Update(Vec<Message>),
}

/// The answer to one query for old OSD maps.
#[derive(Debug, Clone, Default)]
pub struct MapAnswer {
    pub(crate) messages: Vec<Message>,
    /// The epoch before which the maps end because its pruned map cannot be rebuilt, and the reason.
    pub(crate) undecodable: Option<(Version, DecodeError)>,
}

impl Job {
    pub(crate) fn new(work: impl Fn() -> Computed + Send + Sync + 'static) -> Self {
        Self { work: Arc::new(move |_| work()), class: JobClass::Background, after: None }
    }

    pub(crate) fn store_read(work: impl Fn(&dyn KvRead) -> Computed + Send + Sync + 'static) -> Self {
        Self { work: Arc::new(work), class: JobClass::StoreRead, after: None }
    }

    pub(crate) fn reply(work: impl Fn() -> CommandReply + Send + Sync + 'static) -> Self {
        Self::new(move || Computed::Reply(work()))
    }

    /// Adds a last step to a job that builds a reply.
    pub(crate) fn map_reply(
        self,
        step: impl Fn(CommandReply) -> CommandReply + Send + Sync + 'static,
    ) -> Self {
        let first = self.work;
        let work = move |store: &dyn KvRead| match first(store) {
            Computed::Reply(reply) => Computed::Reply(step(reply)),
            other => other,
        };
        Self { work: Arc::new(work), ..self }
    }

    /// Creates the job that completes a value, with what an `earlier` job for the same value computes.
    pub(crate) fn value_remainder(
        earlier: Option<Self>,
        work: impl Fn() -> Result<Transaction, Halt> + Send + Sync + 'static,
    ) -> Self {
        let both = move |store: &dyn KvRead| match earlier.as_ref().map(|job| job.run(store)) {
            Some(Computed::ValueRemainder(first)) => Computed::ValueRemainder(first.and_then(|mut value| {
                value.append(work()?);
                Ok(value)
            })),
            _ => Computed::ValueRemainder(work()),
        };
        Self { work: Arc::new(both), class: JobClass::Urgent, after: None }
    }

    /// Runs the job. This may take seconds, on all threads of rayon's current pool. `store` may be a few writes
    /// older or newer than the one that the core saw.
    #[must_use]
    pub fn run(&self, store: &dyn KvRead) -> Computed {
        (self.work)(store)
    }
}

impl std::fmt::Debug for Job {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Job")
    }
}
