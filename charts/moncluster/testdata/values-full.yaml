# Enables everything that is off by default, and takes the other branch of every conditional.
replicaCount: 1
image: {repository: registry.example/moncluster, digest: "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"}
imagePullSecrets: [{name: registry}]
fullnameOverride: mons
watchNamespaces: [rook-ceph, other]
crds: {install: false}
serviceAccount: {create: true, name: operator, annotations: {example.org/role: mons}}
rbac: {aggregateRoles: false, extraCsiDrivers: [rbd.example.com], extraSecretNamespaces: [keys, "${pvc.namespace}"]}
networkPolicy: {metricsFrom: [monitoring], allowEgress: true}
metrics: {port: 9090, podMonitor: {enabled: true, interval: 15s, labels: {release: prometheus}}}
prometheusRule: {enabled: true, labels: {release: prometheus}}
dashboards: {enabled: true}
extraEnv: [{name: RUST_BACKTRACE, value: "1"}]
extraArgs: [--verbose]
podLabels: {team: storage}
podAnnotations: {example.org/reason: why}
priorityClassName: system-cluster-critical
nodeSelector: {kubernetes.io/os: linux}
tolerations: [{key: storage, operator: Exists}]
affinity: {nodeAffinity: {}}
topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: ScheduleAnyway}]
csi: {install: true, configMaps: [other/ceph-csi-config], kubeletDir: /data/kubelet, node: {seLinux: true}}
localStorage: {nodes: [{name: a.example, disks: [{path: /dev/sdb, size: 4Ti}]}], monitors: {volumesPerNode: 1}}
