//! Settings of authentication.

use mon_options::{InvalidOption, Key, Options, opt};
use mon_types::crypto_key::CryptoKind;

use crate::config::parse::{parse_auth_method, parse_ciphers};

/// The methods and keys that a monitor accepts.
#[derive(Debug, Clone)]
pub struct AuthSettings {
    /// Whether monitors authenticate each other with cephx. Otherwise any peer can pose as a monitor.
    pub cluster_cephx: bool,
    /// Whether clients must use cephx. Otherwise they are not authenticated.
    pub service_cephx: bool,
    /// Key types that may log in regardless of the monmap's policy.
    pub emergency_allowed_ciphers: Vec<CryptoKind>,
}

impl AuthSettings {
    /// Parses the options, and adds a warning for each dangerous setting.
    pub(super) fn from_options(options: &Options, warnings: &mut Vec<String>) -> Result<Self, InvalidOption> {
        // As in Ceph, the old option overrides its successors.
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
                "any host that reaches the port can pose as a monitor and change everything",
            )?,
            service_cephx: cephx(
                opt::AUTH_SERVICE_REQUIRED,
                "any client that reaches the port has full access",
            )?,
            emergency_allowed_ciphers: options
                .parse_optional(opt::MON_AUTH_EMERGENCY_ALLOWED_CIPHERS, parse_ciphers)?
                .unwrap_or_default(),
        })
    }

    /// Returns whether cephx is used at all, which requires the key of `mon.`.
    pub fn needs_keyring(&self) -> bool {
        self.cluster_cephx || self.service_cephx
    }
}
