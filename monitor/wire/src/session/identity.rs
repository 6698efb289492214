//! The identities of the two ends of a session.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use mon_types::addr::{AddrType, AddrVec, EntityAddr};
use mon_types::entity::EntityType;

use super::Session;

/// The local identity that is advertised when a session opens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// The local entity type.
    pub kind: EntityType,
    /// The local addresses.
    pub addrs: AddrVec,
    /// The monitor's rank, or `None` for a client, which uses the global ID from authentication.
    pub number: Option<i64>,
    /// The supported features.
    pub features_supported: u64,
    /// Features that the other side must have.
    pub features_required: u64,
}

impl Session {
    /// Changes the rank that later idents announce. A peer that is connected keeps the earlier one until it restarts.
    pub fn set_number(&mut self, number: Option<i64>) {
        if self.identity.number != number {
            Arc::make_mut(&mut self.identity).number = number;
        }
    }
}

/// The connection attempt counter that all sessions of a process share. Start it at the wall clock's milliseconds,
/// so that attempts of a restarted process do not look like stale ones of its predecessor.
#[derive(Debug, Clone)]
pub struct GlobalSeq(Arc<AtomicU64>);

impl GlobalSeq {
    /// Creates a counter that starts at `first`.
    #[must_use]
    pub fn starting_at(first: u64) -> Self {
        Self(Arc::new(AtomicU64::new(first)))
    }

    /// Returns the next value, which is above all earlier ones and above `floor`.
    pub(super) fn next_above(&self, floor: u64) -> u64 {
        // Saturates because a peer may claim the maximum. No session can then be established with that peer.
        let next = |last: u64| last.max(floor).saturating_add(1);
        let last = self.0.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |last| Some(next(last)));
        next(last.unwrap_or_else(|last| last))
    }
}

/// The lookup key of a peer's session: its msgr2 address.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SessionKey(EntityAddr);

impl SessionKey {
    /// Returns the key for a peer with these addresses, or `None` if there is no msgr2 address among them.
    #[must_use]
    pub fn of(addrs: &AddrVec) -> Option<Self> {
        addrs.0.iter().find(|addr| addr.kind == AddrType::Msgr2 && addr.socket.is_some()).copied().map(Self)
    }

    /// Returns the address.
    #[must_use]
    pub fn addr(&self) -> EntityAddr {
        self.0
    }
}

impl fmt::Debug for SessionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The other end of a session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenedPeer {
    /// The addresses that the peer advertises.
    pub addrs: AddrVec,
    /// The rank or global ID that the peer advertises.
    pub number: i64,
    /// The features that both sides have.
    pub features: u64,
    /// Whether an existing session was resumed without loss. False for a new session.
    pub resumed: bool,
}
