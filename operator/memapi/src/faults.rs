//! Faults between an operator and the cluster, and the point where the operator dies.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::watch;

use crate::{Random, Snapshot, World};

/// Frequency of faults, in percent.
#[derive(Debug, Clone, Copy, Default)]
pub struct Faults {
    /// Calls that fail with 409, 429 or 500, or are lost.
    pub errors: u64,
    /// Calls that are carried out and whose answer is lost.
    pub lost_answers: u64,
    /// Watches come late by up to this.
    pub watch_delay_max: Duration,
    /// Watch events that come twice.
    pub duplicates: u64,
    /// Watch events that do not come; the watch breaks some time later.
    pub gaps: u64,
    /// Requests to monitors that fail, before or after they are carried out.
    pub monitor_errors: u64,
}

/// Before or after a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// The call is not made.
    Before,
    /// The call is made, but its answer is lost.
    After,
}

/// Where the operator dies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Crash {
    /// The number of the call, from 0. Watches are not counted.
    pub call: u64,
    pub side: Side,
}

/// All calls of one operator pass through this.
#[derive(Debug, Clone)]
pub struct FaultProxy {
    inner: Arc<Mutex<Inner>>,
    dead: watch::Sender<bool>,
    moments: Option<Moments>,
}

/// The cluster before each call.
#[derive(Clone, Default)]
struct Moments(Arc<Mutex<Vec<Snapshot>>>);

impl std::fmt::Debug for Moments {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Moments").field(&self.0.lock().unwrap().len()).finish()
    }
}

#[derive(Debug)]
struct Inner {
    calls: u64,
    faults: Faults,
    crash: Option<Crash>,
    random: Random,
}

/// Result of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    Done,
    /// With this status.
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
    pub(crate) fn open() -> Self {
        Self::new(0, Faults::default(), None)
    }

    pub(crate) fn new(seed: u64, faults: Faults, crash: Option<Crash>) -> Self {
        let inner = Inner { calls: 0, faults, crash, random: Random::new(seed) };
        Self { inner: Arc::new(Mutex::new(inner)), dead: watch::Sender::new(false), moments: None }
    }

    /// Keeps a copy of the cluster before each call. So a test can continue from a death at that point without starting
    /// again.
    #[must_use]
    pub fn recording(self) -> Self {
        Self { moments: Some(Moments::default()), ..self }
    }

    /// What was kept, by the number of the call.
    #[must_use]
    pub fn take_moments(&self) -> Vec<Snapshot> {
        self.moments
            .as_ref()
            .map(|moments| std::mem::take(&mut *moments.0.lock().unwrap()))
            .unwrap_or_default()
    }

    /// How many calls have been made.
    #[must_use]
    pub fn calls(&self) -> u64 {
        self.inner.lock().unwrap().calls
    }

    /// Ends all faults.
    pub fn heal(&self) {
        self.inner.lock().unwrap().faults = Faults::default();
    }

    /// Completes when the operator must die.
    pub async fn died(&self) {
        let mut dead = self.dead.subscribe();
        // The sender is ours, so it does not go away.
        let _ = dead.wait_for(|dead| *dead).await;
    }

    /// The operator is dead: its calls get no answer any more.
    pub(crate) async fn die(&self) -> ! {
        self.dead.send_replace(true);
        std::future::pending().await
    }

    pub(crate) fn is_dead(&self) -> bool {
        *self.dead.borrow()
    }

    fn record(&self, world: &World) {
        if let Some(moments) = &self.moments {
            moments.0.lock().unwrap().push(world.snapshot());
        }
    }

    pub(crate) fn api_call(&self, world: &World) -> Fate {
        self.record(world);
        let mut inner = self.inner.lock().unwrap();
        let faults = inner.faults;
        inner.fate(faults.errors, faults.lost_answers)
    }

    pub(crate) fn monitor_call(&self, world: &World) -> Fate {
        self.record(world);
        let mut inner = self.inner.lock().unwrap();
        let errors = inner.faults.monitor_errors;
        match inner.fate(errors / 2, errors / 2) {
            Fate::Refused(_) => Fate::Refused(503),
            fate => fate,
        }
    }

    /// How late a watch is.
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

    /// Until a watch with a gap breaks.
    pub(crate) fn gap(&self) -> Duration {
        Duration::from_secs(1 + self.inner.lock().unwrap().random.below(20))
    }
}

impl Inner {
    fn fate(&mut self, errors: u64, lost: u64) -> Fate {
        let call = self.calls;
        self.calls += 1;
        match self.crash {
            Some(Crash { call: at, side: Side::Before }) if at == call => return Fate::DiesBefore,
            Some(Crash { call: at, side: Side::After }) if at == call => return Fate::DiesAfter,
            _ => {}
        }
        match self.random.below(100) {
            number if number < errors => match self.random.below(4) {
                0 => Fate::Refused(409),
                1 => Fate::Refused(429),
                2 => Fate::Refused(500),
                _ => Fate::NotSent,
            },
            number if number < errors + lost => Fate::AnswerLost,
            _ => Fate::Done,
        }
    }
}
