# Number of operator replicas. One is active; the others stand by to take over its lease.
replicaCount: 2

image:
  # Registry and name of the image that `cargo xtask image` builds. It contains the operator and the monitor.
  repository: localhost/moncluster
  # Image tag; the chart's appVersion when empty.
  tag: ""
  # Image digest, instead of a tag.
  digest: ""
  # Image pull policy.
  pullPolicy: IfNotPresent
  # Node architecture of the image (amd64, arm64), for clusters with mixed nodes; `cargo xtask image` builds for one.
  architecture: ""
# Image pull Secrets. Monitors pull the same image, so each namespace with a MonCluster needs them, too, and so does privilegedNamespace.
imagePullSecrets: []

# Replaces the chart's name in names of objects.
nameOverride: ""
# Replaces the whole prefix of names of objects.
fullnameOverride: ""

# Namespaces to watch, with a Role in each. Empty means all namespaces, with a ClusterRole.
watchNamespaces: []

crds:
  # Install and upgrade the CustomResourceDefinitions, and the admission policy of the deletion guard. Uninstalling the chart keeps both, and all MonClusters.
  install: true

csi:
  # Install ceph-csi in privilegedNamespace. A driver that is already installed is used instead. Uninstalling the chart keeps the driver.
  install: false
  # The drivers to install. The RBD driver needs the kernel module rbd on every node.
  drivers: [rbd, cephfs]
  # ConfigMaps of other installations of ceph-csi, as NAMESPACE/NAME, in which the operator keeps the monitors' addresses current.
  configMaps: []
  # The kubelet's root directory on the nodes.
  kubeletDir: /var/lib/kubelet
  images:
    # Image of ceph-csi.
    plugin: quay.io/cephcsi/cephcsi:v3.17.1
    # Image of the sidecar that creates and deletes volumes.
    provisioner: registry.k8s.io/sig-storage/csi-provisioner:v6.2.0
    # Image of the sidecar that attaches volumes to nodes.
    attacher: registry.k8s.io/sig-storage/csi-attacher:v4.12.0
    # Image of the sidecar that expands volumes.
    resizer: registry.k8s.io/sig-storage/csi-resizer:v2.1.0
    # Image of the sidecar that creates and deletes snapshots.
    snapshotter: registry.k8s.io/sig-storage/csi-snapshotter:v8.5.0
    # Image of the sidecar that registers a driver with the kubelet.
    registrar: registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.17.0
  controller:
    # Number of controller pods of each driver.
    replicas: 2
    # Labels that the controllers' nodes must have.
    nodeSelector: {}
    # Tolerations of the controller pods.
    tolerations: []
    # Priority class of the controller pods.
    priorityClassName: system-cluster-critical
    # CPU and memory of each container of a controller pod.
    resources: {requests: {cpu: 10m, memory: 32Mi}}
  node:
    # Labels that a node must have to mount volumes.
    nodeSelector: {}
    # Tolerations of the node plugins.
    tolerations: [{operator: Exists}]
    # Priority class of the node plugins.
    priorityClassName: system-node-critical
    # CPU and memory of each container of a node plugin.
    resources: {requests: {cpu: 10m, memory: 32Mi}}
    # Mount volumes with their SELinux context instead of relabelling their files. The nodes need /etc/selinux.
    seLinux: false
    # RollingUpdate or OnDelete. Use OnDelete with FUSE mounts, which end when their node plugin restarts.
    updateStrategy: RollingUpdate

localStorage:
  # Nodes whose own disks become PersistentVolumes, each as `{name: HOSTNAME, disks: [{path: DEVICE, size: 4Ti}]}`. Uninstalling the chart keeps the volumes.
  nodes: []
  monitors:
    # Directory on each of those nodes for the monitors' stores. It must be on a disk, and visible to the kubelet. On Talos, use /var/lib/kubelet/moncluster.
    directory: /var/lib/moncluster
    # With 0, the nodes get no volumes for monitors. Any other number has the same effect: each new monitor gets a new directory.
    volumesPerNode: 4
    # Capacity that each monitor volume declares. The space is neither reserved nor limited.
    size: 50Gi

privilegedNamespace:
  # Namespace of the pods that access their nodes: ceph-csi, and the provisioner of the monitors' directories.
  name: moncluster-system
  # Create that namespace, with the pod security level privileged, if csi.install or localStorage.nodes is set.
  create: true

serviceAccount:
  # Create a service account.
  create: true
  # Name of the service account; derived from the release name when empty.
  name: ""
  # Annotations of the service account.
  annotations: {}

rbac:
  # Create roles and bindings.
  create: true
  # Let the cluster's view, edit and admin roles see and change MonClusters.
  aggregateRoles: true
  # Let the operator create and delete StorageClasses and VolumeSnapshotClasses. Without it, set csi.storageClasses to false in each CephStorage.
  storageClasses: true
  # CSI drivers, beside ceph-csi's, that the classes of any CephStorage may name.
  extraCsiDrivers: []
  # Namespaces, beside its own, whose Secrets the classes of any CephStorage may name.
  extraSecretNamespaces: []

priorityClass:
  # Create the PriorityClass RELEASE-monitors, which the operator and Ceph's pods have unless they name another. Uninstalling the chart keeps it.
  create: true
  # Value of the PriorityClass; Kubernetes' system classes start at 2000000000.
  value: 100000000

# CPU and memory of the operator.
resources:
  requests:
    cpu: 10m
    memory: 48Mi
  limits:
    memory: 128Mi

log:
  # Log level (error, warn, info, debug, trace) or a tracing-subscriber filter.
  level: info
  # Log format: text or json.
  format: json

networkPolicy:
  # Create a NetworkPolicy that allows ingress to the operator only from Prometheus and the kubelet.
  enabled: true
  # Namespaces from which metrics may be read; all when empty.
  metricsFrom: []
  # Allow all egress of the operator, which needs the API server and the monitors. Set this if its namespace has a default-deny policy.
  allowEgress: false

podDisruptionBudget:
  # Create a PodDisruptionBudget that keeps one operator replica during drains, if there are several.
  enabled: true

metrics:
  # Port of metrics and probes.
  port: 8080
  podMonitor:
    # PodMonitors for the operator, monitors and managers (needs the Prometheus operator).
    enabled: false
    # Scrape interval.
    interval: 30s
    # Labels by which Prometheus selects the PodMonitors.
    labels: {}

prometheusRule:
  # Alert rules (needs the Prometheus operator).
  enabled: false
  # Labels by which Prometheus selects the PrometheusRule.
  labels: {}

dashboards:
  # A ConfigMap with a Grafana dashboard, for Grafana's sidecar.
  enabled: false
  # Labels by which the sidecar selects the ConfigMap.
  labels:
    grafana_dashboard: "1"

# Additional environment variables of the operator.
extraEnv: []
# Additional arguments of the operator.
extraArgs: []

# Labels of the operator's pods.
podLabels: {}
# Annotations of the operator's pods.
podAnnotations: {}
# Security context of the operator's pods. The default is Ceph's user, or the namespace's user on OpenShift.
podSecurityContext: {}
# Priority class of the operator's pods; the chart's own when empty.
priorityClassName: ""
# Labels that the operator's nodes must have.
nodeSelector: {}
# Tolerations of the operator's pods, in addition to those from unreachableSeconds.
tolerations: []
# Seconds on a dead node before the operator's pod is recreated elsewhere.
unreachableSeconds: 30
# Affinity of the operator's pods, instead of the default preference for different nodes.
affinity: {}
# Topology spread constraints of the operator's pods.
topologySpreadConstraints: []
