//! Reads and writes VolumeSnapshotClasses. They are not watched, because their CRD may be missing.

use kube::api::{Api, ApiResource, DeleteParams, DynamicObject, GroupVersionKind, Patch, PatchParams};
use moncluster_api::label;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::StorageWorker;
use super::classes::CACHE_TTL;
use crate::error::{Error, api_error, is_status};
use crate::write::name_of;

impl StorageWorker {
    /// Returns whether a class exists and belongs to this CephStorage.
    pub(super) async fn has_snapshot_class(&mut self, name: &str) -> Result<bool, Error> {
        let class = self.snapshot_class(name).await?;
        let labels = &class["metadata"]["labels"];
        Ok(labels[label::NAMESPACE] == *self.key.0 && labels[label::STORAGE] == *self.key.1)
    }

    pub(super) async fn apply_snapshot_class(&mut self, manifest: &Value) -> Result<(), Error> {
        let name = name_of(manifest);
        let present = self.snapshot_class(name).await?;
        if !present.is_null() && !self.has_snapshot_class(name).await? {
            return Err(Error::NameTaken(format!("VolumeSnapshotClass {name}")));
        }
        if ["driver", "parameters", "deletionPolicy"].iter().all(|field| present[field] == manifest[field]) {
            return Ok(());
        }
        self.snapshot_classes.remove(name);
        let params = PatchParams::apply(label::FIELD_OWNER).force();
        let applied = self.snapshot_api().patch(name, &params, &Patch::Apply(manifest)).await;
        let what = format!("cannot create VolumeSnapshotClass {name}, which needs the snapshot CRDs");
        applied.map(drop).map_err(api_error(what))
    }

    pub(super) async fn delete_snapshot_class(&mut self, name: &str) -> Result<(), Error> {
        self.snapshot_classes.remove(name);
        let deleted = self.snapshot_api().delete(name, &DeleteParams::default()).await;
        deleted.map(drop).map_err(api_error(format!("cannot delete VolumeSnapshotClass {name}")))
    }

    /// A class that the operator may not read counts as missing, so that only its creation fails.
    pub(super) async fn snapshot_class(&mut self, name: &str) -> Result<Value, Error> {
        if let Some((_, class)) = self.snapshot_classes.get(name).filter(|(at, _)| at.elapsed() < CACHE_TTL) {
            return Ok(class.clone());
        }
        let class = match self.snapshot_api().get(name).await {
            Err(error) if is_status(&error, 403) || is_status(&error, 404) => Value::Null,
            read => json!(read.map_err(api_error(format!("cannot read VolumeSnapshotClass {name}")))?),
        };
        self.snapshot_classes.insert(name.to_owned(), (Instant::now(), class.clone()));
        Ok(class)
    }

    fn snapshot_api(&self) -> Api<DynamicObject> {
        let kind = GroupVersionKind::gvk("snapshot.storage.k8s.io", "v1", "VolumeSnapshotClass");
        Api::all_with(self.objects.context.client.clone(), &ApiResource::from_gvk(&kind))
    }
}
