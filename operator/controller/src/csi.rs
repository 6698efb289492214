//! The loops for ceph-csi, which all clusters share. The workers of the CephStorages report their results.

mod monitor_lists;
mod survey;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use k8s_openapi::api::core::v1::Pod;
use moncluster_storage::CsiFacts;

use crate::worker::WorkerContext;

/// The last results of the loops.
#[derive(Clone, Default)]
pub(crate) struct CsiState(Arc<Mutex<Results>>);

#[derive(Default)]
pub(crate) struct Results {
    pub(crate) facts: Option<Result<CsiFacts, String>>,
    /// Why a driver's ConfigMap lacks the current monitors, by `NAMESPACE/NAME` of the MonCluster.
    pub(crate) list_errors: BTreeMap<String, String>,
}

impl CsiState {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Results> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Never returns.
pub(crate) async fn run(tools: &WorkerContext, namespaces: &[String]) {
    tokio::join!(monitor_lists::run(tools, namespaces), survey::run(tools, namespaces));
}

/// Returns the names of the ConfigMaps that a pod mounts.
fn config_maps_of(pod: &Pod) -> impl Iterator<Item = &String> {
    pod.spec
        .iter()
        .flat_map(|it| it.volumes.iter().flatten())
        .filter_map(|it| Some(&it.config_map.as_ref()?.name))
}
