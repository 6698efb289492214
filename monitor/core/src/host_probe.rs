//! What the core asks the daemon to probe, and what the daemon reports. `service/hosts.rs` draws the conclusions.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use mon_osdmap::placement::PgMember;
use mon_types::addr::AddrVec;
use mon_types::id::{GlobalId, MapEpoch};

/// The hosts to probe. A host is one IP address.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HostWatch {
    /// The ports of each host's daemons, from the cluster's maps.
    pub ports: BTreeMap<IpAddr, BTreeSet<u16>>,
    /// The shortest silence that matters. It sets the rate of probes.
    pub timeout: Duration,
}

/// The managers and MDS daemons to hold a connection to.
pub type DaemonWatch = BTreeMap<GlobalId, AddrVec>;

/// The time for which a host's kernel has answered no probe.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Silence {
    /// A lower bound: time in which no probe could be sent does not count.
    pub duration: Duration,
    /// The number of new connections that were tried in it.
    pub probes: u32,
}

/// The question to an OSD whether the read lease of a PG is still renewed. That takes all acting OSDs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaseProbe {
    /// The PG's other surviving OSDs. They must complete a handshake first, because a paused one also lets the lease expire.
    pub others: Vec<std::net::SocketAddr>,
    pub member: PgMember,
    /// The OSD's public addresses.
    pub addrs: AddrVec,
    pub epoch: MapEpoch,
    /// How many pairs of requests to send, 0.1 s apart.
    pub pairs: u8,
}

/// Which of a pair of requests an OSD has answered first (`mon_types::message::osd_op`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FirstReply {
    /// The request that needs the lease, with this result.
    Leased(i32),
    Unleased,
}

/// The replies to all pairs of a [`LeaseProbe`]. It is empty after any failure or timeout.
pub type LeaseReplies = Vec<FirstReply>;
