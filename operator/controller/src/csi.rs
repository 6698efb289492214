//! The loops for ceph-csi, which all clusters share. The workers of the CephStorages report their results.

mod monitor_lists;
mod survey;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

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
