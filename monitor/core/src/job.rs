//! Background jobs: work that is too slow for the event loop. A job is started by `Effect::Compute`, and its result
//! arrives as `Event::Computed`.
//!
//! A job owns copies of the maps that it needs, and depends on nothing else. So only the timing of its result is an
//! input.

use std::sync::Arc;

use mon_osdmap::placement::PgsByOsd;
use mon_types::kv::Transaction;

use crate::command::reply::CommandReply;
use crate::halt::Halt;

/// A pure function with its arguments.
#[derive(Clone)]
pub struct Job {
    work: Arc<dyn Fn() -> Computed + Send + Sync>,
    /// Whether writes wait for this job, in which case it must not queue behind other jobs.
    pub is_urgent: bool,
}

/// The result of a job. At most one job of each kind runs at a time.
#[derive(Debug, Clone)]
pub enum Computed {
    /// The reply to a command that prints a whole map.
    Reply(CommandReply),
    /// The mapping of all PGs to OSDs.
    PgIndex(Arc<PgsByOsd>),
    /// The remainder of the next Paxos value: the epoch of a large OSD map.
    ValueRemainder(Result<Transaction, Halt>),
}

impl Job {
    pub(crate) fn new(work: impl Fn() -> Computed + Send + Sync + 'static) -> Self {
        Self { work: Arc::new(work), is_urgent: false }
    }

    pub(crate) fn reply(work: impl Fn() -> CommandReply + Send + Sync + 'static) -> Self {
        Self::new(move || Computed::Reply(work()))
    }

    pub(crate) fn value_remainder(
        work: impl Fn() -> Result<Transaction, Halt> + Send + Sync + 'static,
    ) -> Self {
        Self { is_urgent: true, ..Self::new(move || Computed::ValueRemainder(work())) }
    }

    /// Runs the job. This may take seconds, on all threads of rayon's current pool.
    #[must_use]
    pub fn run(&self) -> Computed {
        (self.work)()
    }
}

impl std::fmt::Debug for Job {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Job")
    }
}
