//! `mon status|quorum|kv|member ...`: commands that use a monitor's HTTP endpoint. They print tables, or with `-o
//! json` the fields of the HTTP API.

mod backup;
mod client;
mod doctor;
mod escape;
mod kv;
mod local;
mod members;
mod show;

use std::io::Write;

use clap::{Args, Subcommand, ValueEnum};

pub(crate) use client::{Client, CtlError};
pub(crate) use show::{format_size, table};

/// Endpoint selection and output format.
#[derive(Debug, Clone, Args)]
pub(crate) struct Endpoint {
    /// URL of a monitor's HTTP endpoint; by default a local monitor is used
    #[arg(long, env = "MON_URL", value_name = "URL", global = true)]
    pub(crate) url: Option<String>,
    /// Directory in which local monitors publish their endpoint addresses (their run_dir option)
    #[arg(long, env = "MON_RUN_DIR", value_name = "DIR", default_value = "/var/run/ceph", global = true)]
    pub(crate) run_dir: std::path::PathBuf,
    /// Name of the local monitor to query; by default any running one
    #[arg(long, value_name = "NAME", global = true, conflicts_with = "url")]
    pub(crate) mon: Option<String>,
    /// File with the endpoint's bearer token; by default the one that a local monitor has generated
    #[arg(long, env = "MON_TOKEN_FILE", value_name = "FILE", global = true)]
    pub(crate) token_file: Option<std::path::PathBuf>,
    /// PEM file with the endpoint's CA certificate; by default the system's CAs are used
    #[arg(long, env = "MON_CA_FILE", value_name = "FILE", global = true)]
    pub(crate) ca_file: Option<std::path::PathBuf>,
    /// Output format
    #[arg(long, short, value_enum, default_value_t = Output::Table, global = true)]
    pub(crate) output: Output,
}

/// Output formats.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Output {
    /// Human-readable tables and text
    Table,
    /// Machine-readable JSON
    Json,
}

/// The commands that use the HTTP endpoint.
#[derive(Debug, Clone, Subcommand)]
pub(crate) enum Ctl {
    /// Show the status of a running monitor
    #[command(after_help = "Examples:\n  \
        mon status\n  \
        mon status --url https://10.0.0.1:3380 --token-file token --ca-file ca.pem -o json")]
    Status {
        #[command(flatten)]
        endpoint: Endpoint,
    },
    /// Show why monitors are out of quorum or in trouble, why I/O is stalled, and what to do
    ///
    /// A running monitor examines itself and each peer, and reads the size of its store. That needs no quorum. With a quorum
    /// it also asks the OSDs which of them stalls I/O. Changes nothing. Exits with 1 if there is a finding or a culprit.
    #[command(after_help = "Examples:\n  mon doctor\n  mon doctor --mon a -o json")]
    Doctor {
        #[command(flatten)]
        endpoint: Endpoint,
    },
    /// Show the quorum, or make the leader step down
    #[command(after_help = "Examples:\n  mon quorum -o json\n  mon quorum step-down")]
    Quorum {
        #[command(flatten)]
        endpoint: Endpoint,
        #[command(subcommand)]
        action: Option<QuorumAction>,
    },
    /// Read, write and watch keys
    #[command(after_help = "Examples:\n  \
        mon kv put greeting hello\n  \
        mon kv put lock mine --if-revision 0    only if the key does not exist\n  \
        mon kv list rgw/ -o json\n  \
        mon kv watch rgw/")]
    Kv {
        #[command(flatten)]
        endpoint: Endpoint,
        #[command(subcommand)]
        action: KvAction,
    },
    /// List and change the monitor membership
    #[command(after_help = "Examples:\n  \
        mon member list\n  \
        mon member add-learner d 10.0.0.4:3300    replicates, but does not vote\n  \
        mon member replace b d                    replace b with d in one monmap epoch")]
    Member {
        #[command(flatten)]
        endpoint: Endpoint,
        #[command(subcommand)]
        action: MemberAction,
    },
    /// Take a backup of a running monitor, or list and verify backups
    #[command(after_help = "Examples:\n  \
        mon backup                      into the monitor's mon_backup_path\n  \
        mon backup --to /srv/backups --backup-key-file backup.key\n  \
        mon backup list")]
    Backup {
        #[command(flatten)]
        endpoint: Endpoint,
        #[command(flatten)]
        args: backup::BackupArgs,
    },
    /// After a restore, import the OSD maps that are newer than the backup
    #[command(after_help = "Examples:\n  \
        mon restore-maps /tmp/maps    after ceph-objectstore-tool --op update-mon-db\n  \
        mon restore-maps /tmp/maps --url https://10.0.0.1:3380 --token-file token")]
    RestoreMaps {
        #[command(flatten)]
        endpoint: Endpoint,
        /// Directory written by `ceph-objectstore-tool --op update-mon-db --mon-store-path`
        store: std::path::PathBuf,
    },
}

/// Subcommands of `mon quorum`.
#[derive(Debug, Clone, Subcommand)]
pub(crate) enum QuorumAction {
    /// Make the leader hand over to another monitor
    #[command(after_help = "Examples:\n  \
        mon quorum step-down\n  \
        mon quorum step-down --url https://10.0.0.1:7480 --token-file token")]
    StepDown,
}

/// Subcommands of `mon kv`.
#[derive(Debug, Clone, Subcommand)]
pub(crate) enum KvAction {
    /// Print a value
    #[command(after_help = "Examples:\n  \
        mon kv get greeting\n  \
        mon kv get greeting -o json    with its revision")]
    Get {
        /// Key to read
        key: String,
    },
    /// Set a value
    #[command(after_help = "Examples:\n  \
        mon kv put greeting hello\n  \
        mon kv put greeting - < file\n  \
        mon kv put lock mine --if-revision 0    only if the key does not exist")]
    Put {
        /// Key to write
        key: String,
        /// Value to write; `-` reads it from standard input
        value: String,
        /// Write only if the key has this revision; 0 means only if the key does not exist
        #[arg(long, value_name = "REVISION")]
        if_revision: Option<u64>,
    },
    /// Remove a key
    #[command(after_help = "Examples:\n  \
        mon kv delete greeting\n  \
        mon kv delete lock --if-revision 7    only if the key is unchanged")]
    Delete {
        /// Key to remove
        key: String,
        /// Remove only if the key has this revision
        #[arg(long, value_name = "REVISION")]
        if_revision: Option<u64>,
    },
    /// List keys
    #[command(after_help = "Examples:\n  \
        mon kv list\n  \
        mon kv list rgw/ -o json")]
    List {
        /// List only keys with this prefix
        #[arg(default_value = "")]
        prefix: String,
    },
    /// Print changes as they are committed, until interrupted
    #[command(after_help = "Examples:\n  \
        mon kv watch rgw/\n  \
        mon kv watch rgw/ --after 120 -o json    resume an earlier watch")]
    Watch {
        /// Watch only keys with this prefix
        #[arg(default_value = "")]
        prefix: String,
        /// Print changes after this version; by default only new changes
        #[arg(long, value_name = "VERSION")]
        after: Option<u64>,
    },
}

/// Subcommands of `mon member`.
#[derive(Debug, Clone, Subcommand)]
pub(crate) enum MemberAction {
    /// List voters and learners
    #[command(after_help = "Examples:\n  \
        mon member list\n  \
        mon member list -o json")]
    List,
    /// Add a voter
    #[command(after_help = "Examples:\n  \
        mon member add d 10.0.0.4:3300\n  \
        mon member add d 10.0.0.4 --expected-epoch 3 --operation-id add-d    safe to repeat")]
    Add {
        /// Monitor name, without `mon.`
        name: String,
        /// Monitor address: IP, IP:PORT or `[v2:IP:PORT,v1:IP:PORT]`
        addr: String,
        #[command(flatten)]
        guards: Guards,
    },
    /// Remove a voter
    #[command(after_help = "Examples:\n  \
        mon member remove d\n  \
        mon member remove d --expected-epoch 4    fails if the monmap has changed")]
    Remove {
        /// Monitor name, without `mon.`
        name: String,
        #[command(flatten)]
        guards: Guards,
    },
    /// Replace a voter with a learner, atomically
    #[command(after_help = "Examples:\n  \
        mon member replace b d    replace b with d in one monmap epoch\n  \
        mon member replace b d --expected-epoch 5 --operation-id b-to-d")]
    Replace {
        /// Voter to remove
        voter: String,
        /// Learner to promote in its place
        learner: String,
        #[command(flatten)]
        guards: Guards,
    },
    /// Add a learner: a monitor that syncs and replicates, but does not vote
    #[command(after_help = "Examples:\n  \
        mon member add-learner d 10.0.0.4:3300\n  \
        mon member add-learner d [v2:10.0.0.4:3300,v1:10.0.0.4:6789]")]
    AddLearner {
        /// Learner name, without `mon.`
        name: String,
        /// Learner address
        addr: String,
        #[command(flatten)]
        guards: Guards,
    },
    /// Remove a learner
    #[command(after_help = "Examples:\n  \
        mon member remove-learner d\n  \
        mon member remove-learner d --expected-epoch 6")]
    RemoveLearner {
        /// Learner name, without `mon.`
        name: String,
        #[command(flatten)]
        guards: Guards,
    },
}

/// Preconditions that make a membership change safe to retry.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct Guards {
    /// Fail unless the monmap is at this epoch
    #[arg(long, value_name = "EPOCH")]
    expected_epoch: Option<u64>,
    /// Unique ID of this request: a retry with the same ID is applied only once, and a different request with it is
    /// rejected
    #[arg(long, value_name = "ID")]
    operation_id: Option<String>,
}

/// Runs the command, and prints the result to `out`.
///
/// # Errors
/// The endpoint rejects the request, or cannot be reached.
pub(crate) fn run(ctl: Ctl, out: &mut impl Write) -> Result<(), CtlError> {
    let out = &mut escape::Escaping(out);
    match ctl {
        Ctl::Status { endpoint } => show::status(&Client::new(&endpoint)?, out),
        Ctl::Doctor { endpoint } => doctor::run(&endpoint, out),
        Ctl::Quorum { endpoint, action: None } => show::quorum(&Client::new(&endpoint)?, out),
        Ctl::Quorum { endpoint, action: Some(QuorumAction::StepDown) } => {
            members::step_down(&Client::new(&endpoint)?, out)
        }
        Ctl::Backup { endpoint, args } => backup::run(&endpoint, &args, out),
        Ctl::RestoreMaps { endpoint, store } => backup::restore_maps(&Client::new(&endpoint)?, &store, out),
        // A value may be binary.
        Ctl::Kv { endpoint, action: action @ KvAction::Get { .. } } => {
            kv::run(&Client::new(&endpoint)?, action, out.0)
        }
        Ctl::Kv { endpoint, action } => kv::run(&Client::new(&endpoint)?, action, out),
        Ctl::Member { endpoint, action } => members::run(&Client::new(&endpoint)?, action, out),
    }
}

#[cfg(test)]
mod ctl_test;
