//! Finds the storage classes and volumes that this Ceph cluster itself provides.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::PersistentVolume;
use kube::ResourceExt;
use moncluster_api::{MemberName, MonClusterStatus, ValidatedCluster, label};
use moncluster_plan::{ClaimFact, ClassState};

use super::free_volumes::is_free;
use super::node::CLUSTER_ID;
use crate::error::Error;
use crate::worker::Worker;

impl Worker {
    /// Returns the state of each class that a new member might get.
    pub(super) async fn class_states(
        &mut self,
        cluster: &ValidatedCluster,
        status: &MonClusterStatus,
        claims: &BTreeMap<MemberName, ClaimFact>,
    ) -> Result<BTreeMap<String, ClassState>, Error> {
        let specs = [cluster].into_iter().chain(cluster.alternative());
        let mut names: Vec<_> = specs
            .filter_map(|it| it.spec().storage.volume_claim_template.storage_class_name.as_ref())
            .collect();
        names.extend(claims.values().map(|it| &it.class).chain(&status.storage_class_name));
        let mut states = BTreeMap::new();
        for name in names {
            states.insert(name.clone(), self.class_state(name, status).await?);
        }
        Ok(states)
    }

    /// Returns the state of a class. The empty name stands for the volumes without a class.
    pub(crate) async fn class_state(
        &mut self,
        name: &str,
        status: &MonClusterStatus,
    ) -> Result<ClassState, Error> {
        let class = if name.is_empty() { None } else { self.storage_class(name).await? };
        let Some(class) = class else {
            let free = self.context.watches.volumes.filter(|volume| is_free(volume, name, 0));
            return Ok(if free.is_empty() { ClassState::Missing } else { ClassState::Usable });
        };
        let id = class.parameters.as_ref().and_then(|all| all.get(CLUSTER_ID));
        // A class that an earlier cluster of this name has left gets the new fsid later.
        let owner = [label::NAMESPACE, label::CLUSTER].map(|key| class.labels().get(key));
        let is_own =
            (id.is_some() && id == status.fsid.as_ref()) || owner == [Some(&self.key.0), Some(&self.key.1)];
        Ok(if is_own { ClassState::Circular } else { ClassState::Usable })
    }

    /// Returns whether a PVC with this class and volume is, or would be, stored in this Ceph cluster.
    pub(crate) async fn is_circular(
        &mut self,
        class: &str,
        volume: Option<&PersistentVolume>,
        status: &MonClusterStatus,
    ) -> Result<bool, Error> {
        match volume
            .and_then(|it| it.spec.as_ref()?.csi.as_ref()?.volume_attributes.as_ref()?.get(CLUSTER_ID))
        {
            Some(id) => Ok(Some(id) == status.fsid.as_ref()),
            None => Ok(self.class_state(class, status).await? == ClassState::Circular),
        }
    }

    /// The backups' PVC has no label of the operator and is not cached, so it is found through its volume.
    pub(super) async fn are_backups_circular(
        &mut self,
        cluster: &ValidatedCluster,
        status: &MonClusterStatus,
    ) -> Result<bool, Error> {
        let Some(claim) = cluster.spec().backup.as_ref().and_then(|it| it.persistent_volume_claim.as_ref())
        else {
            return Ok(false);
        };
        let volumes = self.context.watches.volumes.filter(|volume| {
            let user = volume.spec.as_ref().and_then(|spec| spec.claim_ref.as_ref());
            user.is_some_and(|it| {
                it.namespace.as_ref() == Some(&self.key.0) && it.name.as_ref() == Some(&claim.claim_name)
            }) && volume.status.as_ref().is_some_and(|it| it.phase.as_deref() == Some("Bound"))
        });
        let Some(volume) = volumes.first() else { return Ok(false) };
        let class = volume.spec.as_ref().and_then(|spec| spec.storage_class_name.as_deref());
        self.is_circular(class.unwrap_or_default(), Some(volume), status).await
    }
}
