//! Settings of authentication.

use std::time::Duration;

use mon_types::crypto_key::CryptoKind;

use crate::config::options::{BadValue, Options};
use crate::config::words::{parse_auth_method, parse_ciphers};

/// The methods and keys that a monitor accepts.
#[derive(Debug, Clone)]
pub struct AuthSettings {
    /// Whether monitors prove themselves to each other (the alternative is that anybody is one).
    pub cluster_cephx: bool,
    /// Whether clients need cephx (the alternative is none at all).
    pub service_cephx: bool,
    pub allow_insecure_global_id_reclaim: bool,
    pub allow_insecure_key: bool,
    /// Key types that may log in whatever the monmap says.
    pub emergency_allowed_ciphers: Vec<CryptoKind>,
    pub service_ticket_ttl: Duration,
    pub auth_ticket_ttl: Duration,
}

impl AuthSettings {
    /// Reads the options; what is dangerous goes to the warnings.
    pub(super) fn from_options(options: &Options, warnings: &mut Vec<String>) -> Result<Self, BadValue> {
        // As in Ceph, the old option goes over those that came after it.
        let old = options.parse_optional("auth_supported", parse_auth_method)?;
        let mut cephx = |name: &str, danger: &str| {
            let cephx = match old {
                Some(cephx) => cephx,
                None => options.parse(name, parse_auth_method)?,
            };
            if !cephx {
                let name = if old.is_some() { "auth_supported" } else { name };
                warnings.push(format!("{name} is none: {danger}"));
            }
            Ok(cephx)
        };
        Ok(Self {
            cluster_cephx: cephx(
                "auth_cluster_required",
                "whoever reaches the port may pass for a monitor and change everything",
            )?,
            service_cephx: cephx("auth_service_required", "whoever reaches the port may do anything")?,
            allow_insecure_global_id_reclaim: options.boolean("auth_allow_insecure_global_id_reclaim")?,
            allow_insecure_key: options.boolean("mon_auth_allow_insecure_key")?,
            emergency_allowed_ciphers: options
                .parse_optional("mon_auth_emergency_allowed_ciphers", parse_ciphers)?
                .unwrap_or_default(),
            service_ticket_ttl: options.duration("auth_service_ticket_ttl")?,
            auth_ticket_ttl: options.duration("auth_mon_ticket_ttl")?,
        })
    }

    /// Whether anybody has to prove anything, which takes the key of the monitors.
    pub fn needs_keyring(&self) -> bool {
        self.cluster_cephx || self.service_cephx
    }
}
