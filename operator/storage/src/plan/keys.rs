//! Creates the daemons' keys, and copies them into Secrets. The monitors hold the original.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::Planner;
use super::image::Target;
use crate::{Action, Daemon, DaemonKind, KeyFact, KeyFormat};

/// The caps of a key.
pub(super) struct Caps {
    /// The caps that earlier operators gave, by service.
    original: BTreeMap<String, String>,
    /// A service, and a further grant for it.
    added: (&'static str, &'static str),
}

impl Caps {
    pub(super) fn new(original: &[(&str, &str)], added: (&'static str, &'static str)) -> Self {
        Self {
            original: original.iter().map(|(service, it)| ((*service).into(), (*it).into())).collect(),
            added,
        }
    }

    fn arguments(&self) -> Vec<String> {
        let (mut all, (service, grant)) = (self.original.clone(), self.added);
        all.entry(service.into())
            .and_modify(|it| *it = format!("{it}, {grant}"))
            .or_insert_with(|| grant.into());
        all.into_iter().flat_map(<[String; 2]>::from).collect()
    }
}

impl<'a> Planner<'a> {
    pub(super) fn key(&self, daemon: Daemon) -> Option<&'a KeyFact> {
        self.ceph.keys.get(&daemon.entity(self.name))
    }

    pub(super) fn plan_keys(&mut self, image: &Target) {
        for daemon in self.all_wanted() {
            if self.osd(daemon).is_some_and(|osd| osd.map.is_none()) {
                continue;
            }
            let entity = daemon.entity(self.name);
            let Some(key) = self.key(daemon) else {
                self.create_key(&entity, &caps(daemon.kind), self.can_use_aes256k(image));
                continue;
            };
            self.extend_caps(&entity, &caps(daemon.kind));
            let stale_pod = match (self.seen.secrets.get(&daemon), self.seen.pods.get(&daemon)) {
                (Some(secret), Some(pod)) if secret.fingerprint != key.fingerprint => pod.uid.as_str(),
                (Some(secret), _) => &secret.stale_pod,
                (None, _) => "",
            };
            let manifest = self.manifests.daemon_secret(daemon, stale_pod, &self.secret_files(daemon));
            self.out.act(Action::ApplyKey { manifest, entity, format: KeyFormat::Keyring });
        }
    }

    pub(super) fn create_key(&mut self, entity: &str, caps: &Caps, aes256k: bool) {
        let caps = caps.arguments();
        let mut command = json!({"prefix": "auth get-or-create-key", "entity": entity, "caps": caps});
        // Older releases have one type, and no such argument.
        if self.ceph.ciphers.allows_aes256k {
            command["key_type"] = if aes256k { "aes256k" } else { "aes" }.into();
        }
        self.command("KeyCreated", format!("creating the key of {entity}"), command);
    }

    /// Adds the grant that earlier operators did not give. Caps that an administrator has changed are kept.
    pub(super) fn extend_caps(&mut self, entity: &str, caps: &Caps) {
        if self.ceph.keys.get(entity).is_some_and(|key| key.caps == caps.original) {
            let command = json!({"prefix": "auth caps", "entity": entity, "caps": caps.arguments()});
            self.command(
                "CapsUpdated",
                format!("adding '{}' to the caps of {entity}", caps.added.1),
                command,
            );
        }
    }

    /// Returns the command that replaces a key of type aes, which Ceph 20 reports as an error.
    pub(super) fn key_upgrade(&self, daemon: Daemon, image: &Target) -> Option<Action> {
        let is_due = self.can_use_aes256k(image) && !self.key(daemon)?.is_aes256k;
        let rotate =
            json!({"prefix": "auth rotate", "entity": daemon.entity(self.name), "key_type": "aes256k"});
        is_due.then_some(Action::Command(rotate))
    }

    /// Switches service tickets to aes256k once every daemon of the cluster has such a key, and so supports it.
    pub(super) fn upgrade_service_cipher(&mut self, image: &Target) {
        let is_daemon = |entity: &str| DaemonKind::ALL.iter().any(|kind| entity.starts_with(kind.as_str()));
        let are_ready = self.ceph.keys.iter().all(|(entity, key)| key.is_aes256k || !is_daemon(entity));
        if self.can_use_aes256k(image) && are_ready && !self.ceph.ciphers.service_aes256k {
            let set = json!({"prefix": "mon set", "name": "auth_service_cipher", "value": "aes256k"});
            self.command("ServiceCipherSet", "setting auth_service_cipher to aes256k".into(), set);
        }
    }

    /// A session key has the type of its daemon's key, so all peers must support that type first.
    fn can_use_aes256k(&self, image: &Target) -> bool {
        let is_upgraded =
            |daemon: &Daemon| {
                self.seen.sets.get(daemon).is_none_or(|set| {
                    set.image == image.source.reference()
                        && self.seen.pods.get(daemon).is_none_or(|pod| {
                            pod.revision == set.revision || self.has_template(*daemon, image)
                        })
                })
            };
        let is_supported = self.ceph.ciphers.service_aes256k
            || (self.all_wanted().iter().all(is_upgraded)
                && self.ceph.osd_versions.iter().all(|it| it.has_aes256k()));
        self.ceph.ciphers.allows_aes256k && image.version.has_aes256k() && is_supported
    }

    /// Returns what `start.py` needs beside the key. A change of a Secret reaches a pod without a restart.
    fn secret_files(&self, daemon: Daemon) -> Value {
        let Some((osd, claim)) = self.osd(daemon).and_then(|osd| Some((osd, osd.claim?))) else {
            return json!({});
        };
        let mkfs = match (osd.has_booted(), claim.overwrite) {
            (true, _) => "never",
            (false, true) => "overwrite",
            (false, false) => "blank",
        };
        json!({"mkfs": mkfs, "bytes": claim.requested_bytes.to_string()})
    }
}

fn caps(kind: DaemonKind) -> Caps {
    let original: &[_] = match kind {
        DaemonKind::Mgr => &[("mon", "allow profile mgr"), ("osd", "allow *"), ("mds", "allow *")],
        DaemonKind::Osd => &[("mon", "allow profile osd"), ("mgr", "allow profile osd"), ("osd", "allow *")],
        DaemonKind::Mds => &[
            ("mon", "allow profile mds"),
            ("mgr", "allow profile mds"),
            ("osd", "allow rw tag cephfs *=*"),
            ("mds", "allow"),
        ],
    };
    // `start.py` posts the daemon's crash reports.
    Caps::new(original, ("mgr", "allow profile crash"))
}
