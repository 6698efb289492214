//! The CephStorage status.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{PodSecurityContext, ResourceRequirements};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use super::{CephStorageSpec, DaemonPlacement, DaemonPod, FailureDomain};
use crate::{Condition, ImageSpec, Moment};

/// Observed state of a CephStorage. While `Available` is Unknown, the values from Ceph are the last known ones.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct CephStorageStatus {
    /// Generation of the spec that this status describes.
    pub observed_generation: i64,
    /// HEALTH_OK, HEALTH_WARN or HEALTH_ERR; absent while the monitors do not respond.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub health: Option<String>,
    /// Codes of Ceph's health checks that are raised and not muted.
    pub health_checks: Vec<String>,
    /// Health checks that the operator has muted.
    pub muted_health_checks: Vec<String>,
    /// The image that passed the version check, and that the daemons run or are updated to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<ImageStatus>,
    /// OSDs that are up, and `spec.osds.count`, such as 2/3.
    pub osd_summary: String,
    /// The OSDs, by ID.
    pub osds: Vec<OsdStatus>,
    /// The managers and MDS daemons.
    pub daemons: Vec<DaemonStatus>,
    /// Numbers of PGs.
    pub pgs: PgStatus,
    /// Start of the period in which all PGs were clean and no OSD started or stopped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clean_since: Option<CleanSince>,
    /// Raw capacity of all OSDs in bytes.
    pub capacity_bytes: u64,
    /// Used raw capacity in percent.
    pub used_percent: u32,
    /// The failure domain in effect. It follows the spec once there are enough domains of that type.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure_domain: Option<FailureDomain>,
    /// RBD pools that exist, including those that were removed from the spec.
    pub pools: Vec<String>,
    /// The file system, once it exists.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub filesystem: Option<FilesystemStatus>,
    /// Names of the StorageClasses for ceph-csi.
    pub storage_classes: Vec<String>,
    /// Names of the VolumeSnapshotClasses for ceph-csi.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub snapshot_classes: Vec<String>,
    /// The pod settings with which all daemons last ran.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "any_object")]
    pub last_good: Option<PodSettings>,
    /// Start of the period in which a daemon has been failing with settings other than `lastGood`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failing_since: Option<Moment>,
    /// Set while `lastGood` is in effect, because a daemon did not start with the spec's settings.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rolled_back: Option<RolledBack>,
    /// While the OSD map is paused after a restore: IDs of the OSDs whose maps the operator has imported, or tried to.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub imported_osds: Vec<u32>,
    /// Ready, Available, Degraded and UpToDate; CsiReady while there are StorageClasses; Deletable while a deletion waits; and Stalled while the spec cannot be applied.
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
}

impl CephStorageStatus {
    /// Returns the condition of this type.
    pub fn condition(&self, kind: &str) -> Option<&Condition> {
        self.conditions.iter().find(|condition| condition.kind == kind)
    }

    /// Returns the OSD with this ID.
    pub fn osd(&self, id: u32) -> Option<&OsdStatus> {
        self.osds.iter().find(|osd| osd.id == id)
    }
}

/// A checked Ceph image.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ImageStatus {
    /// The image, as in the spec.
    pub source: ImageSpec,
    /// Its Ceph version, such as 20.2.4.
    pub version: String,
}

/// One OSD.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct OsdStatus {
    /// The OSD's ID.
    pub id: u32,
    /// The OSD's UUID, which a removal request must name.
    pub uuid: String,
    /// The OSD's state.
    pub state: OsdState,
    /// The node on which the OSD runs, or last ran.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// When the operator set `noout` for the OSD, because its node was drained.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub noout_since: Option<Moment>,
    /// While its CRUSH host runs on several nodes: the pod that the operator may evict to rejoin them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejoin_pod_uid: Option<String>,
    /// What the OSD waits for, or why it does not run.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// What an administrator can do about the OSD's disk.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remedies: Vec<Remedy>,
}

/// Commands for an administrator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Remedy {
    /// The case in which the commands help.
    pub when: String,
    /// The commands, in order.
    pub commands: Vec<String>,
}

/// State of an OSD.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum OsdState {
    /// The OSD has never been up.
    Creating,
    /// The OSD is up.
    Up,
    /// The OSD is down.
    Down,
    /// The volume holds other data, or has lost the OSD's data. It is left unchanged.
    Refused,
    /// The PVC is gone, or the OSD is no longer in the OSD map.
    Lost,
    /// Removal was requested, and the OSD's PGs move to other OSDs.
    Draining,
    /// The OSD is safe to destroy, and is being stopped and purged.
    Purging,
    /// The OSD is purged. Its PVC stays until an administrator deletes it.
    Removed,
}

/// A manager or MDS.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DaemonStatus {
    /// The name in Ceph, such as mgr.ceph-a.
    pub name: String,
    /// The daemon's state.
    pub state: DaemonState,
    /// The node of its pod.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Why the daemon does not run.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
}

/// State of a manager or MDS.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum DaemonState {
    /// The daemon is active, or is taking over.
    Active,
    /// The daemon is a standby.
    Standby,
    /// The daemon is not in Ceph's map.
    Down,
}

/// Numbers of PGs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct PgStatus {
    /// All PGs.
    pub total: u32,
    /// PGs that serve I/O.
    pub active: u32,
    /// PGs that are active and have all their replicas in place.
    pub clean: u32,
}

/// Start of a period with clean PGs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CleanSince {
    /// When the operator first saw the PGs clean.
    pub time: Moment,
    /// The last OSD map epoch in which an OSD started or stopped.
    pub epoch: u32,
}

/// The file system.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FilesystemStatus {
    /// Name in Ceph.
    pub name: String,
    /// ID in the FSMap.
    pub id: i64,
    /// Whether the subvolume group `csi` was created.
    pub subvolume_group: bool,
}

/// The fields of the spec that restart daemons and are rolled back together.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PodSettings {
    pub placement: DaemonPlacement,
    pub security_context: Option<PodSecurityContext>,
    pub config: BTreeMap<String, String>,
    pub manager_resources: Option<ResourceRequirements>,
    pub osd_resources: Option<ResourceRequirements>,
    pub mds_resources: Option<ResourceRequirements>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub manager_pod: Option<DaemonPod>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub osd_pod: Option<DaemonPod>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mds_pod: Option<DaemonPod>,
    pub host_network: bool,
    pub metrics: bool,
}

impl From<&CephStorageSpec> for PodSettings {
    fn from(spec: &CephStorageSpec) -> Self {
        Self {
            placement: spec.placement.clone(),
            security_context: spec.security_context.clone(),
            config: spec.config.clone(),
            manager_resources: spec.managers.resources.clone(),
            osd_resources: spec.osds.resources.clone(),
            mds_resources: spec.mds.resources.clone(),
            manager_pod: spec.managers.pod_template.clone(),
            osd_pod: spec.osds.pod_template.clone(),
            mds_pod: spec.mds.pod_template.clone(),
            host_network: spec.network.host_network,
            metrics: spec.metrics,
        }
    }
}

/// A rollback of the pod settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RolledBack {
    /// Generation of the spec that failed. The next generation is rolled out again.
    pub generation: i64,
    /// The daemon that did not start, and why.
    pub message: String,
}

/// The API server has validated these fields in the spec.
fn any_object(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "object", "x-kubernetes-preserve-unknown-fields": true})
}
