//! The command lines of the recovery commands, which work on the store of a stopped monitor.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Subcommand;
use mon_daemon::offline::salvage::LostMaps;
use mon_types::addr::AddrVec;

use super::{Action, MonitorArgs};

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Write the newest monmap of a stopped monitor to a file
    #[command(after_help = "Examples:\n  \
        mon extract-monmap --name a --ceph-conf /etc/ceph/ceph.conf monmap\n  \
        mon extract-monmap --name a --data /var/lib/ceph/mon/ceph-a monmap    for monmaptool")]
    ExtractMonmap {
        #[command(flatten)]
        monitor: MonitorArgs,
        /// File to write
        file: PathBuf,
    },
    /// Inject a monmap into the store of a stopped monitor
    ///
    /// If the monmap drops a monitor, the OSD map pauses until the OSDs have confirmed it, as after `mon shrink-monmap`.
    #[command(after_help = "Examples:\n  \
        mon inject-monmap --name a --ceph-conf /etc/ceph/ceph.conf monmap\n  \
        mon inject-monmap --name a --data /var/lib/ceph/mon/ceph-a monmap    to recover quorum")]
    InjectMonmap {
        #[command(flatten)]
        monitor: MonitorArgs,
        /// File to read
        file: PathBuf,
    },
    /// Remove all but the surviving monitors from a stopped monitor's monmap, after a majority is permanently lost
    ///
    /// The survivors then form a quorum by themselves. Updates that only the removed monitors had are lost. If an OSD
    /// has a newer map than the survivors, the OSD map pauses as after `mon restore`. Run this on every survivor, with the
    /// same names. It is refused while the cluster has a quorum.
    #[command(after_help = "Examples:\n  \
        mon shrink-monmap --name a --data /var/lib/ceph/mon/ceph-a --keep a    only a is left\n  \
        mon shrink-monmap --name a --ceph-conf /etc/ceph/ceph.conf --keep a,d    two of five are left\n  \
        mon shrink-monmap --name a --ceph-conf ceph.conf --keep a --moved a=10.1.0.1:3300    a moved")]
    ShrinkMonmap {
        #[command(flatten)]
        monitor: MonitorArgs,
        /// Names of the survivors, without `mon.`, separated by commas
        #[arg(long, value_name = "NAMES", value_delimiter = ',', required = true)]
        keep: Vec<String>,
        /// New msgr2 addresses of the survivors, separated by commas, if they all moved to another network
        #[arg(long, value_name = "NAME=IP:PORT", value_delimiter = ',', value_parser = moved)]
        moved: Vec<(String, SocketAddr)>,
        /// Shrink a store that has never synced. If no survivor has synced, they serve an empty cluster
        #[arg(long)]
        yes_i_really_mean_it: bool,
    },
    /// Create the data directory of a monitor from a backup, when all stores are lost
    ///
    /// Run it for every monitor, with the same backup and the same --member flags. The OSD map then stays paused until every
    /// OSD has reported; see `mon restore-maps`. It is refused while the cluster has a quorum.
    #[command(after_help = "Examples:\n  \
        mon restore --name a --ceph-conf /etc/ceph/ceph.conf /srv/backups/NAME.backup\n  \
        mon restore --name d --member d=10.1.0.1 NAME.backup    one monitor, at a new address")]
    Restore {
        #[command(flatten)]
        monitor: MonitorArgs,
        /// Path or S3 URL of the backup
        backup: String,
        /// A monitor of the restored cluster; repeat for each one. Defaults to the monitors in the backup
        #[arg(long, value_name = "NAME=ADDRESS", value_parser = member)]
        member: Vec<(String, AddrVec)>,
    },
    /// Build a new store from the readable part of a damaged one, when no monitor has an intact store
    ///
    /// Keeps the damaged store beside the new one, and prints what is lost. The OSD map is then paused as after `mon
    /// restore`. An intact store is left unchanged.
    #[command(after_help = "Examples:\n  \
        mon salvage --name a --ceph-conf /etc/ceph/ceph.conf --setuser ceph --setgroup ceph\n  \
        mon salvage --name a --data /var/lib/ceph/mon/ceph-a")]
    Salvage {
        #[command(flatten)]
        monitor: MonitorArgs,
        /// Directory from `ceph-objectstore-tool --op update-mon-db`, from which lost OSD maps are taken
        #[arg(long, value_name = "DIR")]
        maps: Option<PathBuf>,
        /// Drop all OSD maps up to a lost one. An OSD that has missed them must be wiped before it starts
        #[arg(long)]
        yes_i_really_mean_it: bool,
    },
    /// Let ceph-mon run a stopped monitor's store before its recovery has ended
    ///
    /// ceph-mon refuses a store that was restored, salvaged or shrunk until moncluster has ended the pause of the OSD map.
    /// This command removes that mark and the pause. If an OSD has a newer map than the store, ceph-mon then issues epochs
    /// and pool IDs a second time, and data is lost. Run it on every monitor.
    #[command(after_help = "Examples:\n  \
        mon abandon-recovery --name a --data /var/lib/ceph/mon/ceph-a    print the risks\n  \
        mon abandon-recovery --name a --ceph-conf ceph.conf --yes-i-really-mean-it")]
    AbandonRecovery {
        #[command(flatten)]
        monitor: MonitorArgs,
        /// Accept the risks, and change the store
        #[arg(long)]
        yes_i_really_mean_it: bool,
    },
}

impl Command {
    pub(crate) fn into_action(self) -> (Action, MonitorArgs) {
        match self {
            Self::ExtractMonmap { monitor, file } => (Action::ExtractMonmap(file), monitor),
            Self::InjectMonmap { monitor, file } => (Action::InjectMonmap(file), monitor),
            Self::ShrinkMonmap { monitor, keep, moved, yes_i_really_mean_it: is_confirmed } => {
                (Action::ShrinkMonmap { keep, moved, is_confirmed }, monitor)
            }
            Self::Restore { monitor, backup, member } => {
                (Action::Restore { backup, members: member }, monitor)
            }
            Self::Salvage { monitor, maps: source, yes_i_really_mean_it: may_drop } => {
                (Action::Salvage(LostMaps { source, may_drop }), monitor)
            }
            Self::AbandonRecovery { monitor, yes_i_really_mean_it: is_confirmed } => {
                (Action::AbandonRecovery { is_confirmed }, monitor)
            }
        }
    }
}

/// Parses `NAME=ADDRESS`, with the address as in `mon_host`.
fn member(text: &str) -> Result<(String, AddrVec), String> {
    let parts = text.split_once('=').filter(|(name, _)| !name.is_empty());
    let (name, address) = parts.ok_or("expected NAME=ADDRESS, such as a=10.0.0.1 or a=v2:10.0.0.1:3300")?;
    Ok((
        name.into(),
        mon_daemon::config::address::parse_addrs(address, true).map_err(|error| error.to_string())?,
    ))
}

/// Parses `NAME=IP:PORT`.
fn moved(text: &str) -> Result<(String, SocketAddr), String> {
    let parts = text.split_once('=').and_then(|(name, socket)| Some((name.to_owned(), socket.parse().ok()?)));
    parts.ok_or_else(|| "expected NAME=IP:PORT, with an IPv6 address in brackets".to_owned())
}
