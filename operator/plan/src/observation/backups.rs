//! Facts about the pods that take, verify and restore backups.

use std::collections::BTreeMap;

use moncluster_api::BackupFile;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct BackupFacts {
    /// The annotation [`moncluster_api::label::BACKUP_REQUEST`].
    pub request: Option<String>,
    /// Pods by name.
    pub pods: BTreeMap<String, BackupPodFact>,
    /// The name of the last backup pod that the API server rejected, and its message.
    pub rejected: Option<(String, String)>,
    /// Whether the backups' PVC is stored in the Ceph cluster of these monitors.
    pub circular: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct BackupPodFact {
    pub uid: String,
    pub deleting: bool,
    pub state: BackupPodState,
    /// Why the pod is pending or has failed.
    pub message: String,
    /// The backups that a successful backup pod has listed, oldest first.
    pub backups: Vec<BackupFile>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupPodState {
    #[default]
    Pending,
    Running,
    Succeeded,
    Failed,
}
