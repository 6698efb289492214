---
# Source: moncluster/templates/priorityclass.yaml
# Kubernetes' own critical classes are rejected outside kube-system where a quota guards them, as on GKE.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: mons-monitors
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
  annotations:
    # Pods that name a deleted class are rejected, and monitors outlive the chart.
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
# Helm keeps numbers as floats, and would write a large one as 1e+08.
value: 100000000
description: Ceph's daemons and their operator, which other pods need for their storage
---
# Source: moncluster/templates/namespace.yaml
apiVersion: v1
kind: Namespace
metadata:
  name: moncluster-system
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: namespace
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/warn: privileged
    pod-security.kubernetes.io/audit: privileged
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
---
# Source: moncluster/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: mons-operator
  namespace: mons
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: moncluster
      app.kubernetes.io/instance: release
      app.kubernetes.io/component: operator
  # Egress, to the API server and the monitors of any namespace, is not restricted: the address of an API
  # server is not known to a chart.
  policyTypes: [Ingress, Egress]
  egress: [{}]
  ingress:
    - ports:
        - port: metrics
      from:
        # The pod of helm test.
        - podSelector:
            matchLabels:
              app.kubernetes.io/instance: release
              app.kubernetes.io/component: test
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
---
# Source: moncluster/templates/csi/driver.yaml
# Some clusters, as on GKE, admit the critical priority classes only in a namespace that has a quota for them.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: csi-critical-pods
  namespace: moncluster-system
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: csi
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  scopeSelector:
    matchExpressions:
      - {scopeName: PriorityClass, operator: In, values: [system-node-critical, system-cluster-critical]}
---
# Source: moncluster/templates/csi/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: csi-controller
  namespace: moncluster-system
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: csi
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
---
# Source: moncluster/templates/csi/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: csi-node
  namespace: moncluster-system
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: csi
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
---
# Source: moncluster/templates/provisioner.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: mons-provisioner
  namespace: moncluster-system
  labels: {"app.kubernetes.io/component":"provisioner","app.kubernetes.io/instance":"release","app.kubernetes.io/name":"moncluster"}
---
# Source: moncluster/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: operator
  namespace: mons
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
  annotations:
    example.org/role: mons
---
# Source: moncluster/templates/csi/driver.yaml
# The operator writes the key config.json. The chart sets no data, so that an upgrade does not reset it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: ceph-csi-config
  namespace: moncluster-system
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: csi
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
---
# Source: moncluster/templates/dashboard.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mons-dashboard
  namespace: mons
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
    grafana_dashboard: "1"
data:
  moncluster.json: |
    {
      "title": "Ceph monitors (moncluster)",
      "uid": "moncluster",
      "schemaVersion": 39,
      "version": 1,
      "refresh": "30s",
      "time": {
        "from": "now-3h",
        "to": "now"
      },
      "tags": [
        "ceph",
        "moncluster"
      ],
      "templating": {
        "list": [
          {
            "name": "datasource",
            "type": "datasource",
            "query": "prometheus"
          },
          {
            "name": "namespace",
            "type": "query",
            "datasource": {
              "type": "prometheus",
              "uid": "${datasource}"
            },
            "query": "label_values(moncluster_cluster_quorum_members, namespace)",
            "multi": true,
            "includeAll": true,
            "refresh": 2
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "title": "Members in quorum",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 0,
            "w": 8,
            "h": 6
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short"
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "moncluster_cluster_quorum_members{namespace=~\"$namespace\"}",
              "legendFormat": "{{namespace}}/{{cluster}}"
            }
          ]
        },
        {
          "id": 2,
          "title": "Fault tolerance",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 0,
            "w": 8,
            "h": 6
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "color": "red",
                    "value": null
                  },
                  {
                    "color": "green",
                    "value": 1
                  }
                ]
              }
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "moncluster_cluster_fault_tolerance{namespace=~\"$namespace\"}",
              "legendFormat": "{{namespace}}/{{cluster}}"
            }
          ]
        },
        {
          "id": 3,
          "title": "Operations in progress",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 0,
            "w": 8,
            "h": 6
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s"
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "moncluster_cluster_operation_seconds{namespace=~\"$namespace\"}",
              "legendFormat": "{{cluster}} {{type}} {{step}}"
            }
          ]
        },
        {
          "id": 4,
          "title": "Time out of quorum",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 6,
            "w": 12,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s"
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "moncluster_cluster_member_out_seconds{namespace=~\"$namespace\"}",
              "legendFormat": "{{cluster}} mon.{{member}}"
            }
          ]
        },
        {
          "id": 5,
          "title": "Commits per second",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 12,
            "y": 6,
            "w": 12,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops"
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "rate(ceph_paxos_commit{namespace=~\"$namespace\"}[1m])",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 6,
          "title": "Command latency, 99th percentile",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 13,
            "w": 12,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s"
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.99, sum by (le, pod) (rate(moncluster_command_seconds_bucket{namespace=~\"$namespace\"}[5m])))",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 7,
          "title": "Durable write latency, 99th percentile",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 12,
            "y": 13,
            "w": 12,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s"
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.99, sum by (le, pod) (rate(moncluster_store_sync_seconds_bucket{namespace=~\"$namespace\"}[5m])))",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 8,
          "title": "Store size",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 20,
            "w": 8,
            "h": 6
          },
          "fieldConfig": {
            "defaults": {
              "unit": "bytes"
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "moncluster_store_size_bytes{namespace=~\"$namespace\"}",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 9,
          "title": "Free space for the store",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 20,
            "w": 8,
            "h": 6
          },
          "fieldConfig": {
            "defaults": {
              "unit": "bytes"
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "moncluster_disk_available_bytes{namespace=~\"$namespace\"}",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 10,
          "title": "Open sessions",
          "type": "timeseries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 20,
            "w": 8,
            "h": 6
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short"
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "moncluster_sessions{namespace=~\"$namespace\"}",
              "legendFormat": "{{pod}}"
            }
          ]
        }
      ]
    }
---
# Source: moncluster/templates/local-storage.yaml
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: mons-monitors
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: local-storage
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
reclaimPolicy: Retain
---
# Source: moncluster/templates/local-storage.yaml
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: mons-disks
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: local-storage
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
reclaimPolicy: Retain
---
# Source: moncluster/templates/local-storage.yaml
apiVersion: v1
kind: PersistentVolume
metadata:
  name: mons-disks-a.example-97177c7b
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: local-storage
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  storageClassName: mons-disks
  local: {path: "/dev/sdb"}
  capacity: {storage: 4Ti}
  volumeMode: Block
  accessModes: [ReadWriteOnce]
  persistentVolumeReclaimPolicy: Retain
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions:
            - {key: kubernetes.io/hostname, operator: In, values: ["a.example"]}
---
# Source: moncluster/templates/csi/rbac.yaml
# A node plugin reads no Secret: the kubelet passes it the key of each volume.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: moncluster-system-csi-node
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: csi
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
rules:
  - {apiGroups: [""], resources: [nodes, persistentvolumes], verbs: [get]}
  - {apiGroups: [storage.k8s.io], resources: [volumeattachments], verbs: [get, list]}
---
# Source: moncluster/templates/csi/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: moncluster-system-csi-controller
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: csi
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [get]}
  - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
  - {apiGroups: [""], resources: [events], verbs: [create, update, patch]}
  - {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, watch, create, update, patch, delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, update, patch]}
  - {apiGroups: [""], resources: [persistentvolumeclaims/status], verbs: [patch]}
  - {apiGroups: [storage.k8s.io], resources: [storageclasses, csinodes, volumeattributesclasses], verbs: [get, list, watch]}
  - {apiGroups: [storage.k8s.io], resources: [volumeattachments], verbs: [get, list, watch, patch]}
  - {apiGroups: [storage.k8s.io], resources: [volumeattachments/status], verbs: [patch]}
  - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshotclasses], verbs: [get, list, watch]}
  - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshots, volumesnapshotcontents], verbs: [get, list, watch, update, patch]}
  - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshotcontents/status], verbs: [update, patch]}
---
# Source: moncluster/templates/provisioner.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: mons-provisioner-mons
  labels: {"app.kubernetes.io/component":"provisioner","app.kubernetes.io/instance":"release","app.kubernetes.io/name":"moncluster"}
rules:
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [list, create, delete]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
  - apiGroups: [moncluster.io]
    resources: [monclusters]
    verbs: [get]
---
# Source: moncluster/templates/rbac.yaml
# Nodes and volumes are only read, to check placement and the state of the members' nodes and volumes.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: mons-operator-mons
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
rules:
  - apiGroups: [""]
    resources: [nodes, persistentvolumes]
    verbs: [get, list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [csinodes]
    verbs: [list]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [get, create, delete]
  - apiGroups: [scheduling.k8s.io]
    resources: [priorityclasses]
    resourceNames: [mons-monitors]
    verbs: [get]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotclasses]
    verbs: [get, create, patch, delete]
---
# Source: moncluster/templates/csi/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: moncluster-system-csi-controller
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: csi
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: moncluster-system-csi-controller}
subjects:
  - {kind: ServiceAccount, name: csi-controller, namespace: moncluster-system}
---
# Source: moncluster/templates/csi/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: moncluster-system-csi-node
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: csi
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: moncluster-system-csi-node}
subjects:
  - {kind: ServiceAccount, name: csi-node, namespace: moncluster-system}
---
# Source: moncluster/templates/provisioner.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: mons-provisioner-mons
  labels: {"app.kubernetes.io/component":"provisioner","app.kubernetes.io/instance":"release","app.kubernetes.io/name":"moncluster"}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: mons-provisioner-mons
subjects:
  - {kind: ServiceAccount, name: mons-provisioner, namespace: moncluster-system}
---
# Source: moncluster/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: mons-operator-mons
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: mons-operator-mons
subjects:
  - kind: ServiceAccount
    name: operator
    namespace: mons
---
# Source: moncluster/templates/csi/rbac.yaml
# The Leases for the sidecars' leader elections.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: csi-controller
  namespace: moncluster-system
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: csi
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update]}
---
# Source: moncluster/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: mons-operator
  namespace: rook-ceph
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
rules:
  - apiGroups: [moncluster.io]
    resources: [monclusters]
    verbs: [get, list, watch, patch]
  - apiGroups: [moncluster.io]
    resources: [monclusters/status]
    verbs: [update]
  - apiGroups: [moncluster.io]
    resources: [monrecoveries]
    verbs: [list, watch]
  - apiGroups: [moncluster.io]
    resources: [monrecoveries/status]
    verbs: [patch]
  - apiGroups: [moncluster.io]
    resources: [cephstorages]
    verbs: [get, list, watch, patch]
  - apiGroups: [moncluster.io]
    resources: [cephstorages/status]
    verbs: [update]
  # Required to create objects with blockOwnerDeletion on their MonCluster.
  - apiGroups: [moncluster.io]
    resources: [monclusters/finalizers]
    verbs: [update]
  # The only pods that the operator creates itself handle backups, or read the version of a Ceph image. It
  # patches only a label of OSD pods.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  # Checks that the store of a running monitor outlasts a reboot.
  - apiGroups: [""]
    resources: [pods/ephemeralcontainers]
    verbs: [patch]
  - apiGroups: [""]
    resources: [services, configmaps, persistentvolumeclaims]
    verbs: [get, list, watch, create, patch, delete]
  # Without list and watch: only a Secret whose name is known can be read. Names in rules cannot be patterns, so
  # the Secrets of each MonCluster cannot be listed here.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create, patch, delete]
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [list, create]
---
# Source: moncluster/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: mons-operator
  namespace: other
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
rules:
  - apiGroups: [moncluster.io]
    resources: [monclusters]
    verbs: [get, list, watch, patch]
  - apiGroups: [moncluster.io]
    resources: [monclusters/status]
    verbs: [update]
  - apiGroups: [moncluster.io]
    resources: [monrecoveries]
    verbs: [list, watch]
  - apiGroups: [moncluster.io]
    resources: [monrecoveries/status]
    verbs: [patch]
  - apiGroups: [moncluster.io]
    resources: [cephstorages]
    verbs: [get, list, watch, patch]
  - apiGroups: [moncluster.io]
    resources: [cephstorages/status]
    verbs: [update]
  # Required to create objects with blockOwnerDeletion on their MonCluster.
  - apiGroups: [moncluster.io]
    resources: [monclusters/finalizers]
    verbs: [update]
  # The only pods that the operator creates itself handle backups, or read the version of a Ceph image. It
  # patches only a label of OSD pods.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  # Checks that the store of a running monitor outlasts a reboot.
  - apiGroups: [""]
    resources: [pods/ephemeralcontainers]
    verbs: [patch]
  - apiGroups: [""]
    resources: [services, configmaps, persistentvolumeclaims]
    verbs: [get, list, watch, create, patch, delete]
  # Without list and watch: only a Secret whose name is known can be read. Names in rules cannot be patterns, so
  # the Secrets of each MonCluster cannot be listed here.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create, patch, delete]
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [list, create]
---
# Source: moncluster/templates/rbac.yaml
# The monitor list of ceph-csi.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: mons-operator-mons-ceph-csi-config
  namespace: "other"
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: ["ceph-csi-config"]
    verbs: [get, patch]
---
# Source: moncluster/templates/rbac.yaml
# The monitor list of ceph-csi.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: mons-operator-mons-ceph-csi-config
  namespace: "moncluster-system"
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: ["ceph-csi-config"]
    verbs: [get, patch]
---
# Source: moncluster/templates/rbac.yaml
# The Lease for leader election among the replicas.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: mons-operator-lease
  namespace: mons
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [mons-operator]
    verbs: [get, update]
---
# Source: moncluster/templates/csi/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: csi-controller
  namespace: moncluster-system
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: csi
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: csi-controller}
subjects:
  - {kind: ServiceAccount, name: csi-controller, namespace: moncluster-system}
---
# Source: moncluster/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: mons-operator
  namespace: rook-ceph
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: mons-operator
subjects:
  - kind: ServiceAccount
    name: operator
    namespace: mons
---
# Source: moncluster/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: mons-operator
  namespace: other
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: mons-operator
subjects:
  - kind: ServiceAccount
    name: operator
    namespace: mons
---
# Source: moncluster/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: mons-operator-mons-ceph-csi-config
  namespace: "other"
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: mons-operator-mons-ceph-csi-config
subjects:
  - kind: ServiceAccount
    name: operator
    namespace: mons
---
# Source: moncluster/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: mons-operator-mons-ceph-csi-config
  namespace: "moncluster-system"
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: mons-operator-mons-ceph-csi-config
subjects:
  - kind: ServiceAccount
    name: operator
    namespace: mons
---
# Source: moncluster/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: mons-operator-lease
  namespace: mons
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: mons-operator-lease
subjects:
  - kind: ServiceAccount
    name: operator
    namespace: mons
---
# Source: moncluster/templates/service.yaml
# Metrics and probes, for administrators, helm test and scrapers that do not support PodMonitors.
apiVersion: v1
kind: Service
metadata:
  name: mons-operator
  namespace: mons
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
spec:
  selector:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
  ports:
    - name: metrics
      port: 9090
      targetPort: metrics
---
# Source: moncluster/templates/csi/node.yaml
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: csi-rbd-node
  namespace: moncluster-system
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: csi
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  selector:
    matchLabels: {"app.kubernetes.io/name":"csi-rbd-node"}
  updateStrategy: {type: RollingUpdate}
  template:
    metadata:
      labels: {"app.kubernetes.io/name":"csi-rbd-node"}
    spec:
      serviceAccountName: csi-node
      priorityClassName: "system-node-critical"
      nodeSelector: {"kubernetes.io/os":"linux"}
      tolerations: [{"operator":"Exists"}]
      imagePullSecrets: [{"name":"registry"}]
      # A kernel mount keeps using the network namespace in which it was made, also after this pod has ended.
      hostNetwork: true
      # ceph-fuse reads the groups of a calling process from /proc. Without them, a pod's fsGroup grants no access.
      hostPID: true
      dnsPolicy: ClusterFirstWithHostNet
      securityContext: {runAsUser: 0}
      containers:
        - name: plugin
          image: "quay.io/cephcsi/cephcsi:v3.17.1"
          args:
            - --type=rbd
            - --drivername=rbd.csi.ceph.com
            - --nodeserver=true
            - --nodeid=$(NODE_ID)
            - --endpoint=unix:///csi/csi.sock
            - --stagingpath=/data/kubelet/plugins/kubernetes.io/csi/
          env:
            - {name: NODE_ID, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          resources: {"requests":{"cpu":"10m","memory":"32Mi"}}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {privileged: true}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: keys, mountPath: /tmp/csi/keys}
            - {name: ceph-csi-config, mountPath: /etc/ceph-csi-config}
            - {name: plugins, mountPath: "/data/kubelet/plugins", mountPropagation: Bidirectional}
            - {name: pods, mountPath: "/data/kubelet/pods", mountPropagation: Bidirectional}
            - {name: dev, mountPath: /dev}
            - {name: sys, mountPath: /sys}
            - {name: run-mount, mountPath: /run/mount}
            - {name: modules, mountPath: /lib/modules, readOnly: true}
            - {name: selinux, mountPath: /etc/selinux, readOnly: true}
        - name: registrar
          image: "registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.17.0"
          args:
            - --csi-address=/csi/csi.sock
            - --kubelet-registration-path=/data/kubelet/plugins/rbd.csi.ceph.com/csi.sock
          resources: {"requests":{"cpu":"10m","memory":"32Mi"}}
          # Under SELinux only a privileged container may use the socket of another one.
          securityContext: {privileged: true}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: registration, mountPath: /registration}
      volumes:
        - {name: socket, hostPath: {path: "/data/kubelet/plugins/rbd.csi.ceph.com", type: DirectoryOrCreate}}
        - {name: keys, emptyDir: {medium: Memory}}
        - {name: ceph-csi-config, configMap: {name: ceph-csi-config}}
        - {name: registration, hostPath: {path: "/data/kubelet/plugins_registry", type: Directory}}
        - {name: plugins, hostPath: {path: "/data/kubelet/plugins", type: Directory}}
        - {name: pods, hostPath: {path: "/data/kubelet/pods", type: Directory}}
        - {name: dev, hostPath: {path: /dev}}
        - {name: sys, hostPath: {path: /sys}}
        - {name: run-mount, hostPath: {path: /run/mount}}
        - {name: modules, hostPath: {path: /lib/modules}}
        - {name: selinux, hostPath: {path: /etc/selinux}}
---
# Source: moncluster/templates/csi/node.yaml
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: csi-cephfs-node
  namespace: moncluster-system
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: csi
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  selector:
    matchLabels: {"app.kubernetes.io/name":"csi-cephfs-node"}
  updateStrategy: {type: RollingUpdate}
  template:
    metadata:
      labels: {"app.kubernetes.io/name":"csi-cephfs-node"}
    spec:
      serviceAccountName: csi-node
      priorityClassName: "system-node-critical"
      nodeSelector: {"kubernetes.io/os":"linux"}
      tolerations: [{"operator":"Exists"}]
      imagePullSecrets: [{"name":"registry"}]
      # A kernel mount keeps using the network namespace in which it was made, also after this pod has ended.
      hostNetwork: true
      # ceph-fuse reads the groups of a calling process from /proc. Without them, a pod's fsGroup grants no access.
      hostPID: true
      dnsPolicy: ClusterFirstWithHostNet
      securityContext: {runAsUser: 0}
      containers:
        - name: plugin
          image: "quay.io/cephcsi/cephcsi:v3.17.1"
          args:
            - --type=cephfs
            - --drivername=cephfs.csi.ceph.com
            - --nodeserver=true
            - --nodeid=$(NODE_ID)
            - --endpoint=unix:///csi/csi.sock
            - --stagingpath=/data/kubelet/plugins/kubernetes.io/csi/
          env:
            - {name: NODE_ID, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          resources: {"requests":{"cpu":"10m","memory":"32Mi"}}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {privileged: true}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: keys, mountPath: /tmp/csi/keys}
            - {name: ceph-csi-config, mountPath: /etc/ceph-csi-config}
            - {name: plugins, mountPath: "/data/kubelet/plugins", mountPropagation: Bidirectional}
            - {name: pods, mountPath: "/data/kubelet/pods", mountPropagation: Bidirectional}
            - {name: dev, mountPath: /dev}
            - {name: sys, mountPath: /sys}
            - {name: run-mount, mountPath: /run/mount}
            - {name: modules, mountPath: /lib/modules, readOnly: true}
            - {name: selinux, mountPath: /etc/selinux, readOnly: true}
            - {name: mountinfo, mountPath: /csi/mountinfo}
        - name: registrar
          image: "registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.17.0"
          args:
            - --csi-address=/csi/csi.sock
            - --kubelet-registration-path=/data/kubelet/plugins/cephfs.csi.ceph.com/csi.sock
          resources: {"requests":{"cpu":"10m","memory":"32Mi"}}
          # Under SELinux only a privileged container may use the socket of another one.
          securityContext: {privileged: true}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: registration, mountPath: /registration}
      volumes:
        - {name: socket, hostPath: {path: "/data/kubelet/plugins/cephfs.csi.ceph.com", type: DirectoryOrCreate}}
        - {name: keys, emptyDir: {medium: Memory}}
        - {name: ceph-csi-config, configMap: {name: ceph-csi-config}}
        - {name: registration, hostPath: {path: "/data/kubelet/plugins_registry", type: Directory}}
        - {name: plugins, hostPath: {path: "/data/kubelet/plugins", type: Directory}}
        - {name: pods, hostPath: {path: "/data/kubelet/pods", type: Directory}}
        - {name: dev, hostPath: {path: /dev}}
        - {name: sys, hostPath: {path: /sys}}
        - {name: run-mount, hostPath: {path: /run/mount}}
        - {name: modules, hostPath: {path: /lib/modules}}
        - {name: selinux, hostPath: {path: /etc/selinux}}
        - {name: mountinfo, hostPath: {path: "/data/kubelet/plugins/cephfs.csi.ceph.com/mountinfo", type: DirectoryOrCreate}}
---
# Source: moncluster/templates/provisioner.yaml
# Keeps one empty directory of each node on offer as a volume for a monitor, and deletes those of removed monitors.
# A container creates them, because that sees the host's disk. A kubelet that runs in a container itself would create them
# among its own files, which a reboot deletes.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: mons-provisioner
  namespace: moncluster-system
  labels: {"app.kubernetes.io/component":"provisioner","app.kubernetes.io/instance":"release","app.kubernetes.io/name":"moncluster"}
spec:
  selector:
    matchLabels: {"app.kubernetes.io/component":"provisioner","app.kubernetes.io/instance":"release","app.kubernetes.io/name":"moncluster"}
  # No running monitor depends on these pods, and a dead node must not hold up the others.
  updateStrategy: {rollingUpdate: {maxUnavailable: 100%}}
  template:
    metadata:
      labels: {"app.kubernetes.io/component":"provisioner","app.kubernetes.io/instance":"release","app.kubernetes.io/name":"moncluster"}
    spec:
      serviceAccountName: mons-provisioner
      priorityClassName: mons-monitors
      imagePullSecrets: [{"name":"registry"}]
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - key: kubernetes.io/hostname
                    operator: In
                    values:
                      - "a.example"
      tolerations: [{operator: Exists}]
      terminationGracePeriodSeconds: 5
      securityContext:
        runAsUser: 0
        runAsGroup: 0
        # SELinux lets no other type of container write to the host's directories.
        seLinuxOptions: {type: spc_t}
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: provisioner
          image: registry.example/moncluster@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
          imagePullPolicy: IfNotPresent
          command: [/usr/bin/moncluster-operator, provision]
          args:
            - --node=$(NODE_NAME)
            - --class=mons-monitors
            - --size=50Gi
            - "--directory=/var/lib/moncluster"
            - --mounted-at=/stores
            - --label=app.kubernetes.io/component=local-storage
            - --label=app.kubernetes.io/instance=release
            - --label=app.kubernetes.io/name=moncluster
            - --log-format=json
          env:
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          resources: {requests: {cpu: 5m, memory: 16Mi}}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            # The stores belong to the monitors' user.
            capabilities: {drop: [ALL], add: [DAC_OVERRIDE]}
          volumeMounts:
            - {name: stores, mountPath: /stores}
      volumes:
        - {name: stores, hostPath: {path: "/var/lib/moncluster", type: DirectoryOrCreate}}
---
# Source: moncluster/templates/csi/controller.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: csi-rbd-controller
  namespace: moncluster-system
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: csi
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  replicas: 2
  selector:
    matchLabels: {"app.kubernetes.io/name":"csi-rbd-controller"}
  template:
    metadata:
      labels: {"app.kubernetes.io/name":"csi-rbd-controller"}
    spec:
      serviceAccountName: csi-controller
      priorityClassName: "system-cluster-critical"
      nodeSelector: {"kubernetes.io/os":"linux"}
      tolerations: []
      imagePullSecrets: [{"name":"registry"}]
      # A volume can leave a dead node only while a controller runs on another one.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels: {"app.kubernetes.io/name":"csi-rbd-controller"}
      # The containers share a socket that belongs to root.
      securityContext: {runAsUser: 0}
      containers:
        - name: plugin
          image: "quay.io/cephcsi/cephcsi:v3.17.1"
          args:
            - --type=rbd
            - --drivername=rbd.csi.ceph.com
            - --controllerserver=true
            - --nodeid=$(NODE_ID)
            - --endpoint=unix:///csi/csi.sock
          env:
            - {name: NODE_ID, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          resources: {"requests":{"cpu":"10m","memory":"32Mi"}}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: keys, mountPath: /tmp/csi/keys}
            - {name: ceph-csi-config, mountPath: /etc/ceph-csi-config}
        - name: attacher
          image: "registry.k8s.io/sig-storage/csi-attacher:v4.12.0"
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election=true
            - --timeout=150s
            - --retry-interval-max=30s
            - --default-fstype=ext4
          resources: {"requests":{"cpu":"10m","memory":"32Mi"}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: provisioner
          image: "registry.k8s.io/sig-storage/csi-provisioner:v6.2.0"
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election=true
            - --timeout=150s
            - --retry-interval-max=30s
            - --default-fstype=ext4
            - --extra-create-metadata=true
            - --immediate-topology=false
          resources: {"requests":{"cpu":"10m","memory":"32Mi"}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: resizer
          image: "registry.k8s.io/sig-storage/csi-resizer:v2.1.0"
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election=true
            - --timeout=150s
            - --retry-interval-max=30s
            - --handle-volume-inuse-error=false
          resources: {"requests":{"cpu":"10m","memory":"32Mi"}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: snapshotter
          image: "registry.k8s.io/sig-storage/csi-snapshotter:v8.5.0"
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election=true
            - --timeout=150s
            - --retry-interval-max=30s
            - --extra-create-metadata=true
          resources: {"requests":{"cpu":"10m","memory":"32Mi"}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: socket, mountPath: /csi}
      volumes:
        - {name: socket, emptyDir: {medium: Memory}}
        - {name: keys, emptyDir: {medium: Memory}}
        # Naming the key delays the start until the operator has written it. A PVC that fails without it waits five minutes.
        - {name: ceph-csi-config, configMap: {name: ceph-csi-config, items: [{key: config.json, path: config.json}]}}
---
# Source: moncluster/templates/csi/controller.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: csi-cephfs-controller
  namespace: moncluster-system
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: csi
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  replicas: 2
  selector:
    matchLabels: {"app.kubernetes.io/name":"csi-cephfs-controller"}
  template:
    metadata:
      labels: {"app.kubernetes.io/name":"csi-cephfs-controller"}
    spec:
      serviceAccountName: csi-controller
      priorityClassName: "system-cluster-critical"
      nodeSelector: {"kubernetes.io/os":"linux"}
      tolerations: []
      imagePullSecrets: [{"name":"registry"}]
      # A volume can leave a dead node only while a controller runs on another one.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels: {"app.kubernetes.io/name":"csi-cephfs-controller"}
      # The containers share a socket that belongs to root.
      securityContext: {runAsUser: 0}
      containers:
        - name: plugin
          image: "quay.io/cephcsi/cephcsi:v3.17.1"
          args:
            - --type=cephfs
            - --drivername=cephfs.csi.ceph.com
            - --controllerserver=true
            - --nodeid=$(NODE_ID)
            - --endpoint=unix:///csi/csi.sock
          env:
            - {name: NODE_ID, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          resources: {"requests":{"cpu":"10m","memory":"32Mi"}}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: keys, mountPath: /tmp/csi/keys}
            - {name: ceph-csi-config, mountPath: /etc/ceph-csi-config}
        - name: attacher
          image: "registry.k8s.io/sig-storage/csi-attacher:v4.12.0"
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election=true
            - --timeout=150s
            - --retry-interval-max=30s
          resources: {"requests":{"cpu":"10m","memory":"32Mi"}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: provisioner
          image: "registry.k8s.io/sig-storage/csi-provisioner:v6.2.0"
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election=true
            - --timeout=150s
            - --retry-interval-max=30s
            - --extra-create-metadata=true
            - --immediate-topology=false
          resources: {"requests":{"cpu":"10m","memory":"32Mi"}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: resizer
          image: "registry.k8s.io/sig-storage/csi-resizer:v2.1.0"
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election=true
            - --timeout=150s
            - --retry-interval-max=30s
            - --handle-volume-inuse-error=false
          resources: {"requests":{"cpu":"10m","memory":"32Mi"}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: snapshotter
          image: "registry.k8s.io/sig-storage/csi-snapshotter:v8.5.0"
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election=true
            - --timeout=150s
            - --retry-interval-max=30s
            - --extra-create-metadata=true
          resources: {"requests":{"cpu":"10m","memory":"32Mi"}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: socket, mountPath: /csi}
      volumes:
        - {name: socket, emptyDir: {medium: Memory}}
        - {name: keys, emptyDir: {medium: Memory}}
        # Naming the key delays the start until the operator has written it. A PVC that fails without it waits five minutes.
        - {name: ceph-csi-config, configMap: {name: ceph-csi-config, items: [{key: config.json, path: config.json}]}}
---
# Source: moncluster/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mons-operator
  namespace: mons
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: moncluster
      app.kubernetes.io/instance: release
      app.kubernetes.io/component: operator
  template:
    metadata:
      labels:
        app.kubernetes.io/name: moncluster
        app.kubernetes.io/instance: release
        app.kubernetes.io/component: operator
        app.kubernetes.io/version: "0.4.0"
        app.kubernetes.io/managed-by: Helm
        helm.sh/chart: moncluster-0.4.0
        team: storage
      annotations:
        example.org/reason: why
    spec:
      serviceAccountName: operator
      imagePullSecrets:
        - name: registry
      priorityClassName: system-cluster-critical
      securityContext:
        runAsNonRoot: true
        runAsUser: 167
        runAsGroup: 167
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 10
      containers:
        - name: operator
          image: registry.example/moncluster@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
          imagePullPolicy: IfNotPresent
          command: [/usr/bin/moncluster-operator]
          args:
            - --verbose
          env:
            - name: MONCLUSTER_LISTEN
              value: "[::]:9090"
            - name: MONCLUSTER_MONITOR_IMAGE
              value: registry.example/moncluster@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
            - name: MONCLUSTER_MONITOR_PULL_POLICY
              value: IfNotPresent
            - name: MONCLUSTER_MONITOR_PULL_SECRETS
              value: registry
            - name: MONCLUSTER_PRIORITY_CLASS
              value: mons-monitors
            - name: MONCLUSTER_EXTRA_CSI_DRIVERS
              value: "rbd.example.com"
            - name: MONCLUSTER_EXTRA_SECRET_NAMESPACES
              value: "keys,${pvc.namespace}"
            - name: MONCLUSTER_CSI_CONFIG_MAPS
              value: "other/ceph-csi-config,moncluster-system/ceph-csi-config"
            - name: MONCLUSTER_WATCH_NAMESPACES
              value: "rook-ceph,other"
            - name: MONCLUSTER_LOG
              value: "info"
            - name: MONCLUSTER_LOG_FORMAT
              value: json
            - name: MONCLUSTER_LEASE
              value: mons-operator
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: RUST_BACKTRACE
              value: "1"
          ports:
            - name: metrics
              containerPort: 9090
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 20
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            limits:
              memory: 128Mi
            requests:
              cpu: 10m
              memory: 48Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
      nodeSelector:
        kubernetes.io/os: linux
      # Healing a dead node must not wait until this pod has left it.
      tolerations:
        - key: node.kubernetes.io/unreachable
          operator: Exists
          effect: NoExecute
          tolerationSeconds: 30
        - key: node.kubernetes.io/not-ready
          operator: Exists
          effect: NoExecute
          tolerationSeconds: 30
        - key: storage
          operator: Exists
      affinity:
        nodeAffinity: {}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: zone
          whenUnsatisfiable: ScheduleAnyway
---
# Source: moncluster/templates/csi/driver.yaml
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: rbd.csi.ceph.com
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: csi
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  # Attachments keep a ReadWriteOnce volume on one node.
  attachRequired: true
  podInfoOnMount: true
  fsGroupPolicy: File
  seLinuxMount: true
---
# Source: moncluster/templates/csi/driver.yaml
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: cephfs.csi.ceph.com
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: csi
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  # Attachments keep a ReadWriteOnce volume on one node.
  attachRequired: true
  podInfoOnMount: true
  fsGroupPolicy: File
  seLinuxMount: true
---
# Source: moncluster/templates/podmonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: mons-operator
  namespace: mons
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
    release: prometheus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: moncluster
      app.kubernetes.io/instance: release
      app.kubernetes.io/component: operator
  podMetricsEndpoints:
    - port: metrics
      interval: 15s
      # The namespace label is that of the MonCluster, not that of the operator.
      honorLabels: true
---
# Source: moncluster/templates/podmonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: mons-monitors
  namespace: mons
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
    release: prometheus
spec:
  namespaceSelector:
    matchNames:
      - rook-ceph
      - other
  selector:
    matchExpressions:
      - {key: moncluster.io/member, operator: Exists}
  podTargetLabels: [moncluster.io/cluster, moncluster.io/member]
  podMetricsEndpoints:
    - port: http
      scheme: https
      interval: 15s
      # Each cluster has its own CA; metrics contain no secrets.
      tlsConfig:
        insecureSkipVerify: true
---
# Source: moncluster/templates/podmonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: mons-managers
  namespace: mons
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
    release: prometheus
spec:
  namespaceSelector:
    matchNames:
      - rook-ceph
      - other
  selector:
    matchLabels:
      app.kubernetes.io/component: mgr
    matchExpressions:
      - {key: moncluster.io/storage, operator: Exists}
  podTargetLabels: [moncluster.io/cluster]
  podMetricsEndpoints:
    # The pods have this port if their CephStorage sets `metrics`.
    - port: metrics
      interval: 15s
      honorLabels: true
---
# Source: moncluster/templates/prometheusrule.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: mons
  namespace: mons
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
    release: prometheus
spec:
  # Tested by testdata/alerts_test.yaml. The operator's metrics describe clusters, and a monitor's describe itself.
  # MonQuorumLost uses both, so that it fires as long as either is running.
  groups:
    - name: moncluster
      rules:
        - alert: MonQuorumLost
          expr: >-
            (moncluster_cluster_quorum_members < moncluster_cluster_quorum_required)
            or
            (max by (namespace, cluster) (label_replace(moncluster_ready, "cluster", "$1", "moncluster_io_cluster", "(.+)")) == 0)
          for: 30s
          labels: {severity: critical}
          annotations:
            summary: "{{ $labels.namespace }}/{{ $labels.cluster }} has no quorum: nothing that needs a monitor works"
            action: "kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}; docs/guides/runbook.md, 'Quorum lost'"
        - alert: MonQuorumAtRisk
          expr: moncluster_cluster_fault_tolerance == 0 and on (namespace, cluster) moncluster_cluster_quorum_required > 1 and on (namespace, cluster) moncluster_cluster_quorum_members >= moncluster_cluster_quorum_required
          for: 2m
          labels: {severity: critical}
          annotations:
            summary: "{{ $labels.namespace }}/{{ $labels.cluster }} would lose its quorum if one more monitor failed"
            action: "check why members are out: kubectl moncluster status -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
        - alert: MonStoreInDanger
          expr: moncluster_cluster_store_in_danger == 1
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: "a monitor of {{ $labels.namespace }}/{{ $labels.cluster }} is about to lose its store: {{ $labels.reason }}"
            action: "drain and reboot no node: kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
        - alert: MonMemberDown
          expr: moncluster_cluster_member_in_quorum == 0
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: "mon.{{ $labels.member }} of {{ $labels.namespace }}/{{ $labels.cluster }} is out of quorum and was not replaced"
            action: "check the Healing condition: kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
        - alert: MonHealingStuck
          expr: moncluster_cluster_healing_blocked == 1
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.namespace }}/{{ $labels.cluster }} cannot heal: {{ $labels.reason }}"
            action: "kubectl describe moncluster {{ $labels.cluster }} -n {{ $labels.namespace }}"
        - alert: MonOperationStuck
          expr: moncluster_cluster_operation_seconds > 1800
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.type }} of {{ $labels.namespace }}/{{ $labels.cluster }} takes more than half an hour, in step {{ $labels.step }}"
            action: "kubectl moncluster status -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
        - alert: MonStoreLowSpace
          expr: moncluster_disk_available_bytes / moncluster_disk_size_bytes < 0.15
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "the volume of {{ $labels.namespace }}/{{ $labels.pod }} is nearly full; the monitor stops at 5 % free"
            action: "increase the size in spec.storage.volumeClaimTemplate"
        - alert: MonClockSkew
          expr: moncluster_cluster_condition{condition="ClockSynchronized", status="False"} == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "the clocks of the monitors of {{ $labels.namespace }}/{{ $labels.cluster }} differ by more than the allowed skew"
            action: "find the skewed monitors, and synchronise their nodes' clocks: kubectl describe moncluster {{ $labels.cluster }} -n {{ $labels.namespace }}"
        - alert: MonCertExpiring
          # The operator renews certificates when a third of their one-year validity is left.
          expr: moncluster_certificate_expiry_timestamp_seconds - time() < 30 * 86400
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: "the certificate of {{ $labels.namespace }}/{{ $labels.pod }} expires in less than 30 days: the operator will then be unable to probe this monitor"
            action: "check why the operator does not renew it: its log, and whether it may change Secrets in {{ $labels.namespace }}"
        - alert: MonBackupTooOld
          expr: moncluster_cluster_backup_age_seconds > 2 * (moncluster_cluster_backup_interval_seconds > 0)
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.namespace }}/{{ $labels.cluster }} has had no successful backup for more than two intervals"
            action: "check the BackedUp condition: kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
        - alert: MonOperatorDown
          expr: absent(moncluster_operator_leader == 1)
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "no operator is active: monitors keep running, but nothing heals or scales"
            action: "kubectl get pods -A -l app.kubernetes.io/component=operator"
        - alert: MonOperatorNotSynced
          expr: moncluster_operator_synced == 0 and moncluster_operator_leader == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "the active operator cannot watch some objects, and does not reconcile what depends on them"
            action: "look for 'cannot watch' in its log, and check its role and the CRDs"
        - alert: MonOperatorInvalidObject
          expr: moncluster_operator_invalid_object == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "the operator cannot decode {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }}, and skips it"
            action: "correct the field that its status or the operator's log names"
        - alert: MonOperatorPanics
          expr: increase(moncluster_operator_reconcile_errors_total{error="panic"}[5m]) > 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "the operator fails to reconcile {{ $labels.namespace }}/{{ $labels.cluster }} because of a bug"
            action: "revert the last change of the object, and report the panic in the operator's log"
        - alert: CephStorageUnavailable
          expr: max without (reason, condition, status) (moncluster_storage_condition{condition="Available", status="False"}) == 1
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: "the CephStorage {{ $labels.namespace }}/{{ $labels.storage }} blocks I/O: inactive PGs, no active MDS, full or paused"
            action: "kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
        - alert: CephStorageDegraded
          expr: max without (reason, condition, status) (moncluster_storage_condition{condition="Degraded", status="True"}) == 1
          for: 30m
          labels: {severity: warning}
          annotations:
            summary: "the CephStorage {{ $labels.namespace }}/{{ $labels.storage }} has a daemon down or PGs that are not clean"
            action: "kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
        - alert: CephStorageNotUpToDate
          expr: max without (reason, condition, status) (moncluster_storage_condition{condition="UpToDate", status="False"}) == 1
          for: 120m
          labels: {severity: warning}
          annotations:
            summary: "the CephStorage {{ $labels.namespace }}/{{ $labels.storage }} does not match its spec"
            action: "kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
        - alert: CephStorageHealthError
          expr: moncluster_storage_health == 2
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: "the CephStorage {{ $labels.namespace }}/{{ $labels.storage }} reports HEALTH_ERR"
            action: "kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
        - alert: CephStorageHealthWarning
          expr: moncluster_storage_health == 1
          for: 30m
          labels: {severity: warning}
          annotations:
            summary: "the CephStorage {{ $labels.namespace }}/{{ $labels.storage }} reports HEALTH_WARN"
            action: "kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
        - alert: CephStorageNearFull
          expr: moncluster_storage_used_percent >= 75
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: "the CephStorage {{ $labels.namespace }}/{{ $labels.storage }} is at least 75 % full"
            action: "kubectl moncluster doctor -c {{ $labels.cluster }} -n {{ $labels.namespace }}"
---
# Source: moncluster/templates/provisioner.yaml
# A role cannot limit the paths of the volumes that it allows to create.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: mons-provisioner-mons
  labels: {"app.kubernetes.io/component":"provisioner","app.kubernetes.io/instance":"release","app.kubernetes.io/name":"moncluster"}
spec:
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [persistentvolumes]
        operations: [CREATE, DELETE]
  matchConditions:
    - name: provisioner
      expression: request.userInfo.username == 'system:serviceaccount:moncluster-system:mons-provisioner'
  validations:
    - expression: "(request.operation == 'CREATE' ? object : oldObject).spec.storageClassName == 'mons-monitors'"
      message: the provisioner may change only volumes of the class mons-monitors
    - expression: "request.operation != 'CREATE' || has(object.spec.local) && object.spec.local.path.startsWith(\"/var/lib/moncluster/\")"
      message: the provisioner may create only local volumes under localStorage.monitors.directory
---
# Source: moncluster/templates/provisioner.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: mons-provisioner-mons
  labels: {"app.kubernetes.io/component":"provisioner","app.kubernetes.io/instance":"release","app.kubernetes.io/name":"moncluster"}
spec:
  policyName: mons-provisioner-mons
  validationActions: [Deny]
---
# Source: moncluster/templates/tests/ready.yaml
# helm test: the operator answers, and its view of the API server is complete.
apiVersion: v1
kind: Pod
metadata:
  name: mons-operator-test
  namespace: mons
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  imagePullSecrets:
    - name: registry
  nodeSelector:
    kubernetes.io/os: linux
  securityContext:
    runAsNonRoot: true
    runAsUser: 167
    runAsGroup: 167
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: test
      image: registry.example/moncluster@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
      imagePullPolicy: IfNotPresent
      # No DNS is needed here: the kubelet passes Service addresses as environment variables.
      command: [/usr/bin/moncluster-operator, check, --url, "http://$(MONS_OPERATOR_SERVICE_HOST):9090/readyz"]
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
