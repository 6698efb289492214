//! Reasons for the process to exit.

use mon_types::addr::AddrVec;
use mon_types::release::{NEWER_RELEASE_ADVICE, ReleaseNumber};

/// The reason for the process to exit. Each reason has an exit code (docs/reference/exit-codes.md).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Halt {
    #[error("terminated on request")]
    Terminated,
    /// This monitor was removed from the monmap.
    #[error(
        "this monitor was removed from the monmap; keep its data directory until the other monitors have a quorum, then recreate it to use the name again"
    )]
    Removed,
    #[error("{0}")]
    StoreDamaged(#[from] mon_types::kv::StoreError),
    /// The cluster was upgraded to a release that needs features which this one lacks.
    #[error(
        "the cluster requires features that this release lacks: {0}; raise or unset mon_release. {NEWER_RELEASE_ADVICE}"
    )]
    FeaturesMissing(String),
    /// The cluster's release is now known, and is incompatible with the one that this monitor advertises.
    #[error(
        "the cluster is at release {0}, which does not match the one that this monitor advertises; check mon_release"
    )]
    ReleaseMismatch(ReleaseNumber),
    /// This monitor was never in a quorum, and has the address of another one.
    #[error(
        "the address {addrs} belongs to mon.{holder} in the monmap, but this is mon.{name}: start it as `{holder}`; or \
         run `ceph mon rm {holder}`, then recreate this monitor with mkfs and the new monmap"
    )]
    AddressOfAnother {
        /// This monitor's name.
        name: String,
        /// The monitor that has the address.
        holder: String,
        addrs: AddrVec,
    },
    /// An internal invariant is violated. Continuing could return wrong data.
    #[error("broken invariant: {0}; please report it with the log")]
    Invariant(String),
}
