---
# Source: moncluster/templates/priorityclass.yaml
# For monitors: Kubernetes' own critical classes are rejected outside kube-system where a quota guards them, as on GKE.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: mons-monitors
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.2.0
  annotations:
    # Pods that name a deleted class are rejected, and monitors outlive the chart.
    helm.sh/resource-policy: keep
# Helm keeps numbers as floats, and would write a large one as 1e+08.
value: 100000000
description: Ceph monitors, which other pods need for their storage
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.2.0
  annotations:
    example.org/role: mons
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.2.0
rules:
  - apiGroups: [""]
    resources: [nodes, persistentvolumes]
    verbs: [get, list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [get, create, delete]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotclasses]
    verbs: [get, create, patch, delete]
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.2.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: mons-operator-mons
subjects:
  - kind: ServiceAccount
    name: operator
    namespace: mons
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.2.0
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [mons-operator]
    verbs: [get, update]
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.2.0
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
  name: mons-operator-lease
  namespace: mons
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.2.0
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
        app.kubernetes.io/version: "0.2.0"
        app.kubernetes.io/managed-by: Helm
        helm.sh/chart: moncluster-0.2.0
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
            - name: MONCLUSTER_EXTRA_CSI_DRIVERS
              value: "rbd.example.com"
            - name: MONCLUSTER_EXTRA_SECRET_NAMESPACES
              value: "keys,${pvc.namespace}"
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.2.0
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
