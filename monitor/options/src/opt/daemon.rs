//! Options of the process: identity, logging, HTTP endpoint, authentication and limits.

use std::time::Duration;

use crate::row::Kind::{Path, Percent, Secret, Size};
use crate::row::{Group, Key, Row, ceph, own};

options! {
    DAEMON_ROWS;

    [Identity]
    FSID: String = ceph("fsid", "Cluster UUID; must match the store").written("").local();
    MON_DATA: String = ceph("mon_data", "Data directory").of(Path).local();
    KEYRING: String = ceph("keyring", "Keyring file with the mon. key; of a comma-separated list, the first file that exists")
        .written("$mon_data/keyring").of(Path).local();
    KEY: String = ceph("key", "The mon. key, for mkfs without a keyring").of(Secret).local();
    MON_HOST: String = ceph("mon_host", "Monitor addresses or host names, separated by commas or spaces").local();
    MON_HOST_OVERRIDE: String = ceph("mon_host_override", "Replaces mon_host if set").local();
    MON_DNS_SRV_NAME: String = ceph("mon_dns_srv_name",
        "SERVICE or SERVICE_DOMAIN of the DNS SRV records in which mkfs finds the monitors without mon_host; empty disables the lookup").local();
    MON_INITIAL_MEMBERS: String = ceph("mon_initial_members", "Names of the monitors that form the first quorum").local();
    PUBLIC_ADDR: String = ceph("public_addr", "Address of this monitor if it is not in the monmap").written("").local();
    PUBLIC_ADDRV: String = ceph("public_addrv", "Addresses of this monitor in the form [v2:IP:PORT,v1:IP:PORT]").local();
    PUBLIC_NETWORK: String = ceph("public_network",
        "Comma-separated networks, such as 10.0.0.0/24, to pick the address from if neither the monmap nor public_addr has one").local();
    PUBLIC_NETWORK_INTERFACE: String = ceph("public_network_interface", "Interfaces to pick the address in public_network from").local();
    PUBLIC_BIND_ADDR: String = ceph("public_bind_addr", "Address to listen on if it differs from the public address").written("").local();
    MS_BIND_MSGR1: bool = ceph("ms_bind_msgr1", "Listen on the msgr1 port, which kernel clients without ms_mode need").local();
    MS_BIND_RETRY_COUNT: i64 = ceph("ms_bind_retry_count",
        "The monitor exits if it cannot listen on its first address for this number, less one, of ms_bind_retry_delay").local();
    MS_BIND_RETRY_DELAY: Duration = ceph("ms_bind_retry_delay", "Seconds that each retry of ms_bind_retry_count lasts").local();
    CRUSH_LOCATION: String = ceph("crush_location", "CRUSH location of this monitor, such as datacenter=a").local();
    MON_RELEASE: String = own("mon_release", "",
        "Ceph release to present, such as reef; a release newer than the cluster's upgrades the cluster irreversibly. \
         Unset: the cluster's release, or the newest for a new cluster").local();
    MON_CIPHERS: String = own("mon_ciphers", "compatible",
        "Cephx key types of a new tentacle cluster: compatible (aes and aes256k) or strict (aes256k only)").local();
    MON_USE_KEYRING: bool = own("mon_use_keyring", "false",
        "Authenticate monitors with the mon. key of the keyring file, even after auth rotate mon.; ceph-mon's --use-mon-keyring").local();
    MON_LEARNER: bool = own("mon_learner", "false", "Follow the quorum as a non-voting learner").local();
    MON_MKFS_IF_EMPTY: bool = own("mon_mkfs_if_empty", "false",
        "Run mkfs at startup if the data directory has no store. Unsafe for a monitor that has voted before").local();

    [Process]
    SETUSER: String = ceph("setuser", "User name or UID to switch to when started as root, also for mkfs and monmap edits").local();
    SETGROUP: String = ceph("setgroup", "Group name or GID to switch to when started as root").local();
    SETUSER_MATCH_PATH: String = ceph("setuser_match_path", "Switch user and group only if they own this path").of(Path).local();
    PID_FILE: String = ceph("pid_file", "File to write the process ID to").of(Path).local();
    RUN_DIR: String = ceph("run_dir", "Directory of the admin socket").of(Path).local();
    ADMIN_SOCKET: String = ceph("admin_socket", "Path of the admin socket; empty disables the socket").of(Path).local();
    ADMIN_SOCKET_MODE: String = ceph("admin_socket_mode", "File mode of the admin socket in octal, by default 0750. A user who may write to the socket has all rights").local();
    MON_COMPACT_ON_START: bool = ceph("mon_compact_on_start", "Compact the store in the background at startup").restart();
    MON_STORE_ROCKSDB_WAL: bool = own("mon_store_rocksdb_wal", "false",
        "Let RocksDB write the store's WAL, as in ceph-mon, instead of the monitor's own WAL writer. It can be changed at any restart").restart();
    MON_STORE_PARK_TIME: Duration = own("mon_store_park_time", "10",
        "Seconds that large values may stay in the WAL before they are written to an SST file; 0 writes them with the next flush").restart();
    MON_TICK_INTERVAL: Duration = ceph("mon_tick_interval", "Seconds between periodic checks of timeouts, health and trimming").min("1");
    MON_THREADS: i64 = own("mon_threads", "0", "Worker threads; 0: one thread on up to two CPUs, otherwise one per CPU, up to 8").restart();
    MON_POLL_TIME: Duration = own("mon_poll_time", "0.0006",
        "Seconds to busy-poll between back-to-back writes, which can use a whole CPU; 0 disables polling, as does a single CPU. Unless set, it is 0 under a CPU quota").restart();

    [Log]
    LOG_FILE: String = ceph("log_file", "Log file of the daemon").of(Path);
    LOG_TO_FILE: bool = ceph("log_to_file", "Write the daemon log to log_file");
    LOG_TO_STDERR: bool = ceph("log_to_stderr", "Write the daemon log to stderr; always on in the foreground without a log file or journald");
    LOG_TO_JOURNALD: bool = ceph("log_to_journald", "Send the daemon log to journald, with each line's priority");
    DEBUG_MON: String = ceph("debug_mon", "Level of the daemon log: 0 to 4 info, 5 to 9 debug (traces each command), 10 and more trace");
    DEBUG_PAXOS: String = ceph("debug_paxos", "Log level of elections and Paxos: 5 or more logs debug messages");
    DEBUG_MS: String = ceph("debug_ms", "Log level of the messenger: 1 or more logs debug messages about connections");
    MON_LOG_LEVEL: String = own("mon_log_level", "",
        "Log filter that overrides the debug levels: error, warn, info, debug, trace, or tracing-subscriber directives");
    MON_LOG_FORMAT: String = own("mon_log_format", "text", "Format of the daemon log: text or json").local();
    MON_LOG_ROTATE_SIZE: i64 = own("mon_log_rotate_size", "0",
        "Size at which a daemon or cluster log file is renamed to FILE.1, replacing the previous one; 0 leaves rotation to logrotate").of(Size).local();
    MON_MAX_LOG_EPOCHS: i64 = ceph("mon_max_log_epochs", "Cluster log versions to keep in the store").min("1");
    MON_CLUSTER_LOG_FILE: String = ceph("mon_cluster_log_file", "Cluster log file, per channel").of(Path);
    MON_CLUSTER_LOG_TO_FILE: bool = ceph("mon_cluster_log_to_file", "Write the cluster log to mon_cluster_log_file");
    MON_CLUSTER_LOG_LEVEL: String = ceph("mon_cluster_log_level",
        "Lowest level of cluster log entries to write, per channel: debug, info, warn, error or crit").alias("mon_cluster_log_file_level");
    MON_CLUSTER_LOG_TO_STDERR: bool = ceph("mon_cluster_log_to_stderr", "Write the cluster log to stderr");
    MON_CLUSTER_LOG_TO_JOURNALD: String = ceph("mon_cluster_log_to_journald", "Send the cluster log to journald, per channel");
    MON_CLUSTER_LOG_TO_SYSLOG: String = ceph("mon_cluster_log_to_syslog", "Send the cluster log to syslog, per channel");
    MON_CLUSTER_LOG_TO_SYSLOG_FACILITY: String = ceph("mon_cluster_log_to_syslog_facility", "Syslog facility of the cluster log, per channel");
    MON_CLUSTER_LOG_TO_SYSLOG_LEVEL: String = ceph("mon_cluster_log_to_syslog_level",
        "Lowest level of cluster log entries to send to syslog, per channel. Unset: mon_cluster_log_level, or info before quincy").written("");
    MON_SYSLOG_SOCKET: String = own("mon_syslog_socket", "/dev/log", "Datagram socket of syslog").of(Path).local();
    MON_JOURNALD_SOCKET: String = own("mon_journald_socket", "/run/systemd/journal/socket", "Datagram socket of journald").of(Path).local();
    MON_LOG_MAX: i64 = ceph("mon_log_max", "Cluster log entries to keep in the store, per channel");

    [Http]
    MON_HTTP_LISTEN: String = own("mon_http_listen", "127.0.0.1:0",
        "IP and port of the HTTP endpoint; port 0 picks a free port, empty disables the endpoint. \
         A non-loopback address requires TLS and a token").local();
    MON_HTTP_ADDRESS_FILE: String = own("mon_http_address_file", "$run_dir/$cluster-$name.http",
        "File to write the endpoint's URL to, for `mon status` on the same host; empty disables the file").of(Path).local();
    MON_HTTP_TLS_CERT: String = own("mon_http_tls_cert", "", "TLS certificate chain (PEM); reloaded when the file changes").of(Path).local();
    MON_HTTP_TLS_KEY: String = own("mon_http_tls_key", "", "TLS private key (PEM)").of(Path).local();
    MON_HTTP_TOKEN_FILE: String = own("mon_http_token_file", "", "File with the bearer token that /v1 requires").of(Path).local();
    MON_HTTP_AUTH: String = own("mon_http_auth", "auto",
        "Access to /v1 without mon_http_token_file: token (generated in the data directory), uid (root and the monitor's user), \
         or auto (token if the monitor took over a ceph-mon's store or was created by the drop-in image, otherwise uid)").local();
    MON_HTTP_READ_TOKEN_FILE: String = own("mon_http_read_token_file", "",
        "File with a second bearer token that can read the status and open /ui, but no keys or backups").of(Path).local();
    MON_HTTP_CONNECTIONS_MAX: i64 = own("mon_http_connections_max", "256",
        "Maximum HTTP connections; at the limit the oldest idle connection is closed. /v1 requests may use three quarters").min("4").restart();
    MON_HTTP_TIMEOUT: Duration = own("mon_http_timeout", "10",
        "Timeout in seconds for the TLS handshake, the request headers, the request body, and a client that stops reading")
        .min("0.1").alias("mon_http_patience").restart();

    [Backup]
    CRASH_DIR: String = ceph("crash_dir", "Directory for the crash reports that ceph-crash posts; empty disables them").of(Path).local();
    MON_BACKUP_PATH: String = own("mon_backup_path", "/var/backups/ceph/mon/$cluster-$id", "Directory or s3://BUCKET/PREFIX for backups").of(Path).local();
    MON_BACKUP_INTERVAL: Duration = own("mon_backup_interval", "0", "Seconds between scheduled backups, which also follow changes of file systems and OSD keys; 0 disables them").local();
    MON_BACKUP_KEEP_LAST: i64 = own("mon_backup_keep_last", "6", "Number of newest backups to keep").min("1").local();
    MON_BACKUP_KEEP_HOURLY: i64 = own("mon_backup_keep_hourly", "5", "Number of hours whose newest backup is kept").local();
    MON_BACKUP_KEEP_DAILY: i64 = own("mon_backup_keep_daily", "7", "Number of days (UTC) whose newest backup is kept").local();
    MON_BACKUP_MIN_AVAIL: i64 = own("mon_backup_min_avail", "10",
        "Percentage of the backup directory's file system that must be free for a backup to start").of(Percent).local();
    MON_BACKUP_KEY_FILE: String = own("mon_backup_key_file", "", "File with the key that encrypts backups; empty disables encryption").of(Path).local();
    MON_BACKUP_S3_CONFIG_FILE: String = own("mon_backup_s3_config_file", "", "File with the S3 endpoint and credentials").of(Path).local();

    [Security]
    AUTH_CLUSTER_REQUIRED: String = ceph("auth_cluster_required", "Authentication of monitors and other daemons: cephx, none, or a list of both; must match on all monitors").local();
    AUTH_SERVICE_REQUIRED: String = ceph("auth_service_required", "Authentication of clients: cephx, none, or a list of both").local();
    AUTH_SUPPORTED: String = ceph("auth_supported", "Deprecated; overrides auth_cluster_required and auth_service_required").local();
    AUTH_ALLOW_INSECURE_GLOBAL_ID_RECLAIM: bool = ceph("auth_allow_insecure_global_id_reclaim",
        "Allow clients without the fix for CVE-2021-20288 to reclaim their global_id without proof")
        .differs("false", "A new cluster starts secure. A cluster that was taken over from ceph-mon keeps Ceph's default.");
    MON_AUTH_VALIDATE_ALL_CAPS: bool = ceph("mon_auth_validate_all_caps", "Validate the syntax of osd, mds and mgr caps, not only of mon caps");
    MON_AUTH_ALLOW_INSECURE_KEY: bool = ceph("mon_auth_allow_insecure_key", "Allow creating keys of an insecure type");
    MON_AUTH_EMERGENCY_ALLOWED_CIPHERS: String = ceph("mon_auth_emergency_allowed_ciphers",
        "Key types that may authenticate regardless of the monmap, to recover from a lockout");
    AUTH_SERVICE_TICKET_TTL: Duration = ceph("auth_service_ticket_ttl", "Lifetime of a service ticket in seconds").min("1");
    AUTH_MON_TICKET_TTL: Duration = ceph("auth_mon_ticket_ttl", "Lifetime of an auth ticket in seconds").min("1");
    MS_MON_CLUSTER_MODE: String = ceph("ms_mon_cluster_mode", "Connection modes between monitors and with managers, in order of preference: secure, crc");
    MS_MON_SERVICE_MODE: String = ceph("ms_mon_service_mode", "Connection modes that clients, OSDs and MDS daemons may use: secure, crc");

    [Limits]
    MON_DATA_AVAIL_WARN: i64 = ceph("mon_data_avail_warn", "Percentage of free disk space at which MON_DISK_LOW is raised").of(Percent);
    MON_DATA_AVAIL_CRIT: i64 = ceph("mon_data_avail_crit",
        "Percentage of free disk space at which MON_DISK_CRIT is raised and writes are rejected").of(Percent);
    MON_CONFIG_KEY_MAX_ENTRY_SIZE: i64 = ceph("mon_config_key_max_entry_size", "Maximum size of a config-key value").of(Size).min("1");
    MON_SESSION_TIMEOUT: Duration = ceph("mon_session_timeout", "Seconds without a message after which a client session is closed").min("1").restart();
    MON_OP_COMPLAINT_TIME: Duration = ceph("mon_op_complaint_time", "Seconds after which a pending operation counts towards SLOW_OPS");
    MON_OP_HISTORY_SIZE: i64 = ceph("mon_op_history_size", "Completed operations to keep for dump_historic_ops; the slowest are kept");
    MON_OP_HISTORY_DURATION: Duration = ceph("mon_op_history_duration", "Seconds that a completed operation stays in the history");
    MON_OP_HISTORY_SLOW_OP_SIZE: i64 = ceph("mon_op_history_slow_op_size", "Slow operations to keep for dump_historic_slow_ops");
    MON_OP_HISTORY_SLOW_OP_THRESHOLD: Duration = ceph("mon_op_history_slow_op_threshold", "Seconds after which the history counts an operation as slow");
    MON_MESSAGE_BYTES_MAX: i64 = own("mon_message_bytes_max", "134217728", "Maximum size of a client message").of(Size).min("65536").restart();
    MON_QUEUE_BYTES_MAX: i64 = own("mon_queue_bytes_max", "268435456", "Maximum bytes in the send queue of one connection").of(Size).min("65536").restart();
    MON_QUEUE_MESSAGES_MAX: i64 = own("mon_queue_messages_max", "16384", "Maximum messages in the send queue of one connection; unless set, it is 1,048,576 between monitors").min("16").restart();
    MON_CLIENT_BYTES_MAX: i64 = own("mon_client_bytes_max", "268435456",
        "Maximum bytes in the buffers of all client connections; queued requests have a second limit of this size").of(Size).min("65536").restart();
    MON_UNAUTHENTICATED_MAX: i64 = own("mon_unauthenticated_max", "1024", "Maximum connections that have not authenticated yet").min("1").restart();
    MON_UNAUTHENTICATED_AGE_MAX: Duration = own("mon_unauthenticated_age_max", "10", "Timeout in seconds for a connection to authenticate").min("0.1").restart();
    MON_SESSIONS_MAX: i64 = own("mon_sessions_max", "131072", "Maximum client sessions; a low open file limit reduces it").min("1").restart();
}
