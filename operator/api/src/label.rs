//! Labels, annotations and the finalizer that tie objects to a cluster.

/// Label on all objects: the MonCluster's name.
pub const CLUSTER: &str = "moncluster.io/cluster";
/// Label on all objects of one member: the member's name.
pub const MEMBER: &str = "moncluster.io/member";
/// Pod label: the member's role, `bootstrap`, `learner` or `voter` (see the plan's `Role`).
pub const ROLE: &str = "moncluster.io/role";
/// Label that an administrator sets, with [`CLUSTER`], on the pod of a manager or MDS: `mgr.NAME` or `mds.NAME`.
pub const DAEMON: &str = "moncluster.io/daemon";
/// On pods and StatefulSets: hash of the pod settings derived from the spec.
pub const REVISION: &str = "moncluster.io/revision";
/// PVC annotation: the cluster's fsid, which lets a recreated MonCluster adopt the PVC.
pub const FSID: &str = "moncluster.io/fsid";
/// PVC annotation: the member's address, `IP:PORT`, for adoption.
pub const ADDRESS: &str = "moncluster.io/address";
/// PVC annotation of an externally exposed member: the [`crate::ExposeType`].
pub const EXPOSE: &str = "moncluster.io/expose";
/// PVC annotation of a removed member: the time after which the PVC may be deleted. Such a PVC is never adopted.
pub const RETIRED_UNTIL: &str = "moncluster.io/retired-until";
/// Annotation of a MonCluster: a [`crate::Request`].
pub const REQUEST: &str = "moncluster.io/request";
/// Annotation of a MonCluster: each new value requests one backup.
pub const BACKUP_REQUEST: &str = "moncluster.io/backup-request";
/// The finalizer of a MonCluster.
pub const FINALIZER: &str = "moncluster.io/cleanup";
/// The operator's field manager for server-side apply.
pub const FIELD_OWNER: &str = "moncluster-operator";

/// Label on all objects of a CephStorage: its name.
pub const STORAGE: &str = "moncluster.io/storage";
/// Label on a StorageClass: the namespace of its CephStorage.
pub const NAMESPACE: &str = "moncluster.io/namespace";
/// Label on the objects of a CephStorage's daemon: `mgr-a`, `osd-3` or `mds-b`.
pub const INSTANCE: &str = "moncluster.io/instance";
/// PVC annotation: the OSD's UUID.
pub const OSD_UUID: &str = "moncluster.io/osd-uuid";
/// PVC annotation: `booted` once the OSD has been up, and `removed` once it is purged.
pub const OSD_STATE: &str = "moncluster.io/osd-state";
/// PVC annotation that an administrator sets to `true`: a new OSD may overwrite the block volume's content.
pub const OVERWRITE: &str = "moncluster.io/overwrite";
/// Annotation of a daemon's Secret: the UID of the pod that was started with the previous key.
pub const STALE_POD: &str = "moncluster.io/stale-pod";
/// Prefix of a CephStorage's annotation that requests the removal of an OSD. The OSD's ID follows it. The value is
/// the OSD's UUID, because IDs are reused.
pub const REMOVE_OSD: &str = "moncluster.io/remove-osd-";
/// Label on an OSD's pod: its CRUSH host. OSDs on portable volumes are scheduled by it.
pub const CRUSH_HOST: &str = "moncluster.io/crush-host";
/// Label on an OSD's pod: hash of the scheduling constraints that follow from its CRUSH location.
pub const SPREAD: &str = "moncluster.io/spread";
/// Annotation with a size in bytes. On an OSD's pod: the size to which it expands the store. On the PVC: the size
/// that the store and the CRUSH weight were last adjusted to.
pub const OSD_BYTES: &str = "moncluster.io/osd-bytes";
/// PVC annotation, `true` on a retained volume: the operator takes the OSD's UUID from the OSD map.
pub const ADOPT: &str = "moncluster.io/adopt";
/// Finalizer of a CephStorage and its MonCluster while PersistentVolumes use the storage.
pub const VOLUMES_FINALIZER: &str = "moncluster.io/volumes-in-use";
/// Annotation that an administrator sets to `true`: the CephStorage or MonCluster is deleted despite such volumes.
pub const FORCE_DELETE: &str = "moncluster.io/force-delete";
/// Label of the pods of `kubectl moncluster ceph`. Its value is the MonCluster's name.
pub const CLI: &str = "moncluster.io/cli";
/// Annotation of ceph-csi's ConfigMap: the MonCluster of each `clusterID` whose entry the operator keeps, as JSON.
pub const CSI_OWNERS: &str = "moncluster.io/clusters";
/// Annotation of ceph-csi's pods: a `resourceVersion` of their ConfigMap. A change makes the kubelet update their copy.
pub const CSI_LIST: &str = "moncluster.io/monitor-list";
