//! The MonCluster spec. Every field has a default, so `spec: {}` is three monitors.
//!
//! Rules that compare fields, or the new object with the old one, are CEL and run in the API server, also for
//! `kubectl scale`. Each message states the fix. Every field is bounded, because the API server would otherwise
//! reject the rules as too costly.

mod backup;
mod disruption;
mod healing;
mod host_failure;
mod image;
mod network;
mod placement;
mod pod;
mod release;
mod storage;
mod update;

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::ResourceRequirements;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use self::backup::{BackupClaim, BackupRetention, BackupS3, BackupSpec};
pub use self::disruption::{DisruptionSpec, DrainPolicy, PdbMode};
pub use self::healing::{HealingMode, HealingSpec, ReplaceAfter};
pub use self::host_failure::HostFailureSpec;
pub use self::image::{ImageSpec, PullPolicy};
pub use self::network::{
    AdminSpec, AuthSpec, ExposeSpec, ExposeType, IpFamily, MSGR1_PORT, NetworkSpec, SecretRef, TrafficPolicy,
};
pub use self::placement::{AntiAffinity, PlacementSpec};
pub use self::pod::{LogLevel, PodTemplate};
pub use self::release::CephRelease;
pub use self::storage::{
    ClaimResources, ClaimTemplate, Portability, Retention, RetentionPolicy, StorageRequests, StorageSpec,
};
pub use self::update::{UpdateSpec, UpdateStrategy};

use crate::MemberName;
use crate::status::MonClusterStatus;

/// Desired state of a cluster of Ceph monitors.
#[derive(CustomResource, KubeSchema, Debug, Clone, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "moncluster.io",
    version = "v1alpha1",
    kind = "MonCluster",
    namespaced,
    shortname = "moncl",
    shortname = "mons",
    category = "ceph",
    category = "storage",
    status = "MonClusterStatus",
    derive = "PartialEq",
    doc = "A cluster of Ceph monitors, healed and scaled by the moncluster operator.",
    scale(
        spec_replicas_path = ".spec.replicas",
        status_replicas_path = ".status.replicas",
        label_selector_path = ".status.selector"
    ),
    printcolumn(name = "Replicas", type_ = "integer", json_path = ".spec.replicas"),
    printcolumn(name = "Quorum", type_ = "string", json_path = ".status.quorum.summary"),
    printcolumn(name = "Leader", type_ = "string", json_path = ".status.quorum.leader"),
    printcolumn(
        name = "Tolerates",
        type_ = "integer",
        json_path = ".status.quorum.faultTolerance",
        description = "number of additional member failures that the quorum tolerates"
    ),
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
    printcolumn(name = "Version", type_ = "string", json_path = ".status.version.current"),
    printcolumn(name = "Release", type_ = "string", json_path = ".status.release.current", priority = 1),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(
        name = "Monmap",
        type_ = "integer",
        json_path = ".status.quorum.monmapEpoch",
        description = "epoch of the committed monmap",
        priority = 1
    ),
    printcolumn(
        name = "Operation",
        type_ = "string",
        json_path = ".status.operation.summary",
        priority = 1
    ),
    printcolumn(name = "FSID", type_ = "string", json_path = ".status.fsid", priority = 1),
    validation = Rule::new(
        "size(self.metadata.name) <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')"
    ).message("names of Services are made of it: choose a name of at most 40 lowercase letters, digits and dashes that starts with a letter")
)]
#[x_kube(
    validation = Rule::new("self.allowEvenReplicas || self.replicas % 2 == 1 || (has(self.externalMembers) && size(self.externalMembers) % 2 == 1)")
        .message("an even number of monitors survives no more failures than one monitor fewer: choose an odd number, or set allowEvenReplicas: true"),
    validation = Rule::new("self.replicas > 1 || oldSelf.replicas <= 1 || self.allowSingle")
        .message("a single monitor survives no failure: to scale down to 1, set allowSingle: true first"),
    validation = Rule::new("self.network.msgr2Port == oldSelf.network.msgr2Port")
        .message("network.msgr2Port is part of the members' addresses and cannot be changed: make a new cluster"),
    validation = Rule::new("self.network.ipFamily == oldSelf.network.ipFamily")
        .message("network.ipFamily is part of the members' addresses and cannot be changed: make a new cluster"),
    validation = Rule::new("!has(self.network.expose) || !has(oldSelf.network.expose) || (has(self.network.expose.loadBalancerClass) ? self.network.expose.loadBalancerClass : '') == (has(oldSelf.network.expose.loadBalancerClass) ? oldSelf.network.expose.loadBalancerClass : '')")
        .message("Kubernetes does not change the class of a Service: remove network.expose, and set it again when all members are replaced"),
    validation = Rule::new("has(self.auth.keyringSecretRef) == has(oldSelf.auth.keyringSecretRef) && (!has(self.auth.keyringSecretRef) || self.auth.keyringSecretRef.name == oldSelf.auth.keyringSecretRef.name)")
        .message("auth.keyringSecretRef holds the cluster's identity and cannot be changed: make a new cluster"),
    validation = Rule::new("quantity(self.storage.volumeClaimTemplate.resources.requests.storage).compareTo(quantity('1Gi')) >= 0")
        .message("a monitor's store needs room for compaction: give storage at least 1Gi"),
    validation = Rule::new("!has(self.image) || !has(self.image.tag) || !has(self.image.digest)")
        .message("image.tag and image.digest exclude each other: give one of them"),
    validation = Rule::new("self.admin.port != self.network.msgr2Port")
        .message("admin.port and network.msgr2Port are on the same address: choose different ports"),
    validation = Rule::new("!has(self.network.msgr1) || !self.network.msgr1 || (self.network.msgr2Port != 6789 && self.admin.port != 6789 && (!('ms_bind_msgr1' in self.config) || self.config['ms_bind_msgr1'] == 'true') && (!('ms_mon_service_mode' in self.config) || self.config['ms_mon_service_mode'].contains('crc')))")
        .message("network.msgr1 needs port 6789 for itself, ms_bind_msgr1, and crc in ms_mon_service_mode: change those, or set network.msgr1: false"),
    validation = Rule::new("!has(self.backup) || (has(self.backup.s3) ? !has(self.backup.persistentVolumeClaim) && self.backup.s3.url.startsWith('s3://') : has(self.backup.persistentVolumeClaim))")
        .message("backup: set either persistentVolumeClaim or s3, with a URL like s3://BUCKET/PREFIX"),
    validation = Rule::new("!has(self.backup) || duration(self.backup.interval) == duration('0s') || duration(self.backup.interval) >= duration('1m')")
        .message("backup.interval: choose at least 1m, or 0s for backups only on request"),
    validation = Rule::new("!has(self.release) || !('mon_release' in self.config)")
        .message("release and config.mon_release exclude each other: remove config.mon_release"),
    validation = Rule::new("!has(self.hostFailure) || !has(self.hostFailure.timeout) || (duration(self.hostFailure.timeout) >= duration('2s') && duration(self.hostFailure.timeout) <= duration('20s'))")
        .message("hostFailure.timeout: choose 2s to 20s"),
    validation = Rule::new("!has(self.hostFailure) || !has(self.hostFailure.timeout) || !('mon_host_failure_timeout' in self.config)")
        .message("hostFailure.timeout and config.mon_host_failure_timeout exclude each other: remove the latter"),
    validation = Rule::new("duration(self.healing.probeInterval) >= duration('1s') && duration(self.healing.probeInterval) <= duration('1m')")
        .message("healing.probeInterval is too short or too long: choose 1s to 1m"),
    validation = Rule::new("self.healing.replaceAfter.nodeUnreachable == '0s' || (duration(self.healing.replaceAfter.nodeUnreachable) >= duration('1m') && duration(self.healing.replaceAfter.nodeUnreachable) <= duration('24h'))")
        .message("healing.replaceAfter.nodeUnreachable: choose 1m to 24h, or 0s for never"),
    validation = Rule::new("self.healing.replaceAfter.podFailing == '0s' || (duration(self.healing.replaceAfter.podFailing) >= duration('1m') && duration(self.healing.replaceAfter.podFailing) <= duration('24h'))")
        .message("healing.replaceAfter.podFailing: choose 1m to 24h, or 0s for never"),
    validation = Rule::new("self.healing.replaceAfter.drained == '0s' || (duration(self.healing.replaceAfter.drained) >= duration('1m') && duration(self.healing.replaceAfter.drained) <= duration('24h'))")
        .message("healing.replaceAfter.drained: choose 1m to 24h, or 0s for never"),
    validation = Rule::new("duration(self.healing.replaceAfter.nodeDeleted) <= duration('24h') && duration(self.healing.replaceAfter.volumeLost) <= duration('24h')")
        .message("healing.replaceAfter.nodeDeleted and .volumeLost: choose 0s (at once) to 24h"),
    validation = Rule::new("duration(self.storage.retention.failedMember) <= duration('720h')")
        .message("storage.retention.failedMember: choose 0s to 720h"),
    validation = Rule::new("duration(self.update.minInQuorum) <= duration('10m') && duration(self.update.stallTimeout) >= duration('1m') && duration(self.update.stallTimeout) <= duration('24h')")
        .message("update: choose minInQuorum up to 10m, and stallTimeout from 1m to 24h"),
    validation = Rule::new("self.config.all(name, !(name in ['fsid', 'mon_data', 'keyring', 'mon_host', 'mon_initial_members', 'public_addr', 'public_addrv', 'public_bind_addr', 'mon_learner', 'mon_http_listen', 'mon_http_tls_cert', 'mon_http_tls_key', 'mon_http_token_file', 'setuser', 'setgroup', 'run_dir', 'admin_socket', 'pid_file']))")
        .message("config sets an option that the operator sets itself: remove fsid, addresses, paths, users and mon_http_* from it"),
    validation = Rule::new("self.config.all(name, name.matches('^[a-z][a-z0-9_]{0,63}$'))")
        .message("config: write names of options with lowercase letters, digits and underscores, as in mon_lease"),
)]
#[serde(rename_all = "camelCase")]
pub struct MonClusterSpec {
    /// Number of monitors that the operator runs.
    #[serde(default = "defaults::replicas")]
    #[schemars(range(min = 1, max = 9))]
    pub replicas: u32,
    /// Names of monitors that vote but run elsewhere, such as a tiebreaker. The operator counts them towards the quorum,
    /// and never adds, restarts, replaces or removes them. They are not included in `replicas`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 4), extend("x-kubernetes-list-type" = "set"))]
    pub external_members: Vec<MemberName>,
    /// Allow an even number of monitors.
    #[serde(default)]
    pub allow_even_replicas: bool,
    /// Allow scaling down to a single monitor.
    #[serde(default)]
    pub allow_single: bool,
    /// Monitor image. Defaults to the operator's `--monitor-image`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<ImageSpec>,
    /// Ceph release of the cluster. Raising it restarts the monitors and cannot be undone. If unset, an existing
    /// cluster keeps its release and a new cluster gets the newest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<CephRelease>,
    /// The monitors' volumes.
    #[serde(default)]
    pub storage: StorageSpec,
    /// Scheduling constraints of the monitors' pods.
    #[serde(default)]
    pub placement: PlacementSpec,
    /// The monitors' addresses.
    #[serde(default)]
    pub network: NetworkSpec,
    /// The monitors' HTTP endpoint.
    #[serde(default)]
    pub admin: AdminSpec,
    /// cephx keys and their rotation.
    #[serde(default)]
    pub auth: AuthSpec,
    /// Automatic replacement of members that are out of quorum.
    #[serde(default)]
    pub healing: HealingSpec,
    /// What happens to Ceph's daemons and clients on a node that has died.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host_failure: Option<HostFailureSpec>,
    /// The PodDisruptionBudget, and behaviour during node drains.
    #[serde(default)]
    pub disruption: DisruptionSpec,
    /// Rolling restarts after a change of the spec.
    #[serde(default)]
    pub update: UpdateSpec,
    /// Backups of the monitor store. If unset, none are taken.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupSpec>,
    /// Monitor options by name, as listed in docs/reference/options.md.
    #[serde(default)]
    #[schemars(schema_with = "bounded::config")]
    pub config: BTreeMap<String, String>,
    /// CPU and memory resources of a monitor. Defaults to requests of 100m and 256Mi; `{}` sets none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,
    /// Additions to the monitors' pods.
    #[serde(default)]
    pub pod_template: PodTemplate,
    /// Log level of the monitors.
    #[serde(default)]
    pub log_level: LogLevel,
    /// Pause reconciliation: the operator reports status and changes nothing.
    #[serde(default)]
    pub paused: bool,
    /// Stop all monitors and keep their volumes, addresses and keys. Ceph is unavailable until this is unset.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hibernate: bool,
    /// What happens to volumes, addresses and keys when the MonCluster is deleted.
    #[serde(default)]
    pub deletion_policy: DeletionPolicy,
}

/// What happens to volumes, addresses and keys when the MonCluster is deleted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum DeletionPolicy {
    /// Keep them. A MonCluster of the same name adopts them.
    #[default]
    Retain,
    /// Delete them, including all monitor data.
    Delete,
}

impl MonClusterSpec {
    /// Returns whether the ports and `config` allow serving msgr1. The schema has the same rule.
    pub fn allows_msgr1(&self) -> bool {
        ![self.network.msgr2_port, self.admin.port].contains(&MSGR1_PORT)
            && self.config.get("ms_bind_msgr1").is_none_or(|value| value == "true")
            && self.config.get("ms_mon_service_mode").is_none_or(|modes| modes.contains("crc"))
    }
}

impl Default for MonClusterSpec {
    fn default() -> Self {
        Self {
            replicas: defaults::replicas(),
            external_members: Vec::new(),
            allow_even_replicas: false,
            allow_single: false,
            image: None,
            release: None,
            storage: StorageSpec::default(),
            placement: PlacementSpec::default(),
            network: NetworkSpec::default(),
            admin: AdminSpec::default(),
            auth: AuthSpec::default(),
            healing: HealingSpec::default(),
            host_failure: None,
            disruption: DisruptionSpec::default(),
            update: UpdateSpec::default(),
            backup: None,
            config: BTreeMap::new(),
            resources: None,
            pod_template: PodTemplate::default(),
            log_level: LogLevel::default(),
            paused: false,
            hibernate: false,
            deletion_policy: DeletionPolicy::default(),
        }
    }
}

mod defaults {
    pub(super) const fn replicas() -> u32 {
        3
    }
}

/// Size-limited schemas for maps, which are unbounded by default.
pub(crate) mod bounded {
    use schemars::{Schema, SchemaGenerator, json_schema};

    pub(crate) fn config(_: &mut SchemaGenerator) -> Schema {
        map(64, 1024)
    }

    pub(crate) fn labels(_: &mut SchemaGenerator) -> Schema {
        map(32, 253)
    }

    pub(crate) fn annotations(_: &mut SchemaGenerator) -> Schema {
        map(32, 4096)
    }

    fn map(properties_max: u32, length_max: u32) -> Schema {
        json_schema!({
            "type": "object",
            "maxProperties": properties_max,
            "additionalProperties": { "type": "string", "maxLength": length_max },
        })
    }
}
