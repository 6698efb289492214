//! Status of backups.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{BackupSpec, Moment};

/// Status of backups.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct BackupStatus {
    /// The `spec.backup` that this status describes.
    #[schemars(schema_with = "super::rollout::any_object")]
    pub settings: BackupSpec,
    /// Time at which `spec.backup` was first seen.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub enabled_time: Option<Moment>,
    /// Start time of the last successful backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_success_time: Option<Moment>,
    /// Reason why the last backup failed. Absent if it succeeded.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub failure: Option<String>,
    /// Time at which the next scheduled backup is due.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_time: Option<Moment>,
    /// The monitors' last checksum of file systems, ranks and OSD keys. A change moves `nextTime` forward.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub digest: Option<i64>,
    /// The backup in progress. It is recorded before its pod is created.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub running: Option<RunningBackup>,
    /// The last value of the annotation `moncluster.io/backup-request` whose backup has succeeded or failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub request: Option<String>,
    /// The PVC or S3 URL that `backups` lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 260))]
    pub location: Option<String>,
    /// The newest 32 backups that existed after the last successful one, oldest first.
    #[schemars(length(max = 32))]
    pub backups: Vec<BackupFile>,
}

/// A backup in progress.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RunningBackup {
    /// Name of the pod that takes the backup.
    #[schemars(length(max = 63))]
    pub pod_name: String,
    /// Start time of the backup.
    pub started_time: Moment,
    /// The request that the backup answers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub request: Option<String>,
    /// Reason why the pod has not started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub waiting: Option<String>,
}

/// A backup in the PVC or S3 bucket.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BackupFile {
    /// File name, for `spec.backup` of a MonRecovery.
    #[schemars(length(max = 255))]
    pub name: String,
    /// Size in bytes.
    pub bytes: u64,
}
