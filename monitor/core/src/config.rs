//! Timeouts and limits. Every default is documented at its field, with the name of Ceph's option if there is one.
//! Members of a cluster need not agree on any of them.

mod identity;
mod options;
mod settings;

use std::time::Duration;

use mon_types::release::ReleaseNumber;

pub use self::identity::Identity;
pub use self::settings::{HistoryLimits, ManagerTimeouts, Settings};

/// The settings of the core.
#[derive(Debug, Clone, PartialEq)]
pub struct Config {
    /// Time to wait for probe replies before probing again. Default 500 ms (`mon_probe_timeout` is 2 s).
    pub probe_interval: Duration,
    /// Time that a candidate waits for members that neither reply nor are known to be dead, and that a voter waits
    /// for the candidate that it acknowledged. Default 1 s.
    pub election_timeout: Duration,
    /// Election timeout when the candidate is a ceph-mon, which waits this long for a missing member. Default 5 s
    /// (`mon_election_timeout`).
    pub election_timeout_ceph_mon: Duration,
    /// Minimum and maximum of the randomized backoff after a failed election; it doubles from one to the other.
    /// Default 50 ms to 8 s.
    pub election_backoff: (Duration, Duration),
    /// Time for which a leader that stepped down does not stand for election. Default 5 s.
    pub step_down_abstain: Duration,

    /// Interval of the leader's heartbeats to moncluster peons. Default 150 ms.
    pub heartbeat_interval: Duration,
    /// Time without a message from the leader after which its peons call an election. Default 1 s
    /// (`mon_leader_silence_max`). Unless it is raised, 0.4 s suffice while heartbeats arrive on time.
    pub leader_timeout: Duration,
    /// Time without a message from a peon after which the leader continues without it. Default 2 s
    /// (`mon_peon_silence_max`).
    pub peon_timeout: Duration,
    /// Interval of pings between monitors, in any state. Default 1 s (`mon_elector_ping_timeout` / 2).
    pub ping_interval: Duration,
    /// Time without a response after which a peer counts as dead. Default 2 s (`mon_elector_ping_timeout`).
    pub ping_timeout: Duration,

    /// The longest disk sync that elections and heartbeats wait for. A disk that takes longer is hung. 0 keeps
    /// timeouts fixed, whatever the latencies and stalls. Default 5 s.
    pub sync_time_max: Duration,
    /// Sustained sync latency at which a disk counts as slow. Default 500 ms.
    pub sync_time_warn: Duration,

    /// Lease duration in a quorum with ceph-mon. Default 5 s (`mon_lease`).
    pub lease: Duration,
    /// Interval of lease renewals. Default 3 s (`mon_lease` * `mon_lease_renew_interval_factor`).
    pub lease_renew_interval: Duration,
    /// Time that the leader waits for a lease acknowledgement, and a peon for the next lease, before probing again.
    /// Default 10 s (`mon_lease` * `mon_lease_ack_timeout_factor`).
    pub lease_ack_timeout: Duration,
    /// Time that a leader waits for replies to a collect or begin in a quorum with ceph-mon. Default 10 s
    /// (`mon_lease` * `mon_accept_timeout_factor`).
    pub accept_timeout: Duration,
    /// Interval at which a collect, begin or read request is resent to a moncluster peer. Default 500 ms.
    pub resend_interval: Duration,

    /// Minimum number of Paxos values to keep. Default 500 (`paxos_min`).
    pub paxos_min: u64,
    /// Number of values beyond `paxos_min` that triggers a trim. Default 250 (`paxos_trim_min`).
    pub paxos_trim_min: u64,
    /// Maximum number of values removed by one trim. Default 500 (`paxos_trim_max`).
    pub paxos_trim_max: u64,
    /// Number of values that a joining monitor may lack without needing a sync. Default 10
    /// (`paxos_max_join_drift`).
    pub paxos_max_join_drift: u64,
    /// Maximum bytes of values sent to a lagging peon at once. Default 1 MiB.
    pub share_bytes_max: usize,

    /// Time that a sync requester waits for the provider; the provider waits twice as long. Default 60 s
    /// (`mon_sync_timeout`).
    pub sync_timeout: Duration,
    /// Size of a sync chunk in bytes. Default 1 MiB (`mon_sync_max_payload_size`).
    pub sync_payload_bytes_max: usize,
    /// Maximum number of keys in a sync chunk. Default 2000 (`mon_sync_max_payload_keys`).
    pub sync_payload_keys_max: usize,

    /// Interval of the leader's clock checks. Default 300 s (`mon_timecheck_interval`).
    pub timecheck_interval: Duration,
    /// Interval of clock checks during a skew, multiplied by the number of rounds so far. Default 30 s
    /// (`mon_timecheck_skew_interval`).
    pub timecheck_skew_interval: Duration,
    /// Largest clock skew that is not reported. Default 50 ms (`mon_clock_drift_allowed`).
    pub clock_drift_allowed: Duration,

    /// Interval of scrubs, in which the leader compares the stores of its quorum; 0 disables them. Default 86400 s
    /// (`mon_scrub_interval`).
    pub scrub_interval: Duration,
    /// Number of keys compared in one scrub step. Default 100 (`mon_scrub_max_keys`).
    pub scrub_keys_max: u32,

    /// Half-life of a connection's history, in seconds. Default 43200
    /// (`mon_con_tracker_score_halflife`).
    pub connection_score_halflife: f64,
    /// Margin by which the score of a monitor outside the quorum must exceed the leader's for its proposal to be
    /// considered. Default 0.0005 (`mon_elector_ignore_propose_margin`).
    pub elector_ignore_propose_margin: f64,
    /// Number of changes after which the connection scores are stored. Default 10
    /// (`mon_con_tracker_persist_interval`).
    pub connection_score_persist_interval: u64,

    /// Whether to behave like ceph-mon even among moncluster monitors: use its rule for commits and reads, and send
    /// no messages that it lacks. Default false.
    pub ceph_mon_rule: bool,
    /// Whether to follow as a learner, instead of requesting to join, when this monitor is not in the monmap.
    /// Default false.
    pub learner: bool,
    /// Whether the advertised release was not configured, and so must match the cluster's. Default false.
    pub follows_release: bool,
    /// The release that the cluster is known to have reached. An injected monmap may name an older one.
    pub release_floor: ReleaseNumber,

    /// Settings and limits of the services.
    pub services: Settings,
}

impl Config {
    /// Returns the longest time that a partitioned member may serve reads after others have left its quorum. Its
    /// leader renews leases until acknowledgements time out, and that timeout only starts at the next renewal.
    #[must_use]
    pub fn old_lease_max(&self) -> Duration {
        self.lease_renew_interval + self.lease_ack_timeout + self.lease
    }
}

impl Default for Config {
    fn default() -> Self {
        let ms = Duration::from_millis;
        let sec = Duration::from_secs;
        Self {
            probe_interval: ms(500),
            election_timeout: sec(1),
            election_timeout_ceph_mon: sec(5),
            election_backoff: (ms(50), sec(8)),
            step_down_abstain: sec(5),
            heartbeat_interval: ms(150),
            leader_timeout: sec(1),
            peon_timeout: sec(2),
            ping_interval: sec(1),
            ping_timeout: sec(2),
            sync_time_max: sec(5),
            sync_time_warn: ms(500),
            lease: sec(5),
            lease_renew_interval: sec(3),
            lease_ack_timeout: sec(10),
            accept_timeout: sec(10),
            resend_interval: ms(500),
            paxos_min: 500,
            paxos_trim_min: 250,
            paxos_trim_max: 500,
            paxos_max_join_drift: 10,
            share_bytes_max: 1 << 20,
            sync_timeout: sec(60),
            sync_payload_bytes_max: 1 << 20,
            sync_payload_keys_max: 2000,
            timecheck_interval: sec(300),
            timecheck_skew_interval: sec(30),
            clock_drift_allowed: ms(50),
            scrub_interval: sec(86_400),
            scrub_keys_max: 100,
            connection_score_halflife: 43_200.0,
            elector_ignore_propose_margin: 0.0005,
            connection_score_persist_interval: 10,
            ceph_mon_rule: false,
            learner: false,
            follows_release: false,
            release_floor: ReleaseNumber::default(),
            services: Settings::default(),
        }
    }
}
