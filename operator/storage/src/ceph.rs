//! Ceph's state, as the monitors report it.

mod parse;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use moncluster_api::CephRelease;
use moncluster_api::storage::{FailureDomain, PgStatus};

/// The parts of Ceph's maps that decisions depend on.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Ceph {
    pub fsid: String,
    /// HEALTH_OK, HEALTH_WARN or HEALTH_ERR.
    pub health: String,
    /// Codes of the raised health checks.
    pub checks: BTreeSet<String>,
    /// Codes of the muted health checks.
    pub mutes: BTreeSet<String>,
    /// `min_mon_release`.
    pub mon_release: u8,
    pub require_osd_release: Option<CephRelease>,
    /// The versions of all OSDs, also those that others run.
    pub osd_versions: BTreeSet<Version>,
    pub ciphers: Ciphers,
    /// The keys, by entity name.
    pub keys: BTreeMap<String, KeyFact>,
    /// Whether a manager is available. Without one, `pgs` is outdated.
    pub mgr_available: bool,
    /// The manager modules that were enabled.
    pub modules: BTreeSet<String>,
    /// Managers and MDS daemons, by entity name.
    pub daemons: BTreeMap<String, Registered>,
    pub osds: BTreeMap<u32, MapOsd>,
    pub buckets: Buckets,
    /// The flags of the OSD map, such as `pausewr`.
    pub flags: BTreeSet<String>,
    /// Names of the CRUSH rules.
    pub rules: BTreeSet<String>,
    pub pools: BTreeMap<String, Pool>,
    pub filesystems: BTreeMap<String, Filesystem>,
    pub pgs: PgStatus,
    pub capacity_bytes: u64,
    pub used_bytes: u64,
}

/// The monmap's policy for cephx key types. All false before Ceph 19.2.6.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Ciphers {
    pub allows_aes256k: bool,
    pub forbids_aes: bool,
    /// Whether service tickets are of type aes256k, which every daemon must then support.
    pub service_aes256k: bool,
}

/// A cephx key, without the secret.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KeyFact {
    pub fingerprint: String,
    pub is_aes256k: bool,
    /// The caps, by service.
    pub caps: BTreeMap<String, String>,
}

/// A manager or MDS in its map.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Registered {
    pub ip: String,
    pub active: bool,
}

/// An OSD in the OSD map and the CRUSH map.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct MapOsd {
    pub uuid: String,
    pub up: bool,
    pub is_in: bool,
    /// Whether it has a `noout` flag of its own.
    pub noout: bool,
    pub ip: String,
    /// Epoch of the last start; 0 if it has never been up.
    pub up_from: u32,
    /// Epoch of the last stop.
    pub down_at: u32,
    pub crush_weight: f64,
    /// The buckets above it, from its host to the root. Empty if it is not in the CRUSH hierarchy.
    pub location: Vec<Bucket>,
}

impl MapOsd {
    /// Returns whether PGs may depend on the OSD.
    pub(crate) const fn is_in_service(&self) -> bool {
        self.up || (self.is_in && self.up_from > 0)
    }

    /// Returns a name that is the same for all OSDs of a failure domain.
    pub(crate) fn domain(&self, kind: FailureDomain) -> Option<&str> {
        if kind == FailureDomain::Osd {
            return Some(&self.uuid);
        }
        self.location.iter().find(|bucket| bucket.kind == kind.as_str()).map(|bucket| bucket.name.as_str())
    }
}

/// Each CRUSH bucket by its name, followed by the buckets above it.
pub(crate) type Buckets = BTreeMap<String, Vec<Bucket>>;

/// A CRUSH bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bucket {
    pub kind: String,
    pub name: String,
}

/// A pool.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Pool {
    pub is_replicated: bool,
    pub size: u32,
    pub min_size: u32,
    /// Name of its CRUSH rule.
    pub rule: String,
    pub applications: BTreeSet<String>,
    /// Whether it is full or has reached its quota.
    pub is_full: bool,
    /// Whether `fs new` has tagged it as a pool of a file system.
    pub has_filesystem: bool,
}

/// A CephFS.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Filesystem {
    pub id: i64,
    /// Whether every rank is `up:active`.
    pub active: bool,
    /// Whether it has one rank and no standby-replay, as Ceph requires for an upgrade.
    pub single_mds: bool,
}

/// A Ceph version: major, minor and patch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version(pub u8, pub u32, pub u32);

impl Version {
    /// Parses `20.2.4`, or the output of `ceph-osd --version`.
    pub fn parse(text: &str) -> Option<Self> {
        let mut numbers = text.trim().trim_start_matches("ceph version ").split(['.', '-', ' ']);
        Some(Self(
            numbers.next()?.parse().ok()?,
            numbers.next()?.parse().ok()?,
            numbers.next()?.parse().ok()?,
        ))
    }

    /// Returns whether the version has the cephx key type aes256k.
    pub fn has_aes256k(self) -> bool {
        self >= Self(20, 2, 4) || (self.0 == 19 && self >= Self(19, 2, 6))
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.0, self.1, self.2)
    }
}
