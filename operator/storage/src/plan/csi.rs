//! Provides a key, a Secret and the classes for each pool and for the file system.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::Planner;
use super::keys::Caps;
use crate::class_policy::has_same_settings;
use crate::manifest::Volumes;
use crate::{Action, KeyFormat, ObjectKind, Query};

impl Planner<'_> {
    pub(super) fn plan_csi(&mut self) {
        self.ensure_subvolume_group();
        let status = &self.out.status;
        let filesystem = status
            .filesystem
            .iter()
            .filter(|it| it.subvolume_group)
            .map(|it| (Volumes::CephFs, it.name.clone()));
        let all: Vec<_> =
            status.pools.iter().map(|name| (Volumes::Rbd, name.clone())).chain(filesystem).collect();
        let (mut classes, mut snapshot_classes) = (Vec::new(), Vec::new());
        for (volumes, name) in all {
            let (user, caps) = user(volumes, &name);
            let entity = format!("client.{user}");
            if self.ceph.keys.contains_key(&entity) {
                self.extend_caps(&entity, &caps);
                let manifest = self.manifests.csi_secret(&name, &user);
                self.out.act(Action::ApplyKey { manifest, entity, format: KeyFormat::Csi });
            } else {
                // Linux before 7.0 supports only aes.
                self.create_key(&entity, &caps, self.ceph.ciphers.forbids_aes);
            }
            let (csi, fsid) = (&self.spec.csi, &self.ceph.fsid);
            let class = || self.manifests.storage_class(volumes, &name, fsid, self.seen.cluster.msgr1);
            classes.extend(csi.storage_classes.then(class));
            snapshot_classes
                .extend(csi.snapshot_classes.then(|| self.manifests.snapshot_class(volumes, &name, fsid)));
        }
        let (seen, before) = (self.seen, self.out.status.clone());
        self.out.status.storage_classes = self.keep_classes(
            ObjectKind::StorageClass,
            classes,
            &seen.storage_classes,
            &before.storage_classes,
        );
        self.out.status.snapshot_classes = self.keep_classes(
            ObjectKind::SnapshotClass,
            snapshot_classes,
            &seen.snapshot_classes,
            &before.snapshot_classes,
        );
        self.remove_keys_of_deleted_pools();
    }

    /// A class that the policy forbids is not written. One that already exists under its name is kept as it is.
    fn keep_classes(
        &mut self,
        kind: ObjectKind,
        mut wanted: Vec<Value>,
        existing: &BTreeMap<String, Value>,
        listed: &[String],
    ) -> Vec<String> {
        let mut kept = Vec::new();
        wanted.retain(|class| {
            let Some((what, value)) = self.seen.class_policy.violation(class, self.manifests.names.namespace)
            else {
                return true;
            };
            let name = class["metadata"]["name"].as_str().unwrap_or_default();
            let present = existing.get(name);
            if !present.is_some_and(|it| has_same_settings(it, class)) {
                let advice = format!("change spec.csi, or add it to the chart value {value}");
                self.out.block("ClassForbidden", format!("{kind:?} {name} must not name {what}: {advice}"));
            }
            kept.extend(present.map(|_| name.to_owned()));
            false
        });
        // A class that the status does not list is left from an earlier CephStorage, and its pool may be found later.
        let others: Vec<_> =
            existing.keys().filter(|name| listed.contains(name) && !kept.contains(name)).cloned().collect();
        [self.out.keep_exactly(kind, wanted, &others), kept].concat()
    }

    /// The key of a file system stays, because its recovery removes it from the FSMap for a while.
    fn remove_keys_of_deleted_pools(&mut self) {
        // After a restore, the OSD map may lack newer pools.
        for entity in self.ceph.keys.keys().filter(|_| !self.is_osd_map_paused()).collect::<Vec<_>>() {
            let Some(pool) = entity.strip_prefix("client.csi-rbd-") else { continue };
            let is_own = self.ceph.keys[entity].caps.get("osd") == Some(&format!("profile rbd pool={pool}"));
            if is_own
                && !self.ceph.pools.contains_key(pool)
                && self.spec.pools.iter().all(|it| it.name != pool)
            {
                let actions = vec![
                    Action::delete(ObjectKind::Secret, self.manifests.names.csi_secret(pool), ""),
                    Action::Command(json!({"prefix": "auth rm", "entity": entity})),
                ];
                self.out.change("KeyRemoved", format!("removing {entity}, whose pool is deleted"), actions);
            }
        }
    }

    /// ceph-csi creates its volumes in this group, and does not create the group.
    fn ensure_subvolume_group(&mut self) {
        let Some(mut known) = self.out.status.filesystem.clone().filter(|it| !it.subvolume_group) else {
            return;
        };
        let name = known.name.clone();
        self.out.wait("Creating", format!("creating the subvolume group csi in the file system {name}"));
        // Without an active MDS the command would block the manager's module.
        if !self.ceph.mgr_available || !self.ceph.filesystems.get(&name).is_some_and(|it| it.active) {
            return;
        }
        known.subvolume_group = self.ask(Query::HasSubvolumeGroup(name.clone())).is_ok();
        if !known.subvolume_group {
            let create = json!({"prefix": "fs subvolumegroup create", "vol_name": name, "group_name": "csi"});
            self.out.act(Action::Command(create));
        }
        self.out.status.filesystem = Some(known);
    }
}

/// Returns the name and the caps of ceph-csi's user, after its docs/capabilities.md.
fn user(volumes: Volumes, name: &str) -> (String, Caps) {
    // ceph-csi fences a node that is out of service, and unfences it when it returns.
    let fencing = ("mon", r#"allow command "osd blocklist""#);
    match volumes {
        Volumes::Rbd => {
            let pool = format!("profile rbd pool={name}");
            (
                format!("csi-rbd-{name}"),
                Caps::new(&[("mon", "profile rbd"), ("osd", &pool), ("mgr", &pool)], fencing),
            )
        }
        Volumes::CephFs => {
            let osd = format!("allow rwx tag cephfs metadata={name}, allow rw tag cephfs data={name}");
            let mds =
                format!("allow r fsname={name} path=/volumes, allow rws fsname={name} path=/volumes/csi");
            // `allow rw` would include `osd purge`.
            let mgr = "allow r, allow module volumes rw";
            let mon = format!("allow r fsname={name}");
            let caps = Caps::new(&[("mon", &mon), ("osd", &osd), ("mds", &mds), ("mgr", mgr)], fencing);
            (format!("csi-cephfs-{name}"), caps)
        }
    }
}
