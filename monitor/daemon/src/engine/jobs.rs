//! Threads for the core's jobs.

use std::sync::{Arc, PoisonError, RwLock};

use bytes::Bytes;
use mon_core::event::Event;
use mon_core::job::{Job, JobClass};
use mon_rocksdb::RocksStore;
use mon_types::kv::{KvRead, Page, PageLimit, StoreError};
use rayon::{ThreadPool, ThreadPoolBuilder};

use crate::engine::queue::EventSender;
use crate::engine::watchdog::Progress;
use crate::exit::{Exit, Failed};

/// Nice value of the job threads, so that most jobs yield to the quorum's heartbeats and writes.
const NICENESS: i32 = 10;

pub struct Jobs {
    /// Low-priority pool, with one thread per CPU.
    background: ThreadPool,
    urgent: ThreadPool,
    reader: ThreadPool,
    store: Arc<JobStore>,
    events: EventSender,
}

/// The store, until the monitor stops. A job that still runs must not keep it open.
struct JobStore(RwLock<Option<Arc<RocksStore>>>, Arc<Progress>);

impl Jobs {
    pub fn start(
        events: EventSender,
        store: Arc<RocksStore>,
        progress: Arc<Progress>,
    ) -> Result<Self, Failed> {
        let threads = || ThreadPoolBuilder::new().thread_name(|_| "mon-job".into());
        let failed = |error| Failed::new(Exit::Failure, format!("cannot start threads: {error}"));
        // On Linux the nice value is per thread. Setting it fails if the process is already nicer.
        let gentle = threads().start_handler(|_| _ = rustix::process::setpriority_process(None, NICENESS));
        Ok(Self {
            background: gentle.build().map_err(failed)?,
            urgent: threads().num_threads(1).build().map_err(failed)?,
            reader: threads().num_threads(1).build().map_err(failed)?,
            store: Arc::new(JobStore(Some(store).into(), progress)),
            events,
        })
    }

    pub fn submit(&self, job: Job) {
        let threads = match job.class {
            JobClass::Urgent => &self.urgent,
            JobClass::StoreRead => &self.reader,
            JobClass::Background => &self.background,
        };
        let (events, store) = (self.events.clone(), self.store.clone());
        threads.spawn(move || {
            let _stopping = events.internal(Event::Computed(job.run(&*store)));
        });
    }
}

impl Drop for Jobs {
    fn drop(&mut self) {
        *self.store.0.write().unwrap_or_else(PoisonError::into_inner) = None;
    }
}

impl JobStore {
    fn with<T>(&self, read: impl FnOnce(&RocksStore) -> Result<T, StoreError>) -> Result<T, StoreError> {
        let store = self.0.read().unwrap_or_else(PoisonError::into_inner);
        let store = store.as_deref().ok_or_else(|| StoreError::Backend("the store is closed".into()))?;
        self.1.job_read(|| read(store))
    }
}

impl KvRead for JobStore {
    fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
        self.with(|store| store.read(prefix, key))
    }

    fn scan_page(&self, prefix: &str, start: &str, limit: PageLimit) -> Result<Page, StoreError> {
        self.with(|store| store.scan_page(prefix, start, limit))
    }
}
