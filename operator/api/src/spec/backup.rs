//! Backups of the monitor store.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{SecretRef, Span};

/// Backups of the monitor store. Separate pods take them, so a change of these settings restarts no monitor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct BackupSpec {
    /// Time between scheduled backups. 0s: only on request.
    pub interval: Span,
    /// Which backups are kept. A backup is kept if any of the rules keeps it.
    pub retention: BackupRetention,
    /// Store backups on an existing PVC. The operator never deletes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub persistent_volume_claim: Option<BackupClaim>,
    /// Store backups in an existing S3 bucket.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub s3: Option<BackupS3>,
    /// Secret whose `key` entry encrypts the backups: at least 32 characters. If unset, they are not encrypted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub encryption_key_secret_ref: Option<SecretRef>,
    /// File name of a backup from which a new MonCluster is restored, instead of starting empty. It has no effect
    /// once the MonCluster has monitors or their PVCs. The monitors that took the backup must never run again.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 255))]
    pub restore_from: Option<String>,
}

/// Which backups are kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct BackupRetention {
    /// Number of newest backups to keep.
    #[schemars(range(min = 1, max = 1000))]
    pub keep_last: u32,
    /// Number of hours whose newest backup is kept.
    #[schemars(range(max = 1000))]
    pub keep_hourly: u32,
    /// Number of days (UTC) whose newest backup is kept.
    #[schemars(range(max = 1000))]
    pub keep_daily: u32,
}

/// A PVC for backups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BackupClaim {
    /// Name of the PVC, in the same namespace. ReadWriteOnce is enough.
    #[schemars(length(min = 1, max = 253))]
    pub claim_name: String,
}

/// An S3 location for backups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BackupS3 {
    /// `s3://BUCKET/PREFIX`.
    #[schemars(length(min = 6, max = 256))]
    pub url: String,
    /// Secret whose `config` entry holds the endpoint and the credentials: see docs/guides/backup.md.
    pub config_secret_ref: SecretRef,
    /// Audience of a token of the pods' service account, such as `sts.amazonaws.com`. The token is mounted at
    /// `/secrets/web-identity/token`, for `web_identity_token_file`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub web_identity_audience: Option<String>,
}

impl BackupSpec {
    /// Describes where backups are stored, or returns `None` unless there is exactly one valid target. The schema
    /// has the same rule. It is not part of [`crate::ValidatedCluster`], because an invalid spec stops healing.
    pub fn location(&self) -> Option<String> {
        match (&self.persistent_volume_claim, &self.s3) {
            (Some(claim), None) => Some(format!("PVC {}", claim.claim_name)),
            (None, Some(s3)) if s3.url.starts_with("s3://") => Some(s3.url.clone()),
            _ => None,
        }
    }
}

impl Default for BackupSpec {
    fn default() -> Self {
        Self {
            interval: Span::minutes(60),
            retention: BackupRetention::default(),
            persistent_volume_claim: None,
            s3: None,
            encryption_key_secret_ref: None,
            restore_from: None,
        }
    }
}

impl Default for BackupRetention {
    fn default() -> Self {
        Self { keep_last: 6, keep_hourly: 5, keep_daily: 7 }
    }
}
