//! Health checks of keys and caps.
//!
//! There may be tens of thousands of entities, and the checks run on every change. Findings are therefore kept per
//! entity, and only changed entities are checked again.

use std::collections::BTreeMap;

use mon_options::opt;
use mon_types::auth::EntityAuth;
use mon_types::crypto_key::CryptoKind;
use mon_types::entity::{EntityName, EntityType};
use mon_types::features::MonFeatures;
use mon_types::health::{HealthCheckMap, Severity};
use mon_types::key_server::{KeyServerChange, KeyServerData};
use mon_types::monmap::CipherPolicy;
use rpds::RedBlackTreeMapSync;

use super::caps::{self, BadCaps};
use crate::service::checks::DETAIL_MAX;
use crate::service::{Round, View, monmap};

/// Findings per entity. Clones share unchanged data.
#[derive(Debug, Clone, Default)]
pub(super) struct Findings {
    /// Caps that no daemon can parse, one line by service.
    bad_caps: RedBlackTreeMapSync<EntityName, BTreeMap<String, String>>,
    /// Clients with keys of an insecure type.
    weak_clients: RedBlackTreeMapSync<EntityName, ()>,
    /// Daemons with keys of an insecure type.
    weak_daemons: RedBlackTreeMapSync<EntityName, ()>,
}

impl Findings {
    pub(super) fn of(keys: &KeyServerData) -> Self {
        let mut all = Self::default();
        keys.secrets.iter().for_each(|(name, auth)| all.check_entity(name, auth));
        all
    }

    pub(super) fn apply(&mut self, change: &KeyServerChange) {
        match change {
            KeyServerChange::Add { name, auth } => {
                self.remove(name);
                self.check_entity(name, auth);
            }
            KeyServerChange::Remove { name, .. } => self.remove(name),
            KeyServerChange::Nothing { .. } | KeyServerChange::SetRotating(_) => {}
        }
    }

    fn remove(&mut self, name: &EntityName) {
        self.bad_caps.remove_mut(name);
        self.weak_clients.remove_mut(name);
        self.weak_daemons.remove_mut(name);
    }

    fn check_entity(&mut self, name: &EntityName, auth: &EntityAuth) {
        let bad = bad_caps(name, auth);
        if !bad.is_empty() {
            self.bad_caps.insert_mut(name.clone(), bad);
        }
        if is_insecure(auth.key.kind()) {
            let weak = match name.kind {
                EntityType::Client => &mut self.weak_clients,
                _ => &mut self.weak_daemons,
            };
            weak.insert_mut(name.clone(), ());
        }
    }
}

fn is_insecure(kind: CryptoKind) -> bool {
    kind == CryptoKind::Aes
}

/// Returns a line for each cap that does not parse. Such caps predate validation or come from a keyring file.
fn bad_caps(name: &EntityName, auth: &EntityAuth) -> BTreeMap<String, String> {
    let why = |service: &str, text: &str| match caps::check(service, text) {
        Ok(()) => None,
        Err(BadCaps::Malformed { at, text, .. }) => {
            Some(format!("{name} {service} capability parse failed, stopped at '{at}' of '{text}'"))
        }
        Err(error @ (BadCaps::Odd | BadCaps::Service(_) | BadCaps::TooLong { .. })) => {
            Some(format!("{name} {error}"))
        }
    };
    auth.caps_text().filter_map(|(service, text)| Some((service.to_owned(), why(service, &text)?))).collect()
}

pub(super) fn checks(
    round: &Round<'_>,
    policy: &CipherPolicy,
    keys: &KeyServerData,
    findings: &Findings,
) -> HealthCheckMap {
    let mut checks = HealthCheckMap::default();
    if monmap::current(round).persistent_features.contains(MonFeatures::CEPHX_AUTH_AES256K) {
        check_key_types(&mut checks, &round.view, policy, keys, findings);
    }
    // Every release has this check (`AuthMonitor::encode_pending`; measured with 16.2.15).
    let validates_all = round.option(opt::MON_AUTH_VALIDATE_ALL_CAPS);
    let is_checked = |service: &String| validates_all || service == "mon";
    let bad: Vec<_> = findings.bad_caps.values().filter(|lines| lines.keys().any(is_checked)).collect();
    if !bad.is_empty() {
        let summary = format!("{} auth entities have invalid capabilities", bad.len());
        let check = checks.add("AUTH_BAD_CAPS", Severity::Error, summary);
        check.count = i64::try_from(bad.len()).unwrap_or(i64::MAX);
        let lines = bad.into_iter().flatten().filter(|(service, _)| is_checked(service));
        check.detail = lines.take(DETAIL_MAX).map(|(_, line)| line.clone()).collect();
    }
    checks
}

/// Adds checks for key types that Ceph 19.2.6 and 20.2.4 consider insecure. Called once the cluster supports their
/// new key type.
fn check_key_types(
    checks: &mut HealthCheckMap,
    view: &View<'_>,
    policy: &CipherPolicy,
    keys: &KeyServerData,
    findings: &Findings,
) {
    let mut warn = |code: &str, severity, summary: String, count: usize, detail: Vec<String>| {
        if count > 0 {
            let check = checks.add(code, severity, summary);
            check.count = i64::try_from(count).unwrap_or(i64::MAX);
            check.detail = detail;
        }
    };
    for (weak, code, severity, what) in [
        (&findings.weak_clients, "AUTH_INSECURE_CLIENT_KEY_TYPE", Severity::Warning, "client"),
        (&findings.weak_daemons, "AUTH_INSECURE_SERVICE_KEY_TYPE", Severity::Error, "service"),
    ] {
        let line = |name: &EntityName| format!("entity {name} using insecure key type: aes");
        let detail = weak.keys().take(DETAIL_MAX).map(line).collect();
        let summary = format!("{} auth {what} entities with insecure key types", weak.size());
        warn(code, severity, summary, weak.size(), detail);
    }
    let rotating: Vec<_> = keys
        .rotating
        .iter()
        // As in ceph-mon: `auth wipe-rotating-service-keys` leaves the keys of the auth service.
        .filter(|(service, _)| **service != EntityType::Auth)
        .filter(|(_, secrets)| secrets.secrets.values().any(|secret| is_insecure(secret.key.kind())))
        .map(|(service, _)| {
            format!("rotating service keys for {} using insecure key type: aes", service.as_str())
        })
        .collect();
    let summary = format!("{} rotating auth service keys using insecure key types", rotating.len());
    let code = "AUTH_INSECURE_ROTATING_SERVICE_KEY_TYPE";
    warn(code, Severity::Warning, summary, rotating.len(), rotating);

    let mut configured = |set: bool, code: &str, severity, to: &str, detail: Vec<String>| {
        warn(code, severity, format!("Monitors are configured to {to}"), usize::from(set), detail);
    };
    let allowed = policy.allows(CryptoKind::Aes);
    configured(
        allowed,
        "AUTH_INSECURE_KEYS_ALLOWED",
        Severity::Warning,
        "allow auth using insecure key types",
        vec!["insecure cipher aes allowed for auth".into()],
    );
    // Independent of the default for new keys: measured with 20.2.4.
    configured(
        opt::MON_AUTH_ALLOW_INSECURE_KEY.find(&view.settings.options).unwrap_or(allowed),
        "AUTH_INSECURE_KEYS_CREATABLE",
        Severity::Warning,
        "allow creation of insecure key types",
        Vec::new(),
    );
    configured(
        is_insecure(policy.service.0),
        "AUTH_INSECURE_SERVICE_TICKETS",
        Severity::Error,
        "issue insecure service tickets",
        Vec::new(),
    );
}
