//! Threads for the core's jobs.

use mon_core::event::Event;
use mon_core::job::Job;
use rayon::{ThreadPool, ThreadPoolBuilder};

use crate::exit::{Exit, Failed};
use crate::queue::EventSender;

/// Jobs give way to the quorum's heartbeats and writes.
const NICENESS: i32 = 10;

/// A thread for each CPU.
pub(crate) struct Jobs {
    threads: ThreadPool,
    events: EventSender,
}

impl Jobs {
    pub(crate) fn start(events: EventSender) -> Result<Self, Failed> {
        let threads = ThreadPoolBuilder::new()
            .thread_name(|_| "mon-job".into())
            // On Linux it is that of a thread. It fails where the process is nicer already.
            .start_handler(|_| _ = rustix::process::setpriority_process(None, NICENESS))
            .build()
            .map_err(|error| Failed::new(Exit::Failure, format!("cannot start threads: {error}")))?;
        Ok(Self { threads, events })
    }

    pub(crate) fn submit(&self, job: Job) {
        let events = self.events.clone();
        self.threads.spawn(move || {
            let _stopping = events.internal(Event::Computed(job.run()));
        });
    }
}
