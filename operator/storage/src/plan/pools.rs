//! Creates and updates the pools and the file system. Nothing here deletes one.

use moncluster_api::storage::{FilesystemStatus, PoolSpec};
use serde_json::json;

use super::Planner;
use super::crush::ROOT;
use crate::{DaemonKind, Pool};

/// Prefix of the operator's CRUSH rules.
const RULE_PREFIX: &str = "moncluster-";
/// The pool that the manager creates for itself, and its name in Ceph 16.
const MANAGER_POOLS: [&str; 2] = [".mgr", "device_health_metrics"];
/// Initial numbers of PGs: the autoscaler's minimums, so that it need not split new pools.
const DATA_PGS: u32 = 32;
const METADATA_PGS: u32 = 16;

impl Planner<'_> {
    /// Records the pools and the file system that exist. They stay in the status when they leave the spec, because
    /// clients still need their keys and MDS daemons.
    pub(super) fn find_pools(&mut self) {
        let (ceph, status) = (self.ceph, &mut self.out.status);
        status.pools.extend(self.spec.pools.iter().map(|pool| pool.name.clone()));
        // The keys remember what an earlier CephStorage had in its status.
        let with_key = |prefix: &'static str| ceph.keys.keys().filter_map(move |it| it.strip_prefix(prefix));
        status.pools.extend(with_key("client.csi-rbd-").map(String::from));
        status.pools.retain(|name| {
            ceph.pools.get(name).is_some_and(|it| it.is_replicated && it.applications.contains("rbd"))
        });
        status.pools.sort();
        status.pools.dedup();
        status
            .filesystem
            .take_if(|known| ceph.filesystems.get(&known.name).is_none_or(|it| it.id != known.id));
        let earlier = || with_key("client.csi-cephfs-").find(|name| ceph.filesystems.contains_key(*name));
        let name = self.spec.filesystem.as_ref().map(|it| it.name.as_str()).or_else(earlier);
        if let (None, Some(name)) = (&status.filesystem, name) {
            let found = ceph.filesystems.get(name);
            status.filesystem =
                found.map(|it| FilesystemStatus { name: name.into(), id: it.id, subvolume_group: false });
        }
    }

    pub(super) fn plan_pools(&mut self) {
        let (spec, rule) = (self.spec, self.rule());
        if !self.ceph.rules.contains(&rule) {
            let kind = self.failure_domain().as_str();
            let create = json!({"prefix": "osd crush rule create-replicated", "name": rule, "root": ROOT, "type": kind});
            return self.command("RuleCreated", format!("creating the CRUSH rule {rule}"), create);
        }
        for PoolSpec { name, replicas } in &spec.pools {
            if self.out.status.filesystem.as_ref().is_some_and(|it| it.name == *name) {
                self.out.block("NameTaken", format!("the file system is named {name}: rename the pool"));
            } else if self.ensure_pool(name, *replicas, DATA_PGS, "rbd")
                && !self.out.status.pools.contains(name)
            {
                let enable = json!({"prefix": "osd pool application enable", "pool": name, "app": "rbd"});
                self.command("PoolUpdated", format!("enabling pool {name} for RBD"), enable);
            }
        }
        if let Some(filesystem) = &spec.filesystem {
            self.ensure_filesystem(filesystem);
        }
        // With Ceph's default rule and size, its PG might never become clean.
        let replicas = spec.pools.iter().chain(&spec.filesystem).map(|pool| pool.replicas).max().unwrap_or(3);
        for (name, pool) in self.ceph.pools.iter().filter(|(name, _)| MANAGER_POOLS.contains(&name.as_str()))
        {
            self.update_pool(name, pool, replicas);
        }
    }

    fn ensure_filesystem(&mut self, wanted: &PoolSpec) {
        let name = &wanted.name;
        let exists = self.out.status.filesystem.is_some();
        if let Some(known) = self.out.status.filesystem.as_ref().filter(|known| known.name != *name) {
            let message =
                format!("the file system {} exists: restore its name in the spec, or remove it", known.name);
            return self.out.block("FilesystemExists", message);
        }
        if self.out.status.pools.contains(name) {
            return self.out.block("NameTaken", format!("a pool is named {name}: rename the file system"));
        }
        let (metadata, data) = (wanted.metadata_pool(), wanted.data_pool());
        let has_metadata = self.ensure_pool(&metadata, wanted.replicas, METADATA_PGS, "cephfs");
        let has_data = self.ensure_pool(&data, wanted.replicas, DATA_PGS, "cephfs");
        // A file system without an MDS is HEALTH_ERR.
        let has_mds = self.wanted(DaemonKind::Mds).into_iter().any(|daemon| self.is_up(daemon));
        let is_tagged = |pool: &String| self.ceph.pools.get(pool).is_some_and(|it| it.has_filesystem);
        if !exists && (is_tagged(&metadata) || is_tagged(&data)) {
            // After a restore, the FSMap may be older than the pools. A new file system would overwrite the root.
            let message = format!(
                "the pools of {name} hold a file system that is not in the FSMap: recover it with ceph fs new {name} {metadata} {data} \
                 --force --recover and then as ceph health detail says, or with ceph fs set {name} joinable true; or choose another name"
            );
            self.out.block("FilesystemMissing", message);
        } else if has_metadata && has_data && has_mds && !exists {
            let new = json!({"prefix": "fs new", "fs_name": name, "metadata": metadata, "data": data});
            self.command("FilesystemCreated", format!("creating the file system {name}"), new);
        }
    }

    /// Returns whether the pool exists and can be used for the application.
    fn ensure_pool(&mut self, name: &str, replicas: u32, pgs: u32, application: &str) -> bool {
        match self.ceph.pools.get(name) {
            Some(pool) if pool.is_replicated && pool.applications.iter().all(|it| it == application) => {
                self.update_pool(name, pool, replicas);
                return true;
            }
            Some(_) => {
                let message = format!(
                    "pool {name} exists and is not a replicated {application} pool: choose another name"
                );
                self.out.block("NameTaken", message);
            }
            None if self.has_domains_for(name, replicas) => {
                let create = json!({
                    "prefix": "osd pool create", "pool": name, "pool_type": "replicated",
                    "pg_num": pgs, "pgp_num": pgs, "rule": self.rule(), "size": replicas,
                });
                self.command("PoolCreated", format!("creating pool {name}"), create);
            }
            None => {}
        }
        false
    }

    fn update_pool(&mut self, name: &str, pool: &Pool, replicas: u32) {
        // An administrator's own rule is kept.
        let has_own_rule = pool.rule.starts_with(RULE_PREFIX) || pool.rule == "replicated_rule";
        let (var, value) = if has_own_rule && pool.rule != self.rule() && pool.size <= replicas {
            if !self.has_domains_for(name, pool.size) {
                return;
            }
            ("crush_rule", self.rule())
        } else if pool.size != replicas && self.has_domains_for(name, replicas) {
            ("size", replicas.to_string())
        } else {
            return;
        };
        let set = json!({"prefix": "osd pool set", "pool": name, "var": var, "val": value});
        self.command("PoolUpdated", format!("setting {var} of pool {name} to {value}"), set);
    }

    /// PGs that cannot become clean would block all drains and restarts.
    fn has_domains_for(&mut self, pool: &str, replicas: u32) -> bool {
        let (kind, count) = (self.failure_domain().as_str(), self.count_domains(self.failure_domain()));
        let is_growing = self.osds.is_empty()
            || self
                .osds
                .values()
                .any(|osd| osd.should_run() && osd.map.is_none_or(|it| it.location.is_empty()));
        if count < replicas && !is_growing {
            let message = format!(
                "pool {pool} needs OSDs in {replicas} failure domains of type {kind}, and there are {count}: \
                 add OSDs, or change replicas or failureDomain"
            );
            self.out.block("TooFewFailureDomains", message);
        }
        count >= replicas
    }

    pub(super) fn rule(&self) -> String {
        format!("{RULE_PREFIX}{}", self.failure_domain().as_str())
    }
}
