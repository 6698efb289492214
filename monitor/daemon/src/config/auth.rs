//! Settings of authentication.

use mon_cephx::methods::AuthMethods;
use mon_options::{InvalidOption, Key, Options, opt};
use mon_types::crypto_key::CryptoKind;

use crate::config::parse::{parse_auth_method, parse_ciphers};

/// The methods and keys that a monitor accepts.
#[derive(Debug, Clone)]
pub struct AuthSettings {
    /// The methods for monitors and other daemons. With `none`, any peer can pose as a monitor.
    pub cluster: AuthMethods,
    /// The methods for clients.
    pub service: AuthMethods,
    /// Key types that may log in regardless of the monmap's policy.
    pub emergency_allowed_ciphers: Vec<CryptoKind>,
}

impl AuthSettings {
    /// Parses the options, and adds a warning for each dangerous setting.
    pub(super) fn from_options(options: &Options, warnings: &mut Vec<String>) -> Result<Self, InvalidOption> {
        // As in Ceph, the old option overrides its successors.
        let old = options.parse_optional(opt::AUTH_SUPPORTED, parse_auth_method)?;
        let mut methods = |key: Key<String>, danger: &str| {
            let methods = match old {
                Some(methods) => methods,
                None => options.parse(key, parse_auth_method)?,
            };
            if methods.none {
                let name = if old.is_some() { "auth_supported" } else { key.name() };
                warnings
                    .push(format!("{name} {} none: {danger}", if methods.cephx { "lists" } else { "is" }));
            }
            Ok(methods)
        };
        Ok(Self {
            cluster: methods(
                opt::AUTH_CLUSTER_REQUIRED,
                "any host that reaches the port can pose as a monitor and change everything",
            )?,
            service: methods(opt::AUTH_SERVICE_REQUIRED, "any client that reaches the port has full access")?,
            emergency_allowed_ciphers: options
                .parse_optional(opt::MON_AUTH_EMERGENCY_ALLOWED_CIPHERS, parse_ciphers)?
                .unwrap_or_default(),
        })
    }

    /// Returns whether cephx is used at all, which requires the key of `mon.`.
    pub fn needs_keyring(&self) -> bool {
        self.cluster.cephx || self.service.cephx
    }
}
