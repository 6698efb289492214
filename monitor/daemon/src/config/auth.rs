//! Settings of authentication.

use mon_options::{InvalidOption, Key, Options, opt};
use mon_types::crypto_key::CryptoKind;

use crate::config::words::{parse_auth_method, parse_ciphers};

/// The methods and keys that a monitor accepts.
#[derive(Debug, Clone)]
pub struct AuthSettings {
    /// Whether monitors prove themselves to each other (the alternative is that anybody is one).
    pub cluster_cephx: bool,
    /// Whether clients need cephx (the alternative is none at all).
    pub service_cephx: bool,
    /// Key types that may log in whatever the monmap says.
    pub emergency_allowed_ciphers: Vec<CryptoKind>,
}

impl AuthSettings {
    /// Reads the options; what is dangerous goes to the warnings.
    pub(super) fn from_options(options: &Options, warnings: &mut Vec<String>) -> Result<Self, InvalidOption> {
        // As in Ceph, the old option goes over those that came after it.
        let old = options.parse_optional(opt::AUTH_SUPPORTED, parse_auth_method)?;
        let mut cephx = |key: Key<String>, danger: &str| {
            let cephx = match old {
                Some(cephx) => cephx,
                None => options.parse(key, parse_auth_method)?,
            };
            if !cephx {
                let name = if old.is_some() { "auth_supported" } else { key.name() };
                warnings.push(format!("{name} is none: {danger}"));
            }
            Ok(cephx)
        };
        Ok(Self {
            cluster_cephx: cephx(
                opt::AUTH_CLUSTER_REQUIRED,
                "whoever reaches the port may pass for a monitor and change everything",
            )?,
            service_cephx: cephx(opt::AUTH_SERVICE_REQUIRED, "whoever reaches the port may do anything")?,
            emergency_allowed_ciphers: options
                .parse_optional(opt::MON_AUTH_EMERGENCY_ALLOWED_CIPHERS, parse_ciphers)?
                .unwrap_or_default(),
        })
    }

    /// Whether anybody has to prove anything, which takes the key of the monitors.
    pub fn needs_keyring(&self) -> bool {
        self.cluster_cephx || self.service_cephx
    }
}
