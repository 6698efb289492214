//! The plan of a run: sizes, speeds, limits, clients and faults. All of it is drawn from the seed, so that runs differ
//! in kind.

use std::collections::BTreeSet;
use std::time::Duration;

use mon_core::config::Config;
use mon_types::monmap::ElectionStrategy;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::fault::{Class, FaultMix};
use crate::focus::Focus;
pub use mon_wire::auth::Mode as Frames;

/// A range of durations in microseconds, ends included.
pub type Micros = (u64, u64);

/// Delays of network and disks.
#[derive(Debug, Clone, Copy)]
pub struct Latencies {
    /// One-way delay between machines.
    pub delay: Micros,
    /// A synced write.
    pub sync: Micros,
    /// A write that is not synced.
    pub write: Micros,
}

impl Latencies {
    /// A good local network and good disks.
    pub const FAST: Self = Self { delay: (50, 500), sync: (100, 1000), write: (5, 50) };
}

/// A run as planned.
#[derive(Debug, Clone)]
pub struct Plan {
    pub seed: u64,
    /// Number of machines in the first monmap.
    pub voters: usize,
    /// Number of other machines, which are added, replace others, or follow as learners.
    pub spares: usize,
    /// The monitors' configuration.
    pub config: Config,
    pub strategy: ElectionStrategy,
    pub latencies: Latencies,
    /// The msgr2 frame mode between monitors; `None` if sessions and frames are not simulated.
    pub frames: Option<Frames>,
    /// Whether messages are encoded and decoded in transit.
    pub as_bytes: bool,
    /// Largest drift of clocks, in parts per million.
    pub drift_ppm: i64,
    pub clients: usize,
    /// Number of registers that they share.
    pub keys: u64,
    /// Number of users (clients with sessions). Only the whole monitor has them.
    pub users: usize,
    /// Whether there are OSDs, managers and MDS daemons.
    pub daemons: bool,
    pub focus: Focus,
    /// Longest pause of a client between two operations.
    pub think_time_max: Duration,
    pub fault_mix: FaultMix,
    /// Number of events in the first phase.
    pub events: u64,
    /// Sequence numbers of faults that are skipped, to minimize a failing run.
    pub skipped: BTreeSet<u64>,
    /// Only faults with lower numbers happen.
    pub faults_max: u64,
}

impl Plan {
    /// Returns the plan for a seed.
    #[must_use]
    pub fn from_seed(seed: u64, events: u64) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed ^ 0x706c_616e);
        let voters = [1, 2, 3, 3, 3, 3, 3, 4, 5, 5, 5, 7][rng.random_range(0..12)];
        let slow_net = rng.random_bool(0.4);
        let slow_disk = rng.random_bool(0.3);
        let delay = if slow_net {
            let least = rng.random_range(0..30_000);
            (least, least + rng.random_range(1_000..100_000))
        } else {
            Latencies::FAST.delay
        };
        let sync = if slow_disk { (500, rng.random_range(5_000..200_000)) } else { Latencies::FAST.sync };
        let strategies =
            [ElectionStrategy::Classic, ElectionStrategy::Disallow, ElectionStrategy::Connectivity];
        let mut config = config(&mut rng);
        if seed % 4 != 3 {
            // A run has a fixed number of events, and most should not be heartbeats.
            config.heartbeat_interval = Duration::from_millis(250);
        }
        let mut menu = FaultMix::choose(&mut rng);
        if seed % 7 == 5 {
            menu.weights.insert(Class::HungDisk, 1);
        }
        let mut drift_ppm = if rng.random_bool(0.5) { 0 } else { rng.random_range(1..1_000) };
        config.ceph_mon_rule = rng.random_bool(0.12);
        if config.ceph_mon_rule {
            // Leases assume clocks that run alike, and no message that is delayed for longer than a lease.
            drift_ppm = 0;
            menu.length_max = menu.length_max.min(Duration::from_secs(4));
        }
        Self {
            seed,
            voters,
            spares: rng.random_range(0..3),
            config,
            strategy: strategies[rng.random_range(0..3)],
            latencies: Latencies { delay, sync, write: Latencies::FAST.write },
            frames: None,
            as_bytes: rng.random_bool(0.15),
            drift_ppm,
            clients: rng.random_range(1..7),
            keys: rng.random_range(1..6),
            users: 0,
            daemons: false,
            focus: Focus::None,
            think_time_max: Duration::from_millis(rng.random_range(10..400)),
            fault_mix: menu,
            events,
            skipped: BTreeSet::new(),
            faults_max: u64::MAX,
        }
    }

    /// Extends the plan to the whole monitor, with users.
    #[must_use]
    pub fn with_users(mut self) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed ^ 0x6775_6573_7473);
        self.users = rng.random_range(2..8);
        let services = &mut self.config.services;
        services.tick_interval = Duration::from_millis(rng.random_range(500..5_000));
        if rng.random_bool(0.5) {
            // Small values, so that the writes of one round need several.
            services.value_operations_max = rng.random_range(1..6);
        }
        if rng.random_bool(0.5) {
            // Few, so that volumes are filled and deleted; but enough for every request that is sent again.
            services.results_kept_bytes = rng.random_range(20_000..60_000);
        }
        // Few users produce few results. Not drawn from the generator, so that seeds keep their plans.
        services.results_packed_min = 1 + (self.seed % 3) as usize;
        if rng.random_bool(0.3) {
            self.fault_mix.weights.insert(Class::FullDisk, rng.random_range(1..10));
        }
        // Use the rules for a quorum with a ceph-mon: leases, and every member must accept.
        self.config.ceph_mon_rule = rng.random_bool(0.2);
        self.focus = Focus::choose(&mut rng);
        self.focus.apply_to(&mut self, &mut rng);
        self
    }
}

impl Plan {
    /// Whether a machine's monitor emulates ceph-mon. In half of the runs with the ceph-mon rule only one in three
    /// does, and the others use the majority rule whenever their quorum excludes it.
    #[must_use]
    pub fn emulates_ceph_mon(&self, node: usize) -> bool {
        let (mixed, which) = (self.seed % 2 == 1, self.seed / 2 % 3);
        self.config.ceph_mon_rule && (!mixed || node as u64 % 3 == which)
    }

    /// Extends the plan to a whole Ceph cluster. Daemons time out after seconds, so that a run has many failovers.
    #[must_use]
    pub fn with_daemons(mut self) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed ^ 0x6461_656d_6f6e);
        (self.daemons, self.users, self.clients) = (true, 1, 1);
        self.think_time_max = Duration::from_secs(2);
        self.voters = self.voters.min(5);
        self.fault_mix.gap = self.fault_mix.gap.max(Duration::from_millis(rng.random_range(500..5_000)));
        // In a quorum with a ceph-mon, a command may be applied twice.
        self.config.ceph_mon_rule = false;
        // Maps are large: a sync by a few bytes at a time would take the whole run.
        self.config.sync_payload_keys_max *= 50;
        self.config.sync_payload_bytes_max *= 100;
        let services = &mut self.config.services;
        services.tick_interval = Duration::from_millis(rng.random_range(500..2_000));
        if self.seed.is_multiple_of(2) {
            services.osdmap_inline_entries_max = 0;
        }
        services.manager.beacon_grace = Duration::from_secs(6);
        let options = [
            ("mds_beacon_grace", "4"),
            ("mds_beacon_mon_down_grace", "6"),
            ("mon_allow_pool_delete", "true"),
            ("mon_osd_down_out_interval", "6"),
            ("mon_osd_report_timeout", "86400"),
            ("osd_heartbeat_grace", "4"),
        ];
        services.options.extend(options.map(|(name, value)| (name.to_owned(), value.to_owned())));
        self
    }

    /// Adapts the plan to a consensus-only run.
    #[must_use]
    pub fn without_services(mut self) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed ^ 0x0066_6f63_7573);
        self.focus = Focus::choose_for_consensus(&mut rng);
        self.focus.apply_to(&mut self, &mut rng);
        self
    }

    /// Adds the daemon's sessions and frames between monitors. One run in four uses the whole monitor.
    #[must_use]
    pub fn with_frames(self) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed ^ 0x0066_7261_6d65);
        let mut plan = if rng.random_bool(0.25) { self.with_users() } else { self };
        plan.frames = Some(if rng.random_bool(0.5) { Frames::Crc } else { Frames::Secure });
        // More broken connections, as this mode is about them.
        plan.fault_mix.weights.extend([(Class::Reset, 10), (Class::FalseDown, 5)]);
        plan
    }
}

/// Returns a config with small limits in most runs, so that trimming and full syncs happen all the time.
fn config(rng: &mut ChaCha8Rng) -> Config {
    let mut config = Config::default();
    if rng.random_bool(0.7) {
        config.paxos_min = rng.random_range(2..20);
        config.paxos_trim_min = rng.random_range(1..10);
        config.paxos_trim_max = rng.random_range(5..20);
        config.paxos_max_join_drift = rng.random_range(1..10);
    }
    if rng.random_bool(0.6) {
        config.sync_payload_keys_max = rng.random_range(1..8);
        config.sync_payload_bytes_max = rng.random_range(16..2000);
        config.share_bytes_max = rng.random_range(16..2000);
    }
    if rng.random_bool(0.5) {
        config.sync_timeout = Duration::from_secs(rng.random_range(2..10));
    }
    config
}
