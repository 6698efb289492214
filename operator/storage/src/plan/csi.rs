//! Provides a key, a Secret and a StorageClass for each pool and for the file system.

use serde_json::json;

use super::Planner;
use super::keys::Caps;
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
        let mut classes = Vec::new();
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
            if self.spec.csi.storage_classes {
                let manifest =
                    self.manifests.storage_class(volumes, &name, &self.ceph.fsid, self.seen.cluster.msgr1);
                self.out.act(Action::Apply { kind: ObjectKind::StorageClass, manifest });
                classes.push(self.manifests.names.storage_class(&name));
            }
        }
        for name in &self.seen.storage_classes {
            if !classes.contains(name) {
                let delete = Action::delete(ObjectKind::StorageClass, name.clone(), "");
                self.out.change("StorageClassDeleted", format!("deleting StorageClass {name}"), vec![delete]);
                classes.push(name.clone());
            }
        }
        self.out.status.storage_classes = classes;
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
