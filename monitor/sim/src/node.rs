//! One simulated machine: its disk, its clocks, and the monitor's process while it runs.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use mon_core::config::Identity;
use mon_core::driver::DurabilityQueue;
use mon_core::effect::WriteId;
use mon_core::event::Event;
use mon_core::now::Now;
use mon_store::MemoryStore;
use mon_types::addr::AddrVec;
use mon_types::features::{Features, MonFeatures};
use mon_types::id::Fsid;
use mon_types::kv::Transaction;
use mon_types::release::Release;
use mon_types::time::UTime;

use crate::process::Process;

/// Start of the simulated wall clocks, in 2026.
const WALL_START: Duration = Duration::from_secs(1_790_000_000);

/// See the module documentation.
#[derive(Debug)]
pub struct Node<P> {
    pub identity: Identity,
    /// Content of the disk, as a process sees it.
    pub store: MemoryStore,
    pub clock: Clock,
    /// The process, or `None` while it is down.
    pub process: Option<Running<P>>,
    /// Incarnation counter, incremented at every start and exit, to recognize events for an earlier process.
    pub incarnation: u64,
    /// Whether the process is paused. Events wait meanwhile.
    pub paused: bool,
    /// Whether it follows as a learner while it is not in the map.
    pub learner: bool,
    /// Whether it got `quorum exit`.
    pub exited: bool,
    /// When the administrator's last command arrives. The next one is sent after its reply.
    pub commands_until: Duration,
    /// Gone for good: its disk is lost, or the member was removed.
    pub gone: bool,
    /// Until when the disk is slow.
    pub slow_until: Duration,
    /// Until when the disk completes no write.
    pub hung_until: Duration,
    /// Whether the disk is nearly full.
    pub full: bool,
    /// Whether the next write fails.
    pub write_fails: bool,
    /// Until when the process may not be started.
    pub down_until: Duration,
}

/// State that is lost with the process.
#[derive(Debug)]
pub struct Running<P> {
    pub core: P,
    /// Messages that wait for writes.
    pub durability: DurabilityQueue,
    /// Writes that are not on the disk yet, with their times.
    pub writes: VecDeque<Write>,
    /// Events during a pause.
    pub inbox: VecDeque<Event>,
    /// The earliest planned wake-up.
    pub wake: Option<Duration>,
}

/// A pending write.
#[derive(Debug)]
pub struct Write {
    /// When the write completes.
    pub at: Duration,
    /// The write's ID.
    pub id: WriteId,
    /// The changes to write.
    pub transaction: Transaction,
    /// Whether the write is fsynced.
    pub sync: bool,
}

/// A machine's clocks, relative to the simulated time.
#[derive(Debug, Clone, Copy, Default)]
pub struct Clock {
    /// The monotonic clock at the start, in nanoseconds.
    pub offset_ns: u64,
    /// Drift in parts per million.
    pub drift_ppm: i64,
    /// Error of the wall clock in milliseconds.
    pub wall_ms: i64,
}

impl Clock {
    /// Returns the machine's clock readings at a simulated time.
    #[must_use]
    pub fn at(self, time: Duration) -> Now {
        let wall_ms = (WALL_START + time).as_millis() as i64 + self.wall_ms;
        Now {
            mono: self.mono(time),
            wall: UTime::from_duration(Duration::from_millis(wall_ms.max(0) as u64)),
        }
    }

    fn mono(self, time: Duration) -> Duration {
        let ns = time.as_nanos() as u64;
        let drift = mul_div(ns, self.drift_ppm.unsigned_abs(), 1_000_000) as i64 * self.drift_ppm.signum();
        Duration::from_nanos(self.offset_ns + ns.saturating_add_signed(drift))
    }

    /// Returns the first simulated time at which the monotonic clock reads at least `mono`.
    #[must_use]
    pub fn when(self, mono: Duration) -> Duration {
        let ns = (mono.as_nanos() as u64).saturating_sub(self.offset_ns);
        let world = mul_div(ns, 1_000_000, (1_000_000 + self.drift_ppm) as u64);
        let mut at = Duration::from_nanos(world);
        while self.mono(at) < mono {
            at += Duration::from_nanos(1);
        }
        at
    }
}

/// `ns * part / whole`, rounded down, in 64 bits, as clocks are read at every event.
fn mul_div(ns: u64, part: u64, whole: u64) -> u64 {
    ns / whole * part + ns % whole * part / whole
}

impl<P> Node<P> {
    /// Creates a machine that is powered off.
    #[must_use]
    pub fn new(index: usize, clock: Clock) -> Self {
        Self {
            identity: identity(index),
            store: MemoryStore::new(),
            clock,
            process: None,
            incarnation: 0,
            paused: false,
            learner: false,
            exited: false,
            commands_until: Duration::ZERO,
            gone: false,
            slow_until: Duration::ZERO,
            hung_until: Duration::ZERO,
            full: false,
            write_fails: false,
            down_until: Duration::ZERO,
        }
    }

    /// Whether the process runs and is not paused.
    #[must_use]
    pub fn is_live(&self) -> bool {
        self.process.is_some() && !self.paused
    }

    /// Returns the core, while the process exists.
    #[must_use]
    pub fn core(&self) -> Option<&P> {
        self.process.as_ref().map(|process| &process.core)
    }
}

impl<P: Process> Node<P> {
    /// Whether the process was removed from the map, and still runs to inform others of that.
    #[must_use]
    pub fn may_stay(&self, time: Duration) -> bool {
        let deadline = self.core().and_then(|core| core.consensus().leaving_deadline());
        deadline.is_some_and(|deadline| self.clock.at(time).mono < deadline)
    }
}

impl<P> Running<P> {
    /// Creates the state of a process that has just started.
    pub fn new(core: P) -> Self {
        Self {
            core,
            durability: DurabilityQueue::default(),
            writes: VecDeque::new(),
            inbox: VecDeque::new(),
            wake: None,
        }
    }
}

/// Returns a machine's addresses.
#[must_use]
pub fn addrs(index: usize) -> AddrVec {
    AddrVec::msgr2(([10, 0, 0, index as u8 + 1], 3300).into())
}

/// Returns the name of a machine's monitor.
#[must_use]
pub fn name(index: usize) -> String {
    match u8::try_from(index) {
        Ok(index @ 0..26) => char::from(b'a' + index).to_string(),
        _ => format!("m{index}"),
    }
}

/// Returns the machine index for a monitor name, or `usize::MAX` if there is none.
#[must_use]
pub fn index_of(wanted: &str) -> usize {
    match wanted.as_bytes() {
        [letter @ b'a'..=b'z'] => usize::from(letter - b'a'),
        _ => wanted.strip_prefix('m').and_then(|number| number.parse().ok()).unwrap_or(usize::MAX),
    }
}

/// Returns the machine with these addresses.
#[must_use]
pub fn index_of_addrs(wanted: &AddrVec) -> Option<usize> {
    (0..26).find(|index| addrs(*index) == *wanted)
}

/// Returns the fsid of every simulated cluster.
#[must_use]
pub fn fsid() -> Fsid {
    Fsid(uuid::Uuid::from_u128(0x5eed_0000_0000_4000_8000_0000_0000_0001))
}

/// Returns the identity of a machine's monitor.
#[must_use]
pub fn identity(index: usize) -> Identity {
    Identity {
        name: name(index),
        addrs: addrs(index),
        fsid: fsid(),
        release: Release::Tentacle,
        features: Features::all(Release::Tentacle),
        mon_features: MonFeatures::all(Release::Tentacle),
        enables_point_release_features: false,
        crush_location: BTreeMap::new(),
        metadata: [("hostname".to_owned(), name(index))].into(),
        command_table: bytes::Bytes::from_static(b"table"),
        extra_probe_peers: Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn when_is_the_inverse_of_at() {
        for drift_ppm in [-1_000, -7, 0, 7, 1_000] {
            let clock = Clock { offset_ns: 12_345, drift_ppm, wall_ms: 0 };
            for time in [0, 1, 999_999, 1_000_001, 3_600_123_456_789].map(Duration::from_nanos) {
                let drift = time.as_nanos() as i128 * i128::from(drift_ppm) / 1_000_000;
                let shown = clock.at(time).mono;
                assert_eq!(shown.as_nanos() as i128, 12_345 + time.as_nanos() as i128 + drift);
                let when = clock.when(shown);
                assert!(clock.at(when).mono >= shown && when <= time + Duration::from_nanos(1), "{when:?}");
            }
        }
    }
}
