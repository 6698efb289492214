//! Fault injection between the operator and the cluster, including operator crashes.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::watch;

use crate::{Random, Snapshot, World};

/// Frequency of faults, in percent.
#[derive(Debug, Clone, Copy, Default)]
pub struct Faults {
    /// Calls that fail with 409, 429 or 500, or are lost.
    pub errors: u64,
    /// Calls that take effect but whose response is lost.
    pub lost_answers: u64,
    /// Maximum delay of watch events.
    pub watch_delay_max: Duration,
    /// Watch events that are delivered twice.
    pub duplicates: u64,
    /// Watch events that are dropped. The watch breaks some time later.
    pub gaps: u64,
    /// Requests to monitors that fail, before or after they take effect.
    pub monitor_errors: u64,
}

/// Whether a crash happens before or after a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// The call is not made.
    Before,
    /// The call is made, but its response is lost.
    After,
}

/// The point at which the operator crashes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Crash {
    /// The number of the call, from 0. Watches are not counted.
    pub call: u64,
    pub side: Side,
}

/// A proxy that injects faults into all calls of one operator.
#[derive(Debug, Clone)]
pub struct FaultProxy {
    inner: Arc<Mutex<Inner>>,
    dead: watch::Sender<bool>,
    snapshots: Option<Snapshots>,
}

/// Snapshots of the cluster before each call.
#[derive(Clone, Default)]
struct Snapshots(Arc<Mutex<Vec<Snapshot>>>);

impl std::fmt::Debug for Snapshots {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Snapshots").field(&self.0.lock().unwrap().len()).finish()
    }
}

#[derive(Debug)]
struct Inner {
    calls: u64,
    /// How often the connections were cut.
    cuts: u64,
    faults: Faults,
    crash: Option<Crash>,
    random: Random,
}

/// The injected outcome of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CallOutcome {
    Done,
    /// Rejected with this HTTP status.
    Refused(u16),
    NotSent,
    AnswerLost,
    DiesBefore,
    DiesAfter,
}

/// What happens to a watch event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Delivery {
    Once,
    Twice,
    Never,
}

impl FaultProxy {
    pub(crate) fn without_faults() -> Self {
        Self::new(0, Faults::default(), None)
    }

    pub(crate) fn new(seed: u64, faults: Faults, crash: Option<Crash>) -> Self {
        let inner = Inner { calls: 0, cuts: 0, faults, crash, random: Random::new(seed) };
        Self { inner: Arc::new(Mutex::new(inner)), dead: watch::Sender::new(false), snapshots: None }
    }

    /// Takes a snapshot of the cluster before each call, so that a test can resume from a crash at that point
    /// without starting over.
    #[must_use]
    pub fn recording(self) -> Self {
        Self { snapshots: Some(Snapshots::default()), ..self }
    }

    /// Returns the recorded snapshots, indexed by call number.
    #[must_use]
    pub fn take_snapshots(&self) -> Vec<Snapshot> {
        self.snapshots
            .as_ref()
            .map(|moments| std::mem::take(&mut *moments.0.lock().unwrap()))
            .unwrap_or_default()
    }

    /// Returns the number of calls so far.
    #[must_use]
    pub fn calls(&self) -> u64 {
        self.inner.lock().unwrap().calls
    }

    /// Stops injecting faults.
    pub fn heal(&self) {
        self.inner.lock().unwrap().faults = Faults::default();
    }

    /// Silences all connections that are open, as when an API server loses power. That affects the running watches, and
    /// the next requests of each existing client, which takes idle connections first. New connections work.
    pub fn cut_connections(&self) {
        self.inner.lock().unwrap().cuts += 1;
    }

    pub(crate) fn cuts(&self) -> u64 {
        self.inner.lock().unwrap().cuts
    }

    /// Completes when the operator must crash.
    pub async fn died(&self) {
        let mut dead = self.dead.subscribe();
        // `self` holds the sender, so this cannot fail.
        let _ = dead.wait_for(|dead| *dead).await;
    }

    /// Marks the operator as crashed. The call never returns.
    pub(crate) async fn die(&self) -> ! {
        self.dead.send_replace(true);
        std::future::pending().await
    }

    pub(crate) fn is_dead(&self) -> bool {
        *self.dead.borrow()
    }

    fn record(&self, world: &World) {
        if let Some(moments) = &self.snapshots {
            moments.0.lock().unwrap().push(world.snapshot());
        }
    }

    pub(crate) fn api_call(&self, world: &World) -> CallOutcome {
        self.record(world);
        let mut inner = self.inner.lock().unwrap();
        let faults = inner.faults;
        inner.next_outcome(faults.errors, faults.lost_answers)
    }

    pub(crate) fn monitor_call(&self, world: &World) -> CallOutcome {
        self.record(world);
        let mut inner = self.inner.lock().unwrap();
        let errors = inner.faults.monitor_errors;
        match inner.next_outcome(errors / 2, errors / 2) {
            CallOutcome::Refused(_) => CallOutcome::Refused(503),
            fate => fate,
        }
    }

    /// Returns a random delay for a watch.
    pub(crate) fn watch_delay(&self) -> Duration {
        let mut inner = self.inner.lock().unwrap();
        match inner.faults.watch_delay_max.as_millis() as u64 {
            0 => Duration::ZERO,
            max => Duration::from_millis(inner.random.below(max)),
        }
    }

    pub(crate) fn delivery(&self) -> Delivery {
        let mut inner = self.inner.lock().unwrap();
        let Faults { duplicates, gaps, .. } = inner.faults;
        match inner.random.below(100) {
            number if number < gaps => Delivery::Never,
            number if number < gaps + duplicates => Delivery::Twice,
            _ => Delivery::Once,
        }
    }

    /// Returns the time until a watch that dropped an event breaks.
    pub(crate) fn gap(&self) -> Duration {
        Duration::from_secs(1 + self.inner.lock().unwrap().random.below(20))
    }
}

impl Inner {
    fn next_outcome(&mut self, errors: u64, lost: u64) -> CallOutcome {
        let call = self.calls;
        self.calls += 1;
        match self.crash {
            Some(Crash { call: at, side: Side::Before }) if at == call => return CallOutcome::DiesBefore,
            Some(Crash { call: at, side: Side::After }) if at == call => return CallOutcome::DiesAfter,
            _ => {}
        }
        match self.random.below(100) {
            number if number < errors => match self.random.below(4) {
                0 => CallOutcome::Refused(409),
                1 => CallOutcome::Refused(429),
                2 => CallOutcome::Refused(500),
                _ => CallOutcome::NotSent,
            },
            number if number < errors + lost => CallOutcome::AnswerLost,
            _ => CallOutcome::Done,
        }
    }
}
