//! The snapshot of the auth database against which handshakes and in-session requests are checked.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use mon_types::auth::{EntityAuth, RotatingSecrets};
use mon_types::crypto_key::{CryptoKey, CryptoKind};
use mon_types::entity::{EntityName, EntityType};
use mon_types::key_server::Entities;

/// An immutable snapshot of the auth database and the auth settings.
#[derive(Debug, Clone)]
pub struct AuthView {
    /// Whether the auth database is known to be the cluster's. False before the first quorum, when clients have to
    /// retry later. Monitors authenticate each other regardless.
    pub ready: bool,
    /// Keys and caps. `mon.` is among them once a command has changed it.
    pub entities: Entities,
    /// The secrets that encrypt tickets, by service.
    pub rotating: Arc<BTreeMap<EntityType, RotatingSecrets>>,
    /// The key with which monitors authenticate each other, with its caps. Empty until the store is loaded.
    pub mon: EntityAuth,
    /// A key to offer to a monitor that rejects `mon`. It is never accepted.
    pub mon_fallback: Option<CryptoKey>,
    /// Types of keys that entities may authenticate with (monmap `auth_allowed_ciphers`).
    pub allowed_ciphers: BTreeSet<CryptoKind>,
    /// Type of new rotating secrets (monmap `auth_service_cipher`).
    pub service_cipher: CryptoKind,
    /// Whether clients older than the fix of CVE-2021-20288 may reclaim a global ID without presenting its ticket
    /// (`auth_allow_insecure_global_id_reclaim`).
    pub allow_insecure_reclaim: bool,
    /// Ticket lifetimes.
    pub ttl: TicketTtl,
}

/// Ticket lifetimes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TicketTtl {
    /// The lifetime of AUTH tickets (`auth_mon_ticket_ttl`).
    pub auth: Duration,
    /// The lifetime of service tickets (`auth_service_ticket_ttl`).
    pub service: Duration,
}

impl Default for TicketTtl {
    /// Returns Ceph's defaults: 72 hours and one hour.
    fn default() -> Self {
        Self { auth: Duration::from_secs(72 * 3600), service: Duration::from_secs(3600) }
    }
}

impl AuthView {
    /// Returns the keys and caps of an entity, which may be `mon.`.
    #[must_use]
    pub fn entity(&self, name: &EntityName) -> Option<&EntityAuth> {
        self.entities.get(name).or_else(|| (*name == EntityName::mon()).then_some(&self.mon))
    }

    /// Returns the lifetime of a ticket for `service`.
    #[must_use]
    pub fn ttl_of(&self, service: EntityType) -> Duration {
        if service == EntityType::Auth { self.ttl.auth } else { self.ttl.service }
    }
}
