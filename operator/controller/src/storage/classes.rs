//! Reads and writes StorageClasses. They have no namespace, so labels name their CephStorage.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::storage::v1::StorageClass;
use kube::ResourceExt;
use kube::api::{Api, DeleteParams, PostParams, Preconditions};
use moncluster_api::label;
use moncluster_api::storage::{CephStorage, StorageNames};
use serde_json::{Value, json};
use tokio::time::{Duration, Instant};

use super::StorageWorker;
use crate::error::{Error, api_error};
use crate::write::name_of;

/// Cache lifetime of a class.
pub(super) const CACHE_TTL: Duration = Duration::from_secs(30);

impl StorageWorker {
    /// Returns the StorageClasses and VolumeSnapshotClasses that the status lists or the spec asks for. The latter may
    /// be left from an earlier CephStorage of this name.
    pub(super) async fn own_classes(
        &mut self,
        storage: &CephStorage,
        names: StorageNames<'_>,
    ) -> Result<[BTreeMap<String, Value>; 2], Error> {
        let (spec, status) = (&storage.spec, storage.status.clone().unwrap_or_default());
        let candidates = |mut listed: Vec<String>, is_wanted: bool| {
            let pools = spec.pools.iter().chain(&spec.filesystem).filter(|_| is_wanted);
            listed.extend(pools.map(|it| names.storage_class(&it.name)));
            BTreeSet::from_iter(listed)
        };
        let (mut classes, mut snapshot_classes) = (BTreeMap::new(), BTreeMap::new());
        for name in candidates(status.storage_classes, spec.csi.storage_classes) {
            classes.extend(self.own_class(&name).await?.map(|class| (name, json!(class))));
        }
        for name in candidates(status.snapshot_classes, spec.csi.snapshot_classes) {
            if self.has_snapshot_class(&name).await? {
                snapshot_classes.insert(name.clone(), self.snapshot_class(&name).await?);
            }
        }
        Ok([classes, snapshot_classes])
    }

    /// Returns a StorageClass of this CephStorage. A foreign one counts as missing.
    pub(super) async fn own_class(&mut self, name: &str) -> Result<Option<StorageClass>, Error> {
        Ok(self.class(name).await?.filter(|class| self.owns_class(class)))
    }

    /// Creates a StorageClass. One that differs is replaced, because its parameters are immutable; existing volumes
    /// are not affected.
    pub(super) async fn apply_class(&mut self, manifest: &Value) -> Result<(), Error> {
        let name = name_of(manifest);
        let what = format!("cannot create StorageClass {name}");
        let mut wanted: StorageClass =
            serde_json::from_value(manifest.clone()).map_err(|_| Error::Unknown(what.clone()))?;
        if let Some(present) = self.class(name).await? {
            if !self.owns_class(&present) {
                return Err(Error::NameTaken(format!("StorageClass {name}")));
            }
            if (&present.provisioner, &present.parameters, &present.reclaim_policy)
                == (&wanted.provisioner, &wanted.parameters, &wanted.reclaim_policy)
            {
                return Ok(());
            }
            // An annotation makes a class the default.
            wanted.metadata.annotations = present.metadata.annotations;
            self.delete_class(name).await?;
        }
        self.objects.state.classes.remove(name);
        self.classes().create(&PostParams::default(), &wanted).await.map(drop).map_err(api_error(what))
    }

    pub(super) async fn delete_class(&mut self, name: &str) -> Result<(), Error> {
        let Some(class) = self.own_class(name).await? else { return Ok(()) };
        self.objects.state.classes.remove(name);
        let preconditions = Preconditions { uid: class.uid(), resource_version: class.resource_version() };
        let deleted =
            self.classes().delete(name, &DeleteParams::default().preconditions(preconditions)).await;
        deleted.map(drop).map_err(api_error(format!("cannot delete StorageClass {name}")))
    }

    pub(super) async fn class(&mut self, name: &str) -> Result<Option<StorageClass>, Error> {
        if let Some((_, class)) =
            self.objects.state.classes.get(name).filter(|(at, _)| at.elapsed() < CACHE_TTL)
        {
            return Ok(class.clone());
        }
        let class = self
            .classes()
            .get_opt(name)
            .await
            .map_err(api_error(format!("cannot read StorageClass {name}")))?;
        self.objects.state.classes.insert(name.to_owned(), (Instant::now(), class.clone()));
        Ok(class)
    }

    fn owns_class(&self, class: &StorageClass) -> bool {
        let labels = class.labels();
        (labels.get(label::NAMESPACE), labels.get(label::STORAGE)) == (Some(&self.key.0), Some(&self.key.1))
    }

    fn classes(&self) -> Api<StorageClass> {
        Api::all(self.objects.context.client.clone())
    }
}
