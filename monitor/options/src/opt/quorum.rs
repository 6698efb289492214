//! Options of elections, leases, Paxos, sync and scrub.

use std::time::Duration;

use crate::row::Kind::Size;
use crate::row::{Group, Key, Row, ceph, own};

options! {
    QUORUM_ROWS;

    [Timing]
    MON_PROBE_TIMEOUT: Duration = ceph("mon_probe_timeout", "Seconds to wait for probe replies before probing again")
        .min("0.01").differs("0.5", "A restarted monitor rejoins the quorum sooner.");
    MON_ELECTION_TIMEOUT: Duration = ceph("mon_election_timeout", "Election timeout in seconds when the candidate is a ceph-mon").min("0.01");
    MON_CANDIDATE_TIMEOUT: Duration = own("mon_candidate_timeout", "1", "Election timeout in seconds when the candidate is a moncluster monitor").min("0.01");
    MON_ELECTOR_PING_TIMEOUT: Duration = ceph("mon_elector_ping_timeout", "Seconds without a ping after which a monitor counts as down").min("0.01");
    MON_ELECTOR_PING_DIVISOR: i64 = ceph("mon_elector_ping_divisor", "Pings between monitors per mon_elector_ping_timeout").min("1");
    MON_ELECTOR_IGNORE_PROPOSE_MARGIN: f64 = ceph("mon_elector_ignore_propose_margin",
        "Connectivity score by which an out-of-quorum monitor must beat the leader to start an election");
    MON_ELECTION_DEFAULT_STRATEGY: i64 = ceph("mon_election_default_strategy", "Election strategy of a monmap that mkfs builds: 1 classic, 2 disallow, 3 connectivity").local();
    MON_CON_TRACKER_SCORE_HALFLIFE: Duration = ceph("mon_con_tracker_score_halflife", "Half-life of connectivity scores in seconds").min("1").restart();
    MON_CON_TRACKER_PERSIST_INTERVAL: i64 = ceph("mon_con_tracker_persist_interval", "Updates after which connectivity scores are stored").min("1");
    MON_LEASE: Duration = ceph("mon_lease", "Lease duration in seconds while a ceph-mon is in the quorum").min("0.1");
    MON_LEASE_RENEW_INTERVAL_FACTOR: f64 = ceph("mon_lease_renew_interval_factor", "Fraction of mon_lease after which the leader renews leases").min("0.01");
    MON_LEASE_ACK_TIMEOUT_FACTOR: f64 = ceph("mon_lease_ack_timeout_factor", "Timeout for lease acknowledgements, as a multiple of mon_lease").min("1");
    MON_ACCEPT_TIMEOUT_FACTOR: f64 = ceph("mon_accept_timeout_factor",
        "Timeout for Paxos accepts while a ceph-mon is in the quorum, as a multiple of mon_lease").min("1");
    MON_HEARTBEAT_INTERVAL: Duration = own("mon_heartbeat_interval", "0.15", "Seconds between the leader's heartbeats to moncluster peons").min("0.01");
    MON_LEADER_SILENCE_MAX: Duration = own("mon_leader_silence_max", "1",
        "Leader heartbeat timeout in seconds; it grows on overloaded hosts and, unless raised, shrinks to 0.4 on idle ones").min("0.01");
    MON_PEON_SILENCE_MAX: Duration = own("mon_peon_silence_max", "2", "Seconds without a reply after which the leader drops a peon; more on overloaded hosts").min("0.01");
    MON_TIMECHECK_INTERVAL: Duration = ceph("mon_timecheck_interval", "Seconds between clock checks").min("1");
    MON_TIMECHECK_SKEW_INTERVAL: Duration = ceph("mon_timecheck_skew_interval",
        "Seconds between clock checks during a skew, multiplied by the number of failed checks").min("1");
    MON_CLOCK_DRIFT_ALLOWED: Duration = ceph("mon_clock_drift_allowed", "Clock skew in seconds above which MON_CLOCK_SKEW is raised");
    MON_CLOCK_JUMP_HOLD: Duration = own("mon_clock_jump_hold", "60",
        "Seconds for which blocklist entries and health mutes are kept after a majority of the monitors' clocks has jumped past their expiry");

    [Paxos]
    PAXOS_MIN: i64 = ceph("paxos_min", "Minimum number of Paxos versions to keep").min("1");
    PAXOS_TRIM_MIN: i64 = ceph("paxos_trim_min", "Paxos versions beyond paxos_min that trigger a trim").min("1");
    PAXOS_TRIM_MAX: i64 = ceph("paxos_trim_max", "Maximum Paxos versions to trim at once").min("1");
    PAXOS_MAX_JOIN_DRIFT: i64 = ceph("paxos_max_join_drift", "Paxos versions that a monitor may lag and still join without a store sync");
    MON_SYNC_TIMEOUT: Duration = ceph("mon_sync_timeout", "Timeout in seconds for each step of a store sync").min("0.1");
    MON_SYNC_MAX_PAYLOAD_SIZE: i64 = ceph("mon_sync_max_payload_size", "Maximum bytes in a store sync message").of(Size).min("1024");
    MON_SYNC_MAX_PAYLOAD_KEYS: i64 = ceph("mon_sync_max_payload_keys", "Maximum keys in a store sync message").min("1");
    MON_SCRUB_INTERVAL: Duration = ceph("mon_scrub_interval", "Seconds between scrubs of the monitor stores; 0: only on `ceph mon scrub`");
    MON_SCRUB_MAX_KEYS: i64 = ceph("mon_scrub_max_keys", "Keys to compare in each step of a scrub").min("1");
}
