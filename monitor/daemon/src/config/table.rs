//! The options that have an effect, whichever way they are given: ceph.conf, YAML, environment, command line.
//!
//! Names without `*` are Ceph's and mean what they mean there. docs/configuration.md is this table (a test
//! holds them together).

use crate::config::spec::Group::{Http, Identity, Limits, Log, Paxos, Process, Security, Timing};
use crate::config::spec::Kind::{Bool, Duration, Integer, Number, Path, Secret, Size, Text};
use crate::config::spec::Spec;

/// All of them, by group.
pub const TABLE: &[Spec] = &[
    Spec::new("fsid", Text, Identity, "", "the cluster's UUID; must agree with the store"),
    Spec::new("mon_data", Path, Identity, "/var/lib/ceph/mon/$cluster-$id", "data directory"),
    Spec::new("keyring", Path, Identity, "$mon_data/keyring", "keyring file with the key of mon.; of several, separated by commas, the first that is there"),
    Spec::new("key", Secret, Identity, "", "for mkfs where there is no keyring: the key of mon. itself"),
    Spec::new(
        "mon_host",
        Text,
        Identity,
        "",
        "addresses of the cluster's monitors, separated by commas or spaces",
    ),
    Spec::new("mon_initial_members", Text, Identity, "", "names of the monitors that form the first quorum"),
    Spec::new("public_addr", Text, Identity, "", "own address, where the monmap does not say it"),
    Spec::new("public_addrv", Text, Identity, "", "own addresses in the form [v2:IP:PORT]"),
    Spec::new(
        "public_network",
        Text,
        Identity,
        "",
        "networks such as 10.0.0.0/24, separated by commas: the own address is the first of this host's in them, where neither the monmap nor public_addr says it",
    ),
    Spec::new("public_network_interface", Text, Identity, "", "the interfaces that may have that address"),
    Spec::new(
        "public_bind_addr",
        Text,
        Identity,
        "",
        "address to listen on, where it differs from the own address",
    ),
    Spec::new(
        "ms_bind_msgr1",
        Bool,
        Identity,
        "true",
        "listen on the msgr1 port, which kernel clients without ms_mode need",
    ),
    Spec::new("crush_location", Text, Identity, "", "place in CRUSH terms, such as datacenter=a"),
    Spec::new(
        "mon_release",
        Text,
        Identity,
        "",
        "the Ceph release to present, such as reef; a newer one than the cluster's upgrades it irreversibly. Unset: the cluster's release, and the newest for a new cluster",
    ).ours(),
    Spec::new(
        "mon_ciphers",
        Text,
        Identity,
        "compatible",
        "for mkfs of a tentacle cluster: compatible (keys of both types may log in) or strict (aes256k only)",
    ).ours(),
    Spec::new("mon_learner", Bool, Identity, "false", "follow the quorum without ever voting").ours(),
    Spec::new(
        "mon_mkfs_if_empty",
        Bool,
        Identity,
        "false",
        "whether to make the data directory at the start where it holds no monitor yet; never for a monitor that has voted: it would have forgotten its promises",
    ).ours(),
    //
    Spec::new("setuser", Text, Process, "", "user (name or number) to run as, when started as root; mkfs and work on monmaps are done as that user, too"),
    Spec::new("setgroup", Text, Process, "", "group (name or number) to run as, when started as root"),
    Spec::new("setuser_match_path", Path, Process, "", "change user and group only if this path belongs to both"),
    Spec::new("pid_file", Path, Process, "", "where to write the process id"),
    Spec::new("run_dir", Path, Process, "/var/run/ceph", "folder of the admin socket"),
    Spec::new("admin_socket", Path, Process, "$run_dir/$cluster-$name.asok", "admin socket; empty for none"),
    Spec::new(
        "mon_threads",
        Integer,
        Process,
        "0",
        "threads for the quorum and the connections; 1: one for both, which is quickest where CPUs are few; 0: 1 on up to two CPUs, else one for each, up to 8",
    ).ours(),
    Spec::new(
        "mon_poll_time",
        Duration,
        Process,
        "0.0006",
        "how long to stay awake for the next step while writes follow each other closely, which can take a whole CPU; 0, or a single CPU: never",
    ).ours(),
    //
    Spec::new("log_file", Path, Log, "/var/log/ceph/$cluster-$name.log", "log file"),
    Spec::new("log_to_file", Bool, Log, "true", "whether to write the log file"),
    Spec::new(
        "log_to_stderr",
        Bool,
        Log,
        "false",
        "whether to log to standard error; always so in the foreground when there is no log file",
    ),
    Spec::new(
        "mon_cluster_log_file",
        Path,
        Log,
        "default=/var/log/ceph/$cluster.$channel.log cluster=/var/log/ceph/$cluster.log",
        "file for the cluster log, per channel",
    ).live(),
    Spec::new("mon_cluster_log_to_file", Bool, Log, "true", "whether to write the cluster log files").live(),
    Spec::new(
        "mon_cluster_log_level",
        Text,
        Log,
        "debug",
        "lowest level of the cluster log that is written, per channel: debug, info, warn, error or crit",
    ).live(),
    Spec::new(
        "mon_cluster_log_to_stderr",
        Bool,
        Log,
        "false",
        "whether the cluster log goes to standard error, too",
    ).live(),
    Spec::new("mon_cluster_log_to_journald", Text, Log, "false", "whether the cluster log goes to journald, per channel").live(),
    Spec::new("mon_cluster_log_to_syslog", Text, Log, "default=false", "whether the cluster log goes to syslog, per channel").live(),
    Spec::new("mon_cluster_log_to_syslog_facility", Text, Log, "daemon", "syslog facility of the cluster log, per channel").live(),
    Spec::new(
        "mon_cluster_log_to_syslog_level",
        Text,
        Log,
        "",
        "lowest level of the cluster log that goes to syslog, per channel. Unset: mon_cluster_log_level, or info before reef",
    ).live(),
    Spec::new("mon_syslog_socket", Path, Log, "/dev/log", "datagram socket of syslog").ours(),
    Spec::new("mon_journald_socket", Path, Log, "/run/systemd/journal/socket", "datagram socket of journald").ours(),
    Spec::new("debug_mon", Text, Log, "1/5", "0 to 4: info, 5 to 9: debug, 10 and more: trace").live(),
    Spec::new(
        "mon_log_level",
        Text,
        Log,
        "",
        "error, warn, info, debug, trace, or a filter of tracing-subscriber; goes before debug_mon",
    ).ours().live(),
    Spec::new("mon_log_format", Text, Log, "text", "text or json").ours(),
    //
    Spec::new(
        "mon_http_listen",
        Text,
        Http,
        "127.0.0.1:0",
        "address and port of the HTTP endpoint; port 0: any free one; empty: none. Beyond loopback it needs TLS and a token",
    ).ours(),
    Spec::new(
        "mon_http_address_file",
        Path,
        Http,
        "$run_dir/$cluster-$name.http",
        "file that says where the endpoint is, for `mon status` and its like on the same machine; empty: none",
    ).ours(),
    Spec::new("mon_http_tls_cert", Path, Http, "", "certificate chain (PEM), read again when it changes").ours(),
    Spec::new("mon_http_tls_key", Path, Http, "", "its private key (PEM)").ours(),
    Spec::new("mon_http_token_file", Path, Http, "", "file with the bearer token that /v1 asks for").ours(),
    Spec::new(
        "mon_http_connections_max",
        Integer,
        Http,
        "256",
        "most connections at a time; beyond it the oldest that is not being answered is cut. Requests for /v1 take three quarters of it at most",
    ).ours().at_least("4"),
    Spec::new(
        "mon_http_patience",
        Duration,
        Http,
        "10",
        "how long a client may take over the TLS handshake, over a request's head, over its body, and until it takes more of an answer",
    ).ours().at_least("0.1"),
    //
    Spec::new(
        "auth_cluster_required",
        Text,
        Security,
        "cephx",
        "how monitors log in to each other: cephx or none, which all of them must have alike",
    ),
    Spec::new("auth_service_required", Text, Security, "cephx", "how clients log in to daemons: cephx or none"),
    Spec::new("auth_supported", Text, Security, "", "the older name for both; goes over them"),
    Spec::new(
        "auth_allow_insecure_global_id_reclaim",
        Bool,
        Security,
        "false",
        "let clients of before 2021 take back their id without proof",
    ).live(),
    Spec::new(
        "mon_auth_allow_insecure_key",
        Bool,
        Security,
        "false",
        "allow new keys of a type that the cluster calls insecure",
    ).live(),
    Spec::new(
        "mon_auth_emergency_allowed_ciphers",
        Text,
        Security,
        "",
        "key types that may log in whatever the monmap says; for a cluster that locked itself out",
    ).live(),
    Spec::new("auth_service_ticket_ttl", Duration, Security, "3600", "how long a service ticket is valid").at_least("1").live(),
    Spec::new("auth_mon_ticket_ttl", Duration, Security, "259200", "how long an AUTH ticket is valid").at_least("1").live(),
    Spec::new(
        "ms_mon_cluster_mode",
        Text,
        Security,
        "secure crc",
        "connection modes among monitors, best first: secure, crc",
    ),
    Spec::new(
        "ms_mon_service_mode",
        Text,
        Security,
        "secure crc",
        "connection modes that clients of the monitor may choose from",
    ),
    //
    Spec::new("mon_data_avail_warn", Integer, Limits, "30", "percent of free disk at which to warn").live(),
    Spec::new(
        "mon_data_avail_crit",
        Integer,
        Limits,
        "5",
        "percent of free disk at which no more writes are accepted",
    ).live(),
    Spec::new("mon_config_key_max_entry_size", Size, Limits, "64K", "largest value of a config-key").at_least("1").live(),
    Spec::new("mon_session_timeout", Duration, Limits, "300", "how long a client may be silent").at_least("1"),
    Spec::new(
        "mon_op_history_size",
        Integer,
        Limits,
        "20",
        "how many operations that ended are remembered, the longest of all (`ceph tell mon.X dump_historic_ops`)",
    ).live(),
    Spec::new("mon_op_history_duration", Duration, Limits, "600", "for how long they are").live(),
    Spec::new(
        "mon_op_history_slow_op_size",
        Integer,
        Limits,
        "20",
        "how many slow ones are remembered besides, the latest of all",
    ).live(),
    Spec::new(
        "mon_op_history_slow_op_threshold",
        Duration,
        Limits,
        "10",
        "from how long on an operation counts as slow",
    ).live(),
    Spec::new("mon_message_bytes_max", Size, Limits, "128M", "largest message of a client").ours().at_least("64K"),
    Spec::new("mon_queue_bytes_max", Size, Limits, "256M", "most bytes waiting for one peer that does not read").ours().at_least("64K"),
    Spec::new(
        "mon_queue_messages_max",
        Integer,
        Limits,
        "16384",
        "most messages waiting for one peer that does not read",
    ).ours().at_least("16"),
    Spec::new(
        "mon_client_bytes_max",
        Size,
        Limits,
        "256M",
        "most bytes that all clients together may make the monitor keep: answers that they do not read and messages that they do not finish, and as much again of requests that wait",
    ).ours().at_least("64K"),
    Spec::new("mon_unauthenticated_max", Integer, Limits, "1024", "most connections that have not logged in").ours().at_least("1"),
    Spec::new("mon_unauthenticated_age_max", Duration, Limits, "10", "how long logging in may take").ours().at_least("0.1"),
    Spec::new("mon_sessions_max", Integer, Limits, "16384", "most client sessions").ours().at_least("1"),
    //
    Spec::new("mon_probe_timeout", Duration, Timing, "0.5", "wait for answers before probing again").at_least("0.01").live(),
    Spec::new(
        "mon_election_timeout",
        Duration,
        Timing,
        "5",
        "wait for acknowledgements where a stock monitor is the candidate",
    ).at_least("0.01").live(),
    Spec::new("mon_candidate_timeout", Duration, Timing, "1", "the same among our own").ours().at_least("0.01").live(),
    Spec::new(
        "mon_elector_ping_timeout",
        Duration,
        Timing,
        "2",
        "silence after which a peer counts as dead; pings are sent twice as often",
    ).at_least("0.01").live(),
    Spec::new(
        "mon_elector_ignore_propose_margin",
        Number,
        Timing,
        "0.0005",
        "by how much an outsider must be better connected to be listened to",
    ).live(),
    Spec::new("mon_con_tracker_score_halflife", Duration, Timing, "43200", "half-life of connection scores").at_least("1"),
    Spec::new("mon_con_tracker_persist_interval", Integer, Timing, "10", "changes after which they are stored").at_least("1"),
    Spec::new("mon_lease", Duration, Timing, "5", "length of a lease beside stock monitors").at_least("0.1").live(),
    Spec::new("mon_lease_renew_interval_factor", Number, Timing, "0.6", "part of it after which it is renewed").at_least("0.01").live(),
    Spec::new(
        "mon_lease_ack_timeout_factor",
        Number,
        Timing,
        "2",
        "multiple of it after which its acknowledgement is missed",
    ).at_least("1").live(),
    Spec::new(
        "mon_accept_timeout_factor",
        Number,
        Timing,
        "2",
        "multiple of it after which an accept is missed, beside stock monitors",
    ).at_least("1").live(),
    Spec::new("mon_mgr_beacon_grace", Duration, Timing, "30", "silence after which a manager is replaced").at_least("3").live(),
    Spec::new(
        "mon_mgr_inactive_grace",
        Duration,
        Timing,
        "60",
        "how long no active manager is a warning, before it is an error",
    ).live(),
    Spec::new("mon_mgr_mkfs_grace", Duration, Timing, "120", "how long a new cluster may be without a manager").live(),
    Spec::new(
        "mon_mgr_blocklist_interval",
        Duration,
        Timing,
        "86400",
        "how long OSDs refuse a manager that was replaced",
    ).live(),
    Spec::new("mon_heartbeat_interval", Duration, Timing, "0.15", "sign of life of a leader among our own").ours().at_least("0.01").live(),
    Spec::new(
        "mon_leader_silence_max",
        Duration,
        Timing,
        "1",
        "silence of the leader after which another is elected; unless raised, 0.4 while heartbeats are punctual",
    ).ours().at_least("0.01").live(),
    Spec::new(
        "mon_peon_silence_max",
        Duration,
        Timing,
        "2",
        "silence of a peon after which the leader goes on without it",
    ).ours().at_least("0.01").live(),
    Spec::new("mon_timecheck_interval", Duration, Timing, "300", "how often clocks are compared").at_least("1").live(),
    Spec::new(
        "mon_timecheck_skew_interval",
        Duration,
        Timing,
        "30",
        "how often, times the round, while one is off",
    ).at_least("1").live(),
    Spec::new("mon_clock_drift_allowed", Duration, Timing, "0.05", "by how much a clock may be off").live(),
    //
    Spec::new("paxos_min", Integer, Paxos, "500", "Paxos versions to keep at least").at_least("1").live(),
    Spec::new("paxos_trim_min", Integer, Paxos, "250", "how many more there must be before any are removed").at_least("1").live(),
    Spec::new("paxos_trim_max", Integer, Paxos, "500", "how many are removed at a time").at_least("1").live(),
    Spec::new(
        "paxos_max_join_drift",
        Integer,
        Paxos,
        "10",
        "versions that a joining monitor may lack without a sync",
    ).live(),
    Spec::new(
        "mon_sync_timeout",
        Duration,
        Paxos,
        "60",
        "how long either side of a store sync waits for the other",
    ).at_least("0.1").live(),
    Spec::new("mon_sync_max_payload_size", Size, Paxos, "1M", "bytes in a chunk of a store sync").at_least("1K").live(),
    Spec::new("mon_sync_max_payload_keys", Integer, Paxos, "2000", "keys in a chunk of a store sync").at_least("1").live(),
    Spec::new(
        "mon_scrub_interval",
        Duration,
        Paxos,
        "86400",
        "how often the leader compares the members' stores; 0: only at `ceph mon scrub`",
    ).live(),
    Spec::new("mon_scrub_max_keys", Integer, Paxos, "100", "keys that are compared at a time").at_least("1").live(),
];

/// Options of stock daemons that command lines and files for monitors carry and that change nothing here.
/// Nobody needs to be warned of them.
const WITHOUT_EFFECT: &[&str] = &[
    "auth_client_required",
    "cephx_require_signatures",
    "cluster_network",
    "err_to_stderr",
    "err_to_journald",
    "err_to_syslog",
    "log_to_journald",
    "log_to_syslog",
    "log_stderr_prefix",
    "log_flush_on_exit",
    "host",
    "mon_addr",
    "ms_client_mode",
    "ms_cluster_mode",
    "ms_mon_client_mode",
    "ms_service_mode",
    "ms_bind_ipv4",
    "ms_bind_ipv6",
    "ms_bind_msgr2",
    "no_mon_config",
];

impl Spec {
    /// The option of this name (with underscores).
    pub fn named(name: &str) -> Option<&'static Self> {
        // As Ceph 16 has it.
        let name = if name == "mon_cluster_log_file_level" { "mon_cluster_log_level" } else { name };
        TABLE.iter().find(|spec| spec.name == name)
    }
}

/// Whether an option that is not in the table is known to be of no importance here.
pub fn is_without_effect(name: &str) -> bool {
    WITHOUT_EFFECT.contains(&name)
        || [
            "debug_",
            "osd_",
            "mds_",
            "mgr_",
            "rgw_",
            "rbd_",
            "client_",
            "rocksdb_",
            "bluestore_",
            "objecter_",
        ]
        .iter()
        .any(|prefix| name.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn names_flags_and_variables_are_unique() {
        for distinct in [
            TABLE.iter().map(|spec| spec.name.to_owned()).collect::<BTreeSet<_>>(),
            TABLE.iter().map(Spec::env).collect(),
            TABLE.iter().map(Spec::flag).collect(),
        ] {
            assert_eq!(distinct.len(), TABLE.len());
        }
    }

    #[test]
    fn names_are_normal() {
        for spec in TABLE {
            assert_eq!(crate::config::ceph_conf::normal_name(spec.name), spec.name);
            assert!(!is_without_effect(spec.name) || spec.name == "debug_mon", "{}", spec.name);
        }
    }
}
