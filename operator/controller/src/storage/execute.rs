//! Executes the actions of a CephStorage's planner.

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::api::{DeleteParams, Patch, PatchParams, Preconditions};
use moncluster_api::storage::CephStorage;
use moncluster_api::{MonCluster, label};
use moncluster_plan::{SupportState, Target};
use moncluster_storage::{Action, Guarded, KeyFormat, ObjectKind};
use serde_json::{Value, json};

use super::StorageWorker;
use crate::error::{Error, api_error, is_status};
use crate::execute::Object;
use crate::object_cache::ObjectCache;
use crate::write::name_of;

impl StorageWorker {
    /// Executes the actions of one task, until one fails.
    pub(super) async fn execute(&mut self, actions: &[Action]) -> Result<(), Error> {
        for action in actions {
            // An OSD's PVC has the name of its StatefulSet.
            if let Action::Delete { kind: ObjectKind::StatefulSet, name, .. } = action {
                self.objects.confirm_claim(name).await?;
            } else if let Action::Delete { kind: ObjectKind::Pod, name, .. } | Action::Evict { name, .. } =
                action
            {
                self.objects.confirm_claim(name.strip_suffix("-0").unwrap_or(name)).await?;
            }
            match action {
                Action::Apply { kind, manifest } => self.apply(*kind, manifest).await?,
                Action::ApplyKey { manifest, entity, format } => {
                    self.apply_key(manifest, entity, *format).await?
                }
                Action::Delete { kind, name, uid, resource_version } => {
                    let target = Target { uid: uid.clone(), resource_version: resource_version.clone() };
                    self.delete(*kind, name, &target).await?;
                }
                Action::Evict { name, uid } => self.evict(name, uid).await?,
                Action::ForceDelete { name, uid } => self.force_delete(name, uid).await?,
                Action::MarkClaim { name, resource_version, state } => {
                    let annotations = json!({label::OSD_STATE: state.as_str()});
                    let change = json!({"metadata": {"resourceVersion": resource_version, "annotations": annotations}});
                    self.patch_claim(name, &change).await?;
                }
                Action::PatchClaim { name, patch } => self.patch_claim(name, patch).await?,
                Action::LabelPod { name, uid, host } => {
                    let change = json!({"metadata": {"uid": uid, "labels": {label::CRUSH_HOST: host}}});
                    self.objects.context.watches.pods.record_write(self.patch::<Pod>(name, &change).await?);
                }
                Action::SetGuard { object: Guarded::Storage, is_set } => {
                    self.set_guard::<CephStorage>(&self.key.1, *is_set).await?
                }
                Action::SetGuard { object: Guarded::Cluster, is_set } => {
                    self.set_guard::<MonCluster>(self.objects.name(), *is_set).await?
                }
                Action::Command(command) => self.ceph.run(command).await?,
            }
        }
        Ok(())
    }

    async fn patch<K: Object>(&self, name: &str, change: &Value) -> Result<K, Error> {
        let patched =
            self.objects.api::<K>().patch(name, &PatchParams::default(), &Patch::Merge(change)).await;
        patched.map_err(api_error(format!("cannot change {} {name}", K::kind(&()))))
    }

    async fn patch_claim(&self, name: &str, change: &Value) -> Result<(), Error> {
        self.objects
            .context
            .watches
            .claims
            .record_write(self.patch::<PersistentVolumeClaim>(name, change).await?);
        Ok(())
    }

    async fn set_guard<K: Object>(&self, name: &str, is_set: bool) -> Result<(), Error> {
        let Some(live) = self.objects.get_live::<K>(name).await? else { return Ok(()) };
        let mut finalizers = live.meta().finalizers.clone().unwrap_or_default();
        finalizers.retain(|it| it != label::VOLUMES_FINALIZER);
        finalizers.extend(is_set.then(|| label::VOLUMES_FINALIZER.into()));
        let change =
            json!({"metadata": {"finalizers": finalizers, "resourceVersion": live.meta().resource_version}});
        self.patch::<K>(name, &change).await.map(drop)
    }

    async fn apply(&mut self, kind: ObjectKind, manifest: &Value) -> Result<(), Error> {
        let watches = self.objects.context.watches.clone();
        match kind {
            ObjectKind::StatefulSet => self.objects.apply(&watches.stateful_sets, manifest).await,
            ObjectKind::Pod => self.objects.create(&watches.pods, manifest).await,
            ObjectKind::Claim => self.objects.create(&watches.claims, manifest).await,
            ObjectKind::Secret => self.apply_secret(manifest).await,
            ObjectKind::ConfigMap => self.apply_if_different(&watches.config_maps, manifest).await,
            ObjectKind::Budget => self.apply_if_different(&watches.budgets, manifest).await,
            ObjectKind::NetworkPolicy => self.apply_if_different(&watches.policies, manifest).await,
            ObjectKind::StorageClass => self.apply_class(manifest).await,
            ObjectKind::SnapshotClass => self.apply_snapshot_class(manifest).await,
        }
    }

    async fn delete(&mut self, kind: ObjectKind, name: &str, target: &Target) -> Result<(), Error> {
        let watches = self.objects.context.watches.clone();
        match kind {
            ObjectKind::StatefulSet => {
                self.objects.delete_if_unchanged(&watches.stateful_sets, name, target).await
            }
            ObjectKind::Pod => self.objects.delete_if_unchanged(&watches.pods, name, target).await,
            ObjectKind::Claim => self.objects.delete_if_unchanged(&watches.claims, name, target).await,
            ObjectKind::ConfigMap => {
                self.objects.delete_if_unchanged(&watches.config_maps, name, target).await
            }
            ObjectKind::Budget => self.objects.delete_if_unchanged(&watches.budgets, name, target).await,
            ObjectKind::Secret => self.objects.delete_secret(name).await,
            ObjectKind::NetworkPolicy => {
                // The planner knows only their names.
                let uid = watches.policies.get(&self.key.0, name).and_then(|it| it.metadata.uid.clone());
                let target = Target { uid: uid.unwrap_or_default(), resource_version: String::new() };
                self.objects.delete_if_unchanged(&watches.policies, name, &target).await
            }
            ObjectKind::StorageClass => self.delete_class(name).await,
            ObjectKind::SnapshotClass => self.delete_snapshot_class(name).await,
        }
    }

    async fn apply_if_different<K: Object>(
        &mut self,
        cache: &ObjectCache<K>,
        manifest: &Value,
    ) -> Result<(), Error> {
        let present = cache.get(&self.key.0, name_of(manifest));
        if self.objects.compare_with_desired(manifest, present.as_deref()) == SupportState::Current {
            return Ok(());
        }
        self.objects.apply(cache, manifest).await
    }

    async fn apply_key(&mut self, manifest: &Value, entity: &str, format: KeyFormat) -> Result<(), Error> {
        let key = self.ceph.key(entity).ok_or_else(|| Error::Unknown(format!("the key of {entity}")))?;
        let mut secret = manifest.clone();
        let mut files = secret.as_object_mut().and_then(|it| it.remove("stringData")).unwrap_or_default();
        match format {
            KeyFormat::Keyring => files["keyring"] = format!("[{entity}]\n\tkey = {key}\n").into(),
            KeyFormat::Csi => (files["userKey"], files["adminKey"]) = (key.into(), key.into()),
        }
        // The API server returns only `data`, so that is what can be compared.
        for (name, text) in files.as_object().into_iter().flatten() {
            secret["data"][name] = json!(ByteString(text.as_str().unwrap_or_default().into()));
        }
        self.apply_secret(&secret).await
    }

    async fn apply_secret(&mut self, secret: &Value) -> Result<(), Error> {
        let cached = self.objects.secret(name_of(secret)).await?;
        if self.objects.compare_with_desired(secret, cached.as_ref()) == SupportState::Current {
            return Ok(());
        }
        let live = self.objects.live_secret(name_of(secret)).await?;
        self.objects.put_secret(secret, live).await
    }

    /// Fails unless the eviction has used the budget, on which the task's further deletions rely. Kubernetes evicts
    /// a pod that is not ready without it.
    async fn evict(&self, name: &str, uid: &str) -> Result<(), Error> {
        let live = self.objects.get_live::<Pod>(name).await?.as_ref().map(crate::observe::pod_fact);
        let pod = live.filter(|pod| pod.uid == uid && pod.ready && !pod.deleting);
        let pod = pod.ok_or_else(|| Error::Stale(format!("Pod {name}")))?;
        self.objects.evict_pod(name, &Target { uid: pod.uid, resource_version: pod.resource_version }).await
    }

    async fn force_delete(&self, name: &str, uid: &str) -> Result<(), Error> {
        let preconditions = Preconditions { uid: Some(uid.into()), resource_version: None };
        let params = DeleteParams::default().grace_period(0).preconditions(preconditions);
        match self.objects.api::<Pod>().delete(name, &params).await {
            Err(error) if !is_status(&error, 404) => {
                Err(api_error(format!("cannot delete pod {name}"))(error))
            }
            Ok(_) | Err(_) => {
                self.objects.context.watches.pods.record_deletion(uid);
                Ok(())
            }
        }
    }
}
