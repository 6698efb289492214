//! The CephStorage spec.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{PodSecurityContext, ResourceRequirements, Toleration};
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::CephStorageStatus;
use crate::ImageSpec;
use crate::spec::bounded;

/// Desired state of the managers, OSDs, pools and file system of one MonCluster.
#[derive(CustomResource, KubeSchema, Debug, Clone, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "moncluster.io",
    version = "v1alpha1",
    kind = "CephStorage",
    namespaced,
    category = "ceph",
    category = "storage",
    status = "CephStorageStatus",
    derive = "PartialEq",
    doc = "Managers, OSDs, pools and a file system for a MonCluster, run from an unmodified Ceph image.",
    printcolumn(name = "Cluster", type_ = "string", json_path = ".spec.cluster"),
    printcolumn(name = "Health", type_ = "string", json_path = ".status.health"),
    printcolumn(name = "OSDs", type_ = "string", json_path = ".status.osdSummary"),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].status"
    ),
    printcolumn(
        name = "Status",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].reason"
    ),
    printcolumn(name = "Version", type_ = "string", json_path = ".status.image.version"),
    printcolumn(
        name = "CSI",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"CsiReady\")].reason"
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    validation = Rule::new(
        "size(self.metadata.name) <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')"
    ).message("names of pods are made of it: choose a name of at most 40 lowercase letters, digits and dashes that starts with a letter")
)]
#[x_kube(
    validation = Rule::new("self.cluster == oldSelf.cluster")
        .message("cluster cannot be changed, because OSDs belong to one Ceph cluster: create another CephStorage"),
    validation = Rule::new("!(has(self.image.tag) && has(self.image.digest))")
        .message("set image.tag or image.digest, not both")
)]
#[serde(rename_all = "camelCase")]
pub struct CephStorageSpec {
    /// Name of the MonCluster, in the same namespace. A MonCluster can have one CephStorage.
    #[schemars(length(min = 1, max = 40))]
    pub cluster: String,
    /// Unmodified Ceph image of all daemons. Use an exact version: the operator checks each reference once.
    pub image: ImageSpec,
    /// CRUSH bucket type across which replicas are spread, and the unit of restarts and drains.
    #[serde(default)]
    pub failure_domain: FailureDomain,
    /// The OSDs and their PVCs.
    #[serde(default)]
    pub osds: OsdsSpec,
    /// The managers.
    #[serde(default)]
    pub managers: DaemonsSpec,
    /// The MDS daemons, which run only if there is a file system.
    #[serde(default)]
    pub mds: DaemonsSpec,
    /// Replicated pools for RBD. A pool that is removed from the list is kept, with its data.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub pools: Vec<PoolSpec>,
    /// A CephFS with the pools NAME-metadata and NAME-data. If the field is removed, the file system keeps running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filesystem: Option<PoolSpec>,
    /// The StorageClasses for ceph-csi.
    #[serde(default)]
    pub csi: CsiSpec,
    /// The daemons' network.
    #[serde(default)]
    pub network: DaemonNetwork,
    /// Enable the managers' Prometheus module, on the pods' port `metrics` (9283). A change restarts the managers.
    #[serde(default)]
    pub metrics: bool,
    /// Scheduling constraints of all daemons.
    #[serde(default)]
    pub placement: DaemonPlacement,
    /// Pod security context of all daemons, instead of the default: user and group 167, and the group `disk` (6)
    /// for OSDs on block volumes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub security_context: Option<PodSecurityContext>,
    /// Ceph options on the command line of all daemons. They override the config database, and a change restarts
    /// the daemons.
    #[serde(default)]
    #[schemars(schema_with = "bounded::config")]
    pub config: BTreeMap<String, String>,
    /// Health checks that the operator mutes while Ceph raises them. The default names Ceph 20's warnings about
    /// client keys of type aes (CVE-2025-30156), which Linux before 7.0 needs.
    #[serde(default = "default_muted_health_checks")]
    #[schemars(length(max = 32), inner(length(min = 1, max = 64)))]
    pub muted_health_checks: Vec<String>,
    /// Stop all changes except those to the status, the deletion guard, the PodDisruptionBudgets and ceph-csi's ConfigMap.
    #[serde(default)]
    pub paused: bool,
}

/// The network of managers, OSDs and MDS daemons.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct DaemonNetwork {
    /// Run the daemons in their nodes' network, for clients outside the Kubernetes cluster. The namespace's pod
    /// security level must allow that. A change restarts the daemons.
    pub host_network: bool,
    /// Create NetworkPolicies that allow Ceph's traffic, and no other, for the daemons, the monitors and the pods of
    /// `kubectl moncluster ceph`.
    pub policies: bool,
}

/// A CRUSH bucket type.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum FailureDomain {
    /// Each OSD, for trials on one node.
    Osd,
    /// The node.
    #[default]
    Host,
    /// The node label `topology.rook.io/rack`.
    Rack,
    /// The node label `topology.kubernetes.io/zone`.
    Zone,
}

impl FailureDomain {
    /// Returns the name of the CRUSH type.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Osd => "osd",
            Self::Host => "host",
            Self::Rack => "rack",
            Self::Zone => "zone",
        }
    }
}

/// The OSDs. Each has one PVC.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct OsdsSpec {
    /// Number of OSDs. A lower number removes none that has a volume: use `kubectl moncluster remove-osd`.
    #[schemars(range(min = 2, max = 256))]
    pub count: u32,
    /// Volume mode of new PVCs. With Filesystem the OSD uses a file, which is meant for trials.
    pub volume_mode: VolumeMode,
    /// StorageClass of new PVCs. Defaults to that of the existing OSDs, or else to the Kubernetes cluster's default class.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub storage_class_name: Option<String>,
    /// Size of each PVC, at least 5Gi. Smaller OSDs are expanded, and none shrinks.
    #[schemars(length(min = 1, max = 20), regex(pattern = r"^[0-9]{1,12}(\.[0-9]{1,3})?(Mi|Gi|Ti|M|G|T)$"))]
    pub size: String,
    /// CPU and memory of each OSD. `osd_memory_target` defaults to the memory request, but at most 80 % of the
    /// limit and at least 896Mi.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,
    /// Additions to the OSDs' pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pod_template: Option<DaemonPod>,
    /// IDs of OSDs to stop for maintenance, once `osd ok-to-stop` agrees. Their PVCs can then be used by other pods.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 256))]
    pub stopped: Vec<u32>,
}

/// Additions to the pods of one kind of daemon.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct DaemonPod {
    /// Scheduling constraints of these daemons, instead of `spec.placement`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub placement: Option<DaemonPlacement>,
    /// Pod labels; the operator's own labels take precedence.
    #[schemars(schema_with = "bounded::labels")]
    pub labels: BTreeMap<String, String>,
    /// Pod annotations.
    #[schemars(schema_with = "bounded::annotations")]
    pub annotations: BTreeMap<String, String>,
    /// Service account of the pods, for policies that match on it. The daemons never use its token.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub service_account_name: Option<String>,
}

/// Volume mode of a PVC, as in Kubernetes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum VolumeMode {
    /// A raw block device.
    #[default]
    Block,
    /// A mounted file system.
    Filesystem,
}

/// The managers, or the MDS daemons.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct DaemonsSpec {
    /// Number of daemons: one is active, and the others are standbys.
    #[schemars(range(min = 2, max = 5))]
    pub count: u32,
    /// CPU and memory of each daemon. `mds_cache_memory_limit` defaults to 80 % of the memory request, but at most
    /// 50 % of the limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,
    /// Additions to the daemons' pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pod_template: Option<DaemonPod>,
}

/// A replicated pool, or a file system with its two pools.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PoolSpec {
    /// Name in Ceph.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[a-z]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// Number of copies of each object. It applies once there are as many failure domains.
    #[serde(default = "default_replicas")]
    #[schemars(range(min = 2, max = 10))]
    pub replicas: u32,
}

/// The StorageClasses for ceph-csi.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct CsiSpec {
    /// Create a StorageClass for each pool and for the file system.
    pub storage_classes: bool,
    /// Create a VolumeSnapshotClass for each pool and for the file system. This needs the snapshot CRDs.
    pub snapshot_classes: bool,
    /// Name of ceph-csi's RBD driver.
    #[schemars(length(min = 1, max = 63))]
    pub rbd_driver: String,
    /// Name of ceph-csi's CephFS driver.
    #[schemars(length(min = 1, max = 63))]
    pub cephfs_driver: String,
    /// The client with which ceph-csi mounts CephFS.
    pub cephfs_mounter: CephFsMounter,
    /// Give the classes the policy Retain instead of Delete. Existing volumes and snapshots keep theirs.
    pub retain_volumes: bool,
    /// Further parameters of the RBD StorageClasses, such as `imageFeatures`. They override the defaults.
    #[schemars(schema_with = "bounded::labels")]
    pub rbd_parameters: BTreeMap<String, String>,
    /// Further parameters of the CephFS StorageClass, such as `kernelMountOptions`. They override the defaults.
    #[schemars(schema_with = "bounded::labels")]
    pub cephfs_parameters: BTreeMap<String, String>,
}

/// A CephFS client.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum CephFsMounter {
    /// The Linux kernel's client.
    #[default]
    Kernel,
    /// ceph-fuse, which needs no Ceph kernel module.
    Fuse,
}

/// Scheduling constraints of managers, OSDs and MDS daemons.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct DaemonPlacement {
    /// Labels that a node must have.
    #[schemars(schema_with = "bounded::labels")]
    pub node_selector: BTreeMap<String, String>,
    /// Taints that the daemons tolerate.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub tolerations: Vec<Toleration>,
    /// PriorityClass of the daemons' pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub priority_class_name: Option<String>,
}

impl Default for OsdsSpec {
    fn default() -> Self {
        Self {
            count: 3,
            volume_mode: VolumeMode::Block,
            storage_class_name: None,
            size: "10Gi".into(),
            resources: None,
            pod_template: None,
            stopped: Vec::new(),
        }
    }
}

impl Default for DaemonsSpec {
    fn default() -> Self {
        Self { count: 2, resources: None, pod_template: None }
    }
}

impl Default for CsiSpec {
    fn default() -> Self {
        Self {
            storage_classes: true,
            snapshot_classes: false,
            rbd_driver: "rbd.csi.ceph.com".into(),
            cephfs_driver: "cephfs.csi.ceph.com".into(),
            cephfs_mounter: CephFsMounter::Kernel,
            retain_volumes: false,
            rbd_parameters: BTreeMap::new(),
            cephfs_parameters: BTreeMap::new(),
        }
    }
}

const fn default_replicas() -> u32 {
    3
}

fn default_muted_health_checks() -> Vec<String> {
    ["AUTH_INSECURE_CLIENT_KEY_TYPE", "AUTH_INSECURE_KEYS_ALLOWED", "AUTH_INSECURE_KEYS_CREATABLE"]
        .map(str::to_owned)
        .into()
}
