//! Reasons for the process to exit.

use mon_types::addr::AddrVec;
use mon_types::release::ReleaseNumber;

/// Why the process must stop. Each reason has an exit code (docs/reference/exit-codes.md).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Halt {
    #[error("terminated as asked")]
    Terminated,
    /// This monitor was in the monmap, and is no more.
    #[error("this monitor was removed from the monmap; wipe its data directory before using the name again")]
    Removed,
    #[error("{0}")]
    StoreDamaged(#[from] mon_types::kv::StoreError),
    /// The cluster has been raised to a release that this one is too old for.
    #[error("the cluster requires features that this release lacks: {0}; run a newer release")]
    FeaturesMissing(String),
    /// This monitor has learned the cluster's release, and must not go on with the one that it presents.
    #[error(
        "the cluster is at release {0}, which does not fit the one that this monitor presents; check mon_release"
    )]
    ReleaseMismatch(ReleaseNumber),
    /// This monitor was never in a quorum, and has the address of another one.
    #[error(
        "the address {addrs} belongs to mon.{holder} in the monmap, but this is mon.{name}: start it as `{holder}`; or \
         run `ceph mon rm {holder}`, then make this monitor again with mkfs and the new monmap"
    )]
    AddressOfAnother {
        /// This monitor's name.
        name: String,
        /// The monitor that has the address.
        holder: String,
        addrs: AddrVec,
    },
    /// The program contradicts itself. To continue could return wrong data.
    #[error("broken invariant: {0}; please report it with the log")]
    Invariant(String),
}
