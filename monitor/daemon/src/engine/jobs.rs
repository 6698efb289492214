//! Threads for the core's jobs.

use mon_core::event::Event;
use mon_core::job::Job;
use rayon::{ThreadPool, ThreadPoolBuilder};

use crate::engine::queue::EventSender;
use crate::startup::exit::{Exit, Failed};

/// Nice value of the job threads, so that most jobs yield to the quorum's heartbeats and writes.
const NICENESS: i32 = 10;

pub struct Jobs {
    /// Low-priority pool, with one thread per CPU.
    background: ThreadPool,
    urgent: ThreadPool,
    events: EventSender,
}

impl Jobs {
    pub fn start(events: EventSender) -> Result<Self, Failed> {
        let threads = || ThreadPoolBuilder::new().thread_name(|_| "mon-job".into());
        let failed = |error| Failed::new(Exit::Failure, format!("cannot start threads: {error}"));
        // On Linux the nice value is per thread. Setting it fails if the process is already nicer.
        let gentle = threads().start_handler(|_| _ = rustix::process::setpriority_process(None, NICENESS));
        Ok(Self {
            background: gentle.build().map_err(failed)?,
            urgent: threads().num_threads(1).build().map_err(failed)?,
            events,
        })
    }

    pub fn submit(&self, job: Job) {
        let threads = if job.is_urgent { &self.urgent } else { &self.background };
        let events = self.events.clone();
        threads.spawn(move || {
            let _stopping = events.internal(Event::Computed(job.run()));
        });
    }
}
