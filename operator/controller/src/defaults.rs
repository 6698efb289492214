//! Defaults for unset spec fields, and limits of the specs, configured through the chart.

use moncluster_api::PullPolicy;
use moncluster_storage::ClassPolicy;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Defaults {
    pub image: String,
    /// Pull policy of the default image.
    pub pull_policy: PullPolicy,
    /// Names of the image pull Secrets, in the namespace of each MonCluster.
    pub pull_secrets: Vec<String>,
    /// The image's only architecture, as in the nodes' label. `None` for a multi-arch image.
    pub architecture: Option<String>,
    /// Whether the namespace assigns the pods' user and groups and rejects others, as on OpenShift.
    pub any_user: bool,
    /// The PriorityClass of the pods whose spec names none. It may not exist.
    pub priority_class: Option<String>,
    /// What the classes of a CephStorage may name.
    pub class_policy: ClassPolicy,
    /// Namespace and name of each ConfigMap of ceph-csi that lists the monitors.
    pub csi_config_maps: Vec<(String, String)>,
}
