//! The store prefixes that a sync copies: Paxos and all replicated state. Local prefixes (`monitor`, `mkfs`,
//! `mon_sync`) are not copied.

/// The synced prefixes, in the order in which they are copied.
pub(crate) const PREFIXES: &[&str] = &[
    "auth",
    "config",
    "device",
    "health",
    "kv",
    "logm",
    "mds_health",
    "mds_metadata",
    "mdsmap",
    "mgr",
    "mgr_command_descs",
    "mgr_metadata",
    "mgrstat",
    "mon_config_key",
    "moncluster",
    "monitor_store",
    "monmap",
    "nvmeofgw",
    "osd_metadata",
    "osd_pg_creating",
    "osd_snap",
    "osdmap",
    "paxos",
];
