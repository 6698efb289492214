//! Work that takes too long for the core's turn. It leaves as `Effect::Compute`, and comes back as `Event::Computed`.
//!
//! A job owns copies of the maps that it needs, and depends on nothing else. So only the moment of its result is an input.

use std::sync::Arc;

use mon_osdmap::placement::GroupsByOsd;

use crate::effect::CommandReply;

/// A pure function with its arguments.
#[derive(Clone)]
pub struct Job(Arc<dyn Fn() -> Computed + Send + Sync>);

/// The result of a job. One job of each kind is under way at most.
#[derive(Debug, Clone)]
pub enum Computed {
    /// The answer to a command that prints a whole map.
    Reply(CommandReply),
    /// Where all placement groups are.
    Groups(Arc<GroupsByOsd>),
}

impl Job {
    pub(crate) fn new(work: impl Fn() -> Computed + Send + Sync + 'static) -> Self {
        Self(Arc::new(work))
    }

    pub(crate) fn reply(work: impl Fn() -> CommandReply + Send + Sync + 'static) -> Self {
        Self::new(move || Computed::Reply(work()))
    }

    /// May take seconds, on all threads of rayon's current pool.
    #[must_use]
    pub fn run(&self) -> Computed {
        (self.0)()
    }
}

impl std::fmt::Debug for Job {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Job")
    }
}
