---
# Source: moncluster/templates/priorityclass.yaml
# Kubernetes' own critical classes are rejected outside kube-system where a quota guards them, as on GKE.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: release-moncluster-monitors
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
# Source: moncluster/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: release-moncluster-operator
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
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: metrics
---
# Source: moncluster/templates/pdb.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: release-moncluster-operator
  namespace: mons
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
spec:
  minAvailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: moncluster
      app.kubernetes.io/instance: release
      app.kubernetes.io/component: operator
---
# Source: moncluster/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: release-moncluster-operator
  namespace: mons
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
---
# Source: moncluster/templates/rbac.yaml
# Nodes and volumes are only read, to check placement and the state of the members' nodes and volumes.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: release-moncluster-operator-mons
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
    resourceNames: [release-moncluster-monitors]
    verbs: [get]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotclasses]
    verbs: [get, create, patch, delete]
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
kind: ClusterRole
metadata:
  name: release-moncluster-operator-mons-view
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [moncluster.io]
    resources: [monclusters, monrecoveries, cephstorages]
    verbs: [get, list, watch]
  - apiGroups: [moncluster.io]
    resources: [monclusters/status, monclusters/scale, monrecoveries/status, cephstorages/status]
    verbs: [get]
---
# Source: moncluster/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: release-moncluster-operator-mons-edit
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [moncluster.io]
    resources: [monclusters, monrecoveries, cephstorages]
    verbs: [get, list, watch, create, patch, update, delete]
  - apiGroups: [moncluster.io]
    resources: [monclusters/scale]
    verbs: [get, patch, update]
---
# Source: moncluster/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: release-moncluster-operator-mons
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
  name: release-moncluster-operator-mons
subjects:
  - kind: ServiceAccount
    name: release-moncluster-operator
    namespace: mons
---
# Source: moncluster/templates/rbac.yaml
# The Lease for leader election among the replicas.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: release-moncluster-operator-lease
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
    resourceNames: [release-moncluster-operator]
    verbs: [get, update]
---
# Source: moncluster/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: release-moncluster-operator-lease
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
  name: release-moncluster-operator-lease
subjects:
  - kind: ServiceAccount
    name: release-moncluster-operator
    namespace: mons
---
# Source: moncluster/templates/service.yaml
# Metrics and probes, for administrators, helm test and scrapers that do not support PodMonitors.
apiVersion: v1
kind: Service
metadata:
  name: release-moncluster-operator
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
      port: 8080
      targetPort: metrics
---
# Source: moncluster/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: release-moncluster-operator
  namespace: mons
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
spec:
  replicas: 2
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
    spec:
      serviceAccountName: release-moncluster-operator
      priorityClassName: release-moncluster-monitors
      securityContext:
        runAsNonRoot: true
        runAsUser: 167
        runAsGroup: 167
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 10
      containers:
        - name: operator
          image: localhost/moncluster:0.4.0
          imagePullPolicy: IfNotPresent
          command: [/usr/bin/moncluster-operator]
          env:
            - name: MONCLUSTER_LISTEN
              value: "[::]:8080"
            - name: MONCLUSTER_MONITOR_IMAGE
              value: localhost/moncluster:0.4.0
            - name: MONCLUSTER_MONITOR_PULL_POLICY
              value: IfNotPresent
            - name: MONCLUSTER_PRIORITY_CLASS
              value: release-moncluster-monitors
            - name: MONCLUSTER_WATCH_NAMESPACES
              value: ""
            - name: MONCLUSTER_LOG
              value: "info"
            - name: MONCLUSTER_LOG_FORMAT
              value: json
            - name: MONCLUSTER_LEASE
              value: release-moncluster-operator
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          ports:
            - name: metrics
              containerPort: 8080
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
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: moncluster
                    app.kubernetes.io/instance: release
                    app.kubernetes.io/component: operator
---
# Source: moncluster/templates/deletion-guard.yaml
# A foreground deletion stops the daemons before any finalizer can hold it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: release-moncluster-operator-mons-volumes-in-use
  annotations:
    helm.sh/resource-policy: keep
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
spec:
  matchConstraints:
    resourceRules:
      - apiGroups: [moncluster.io]
        apiVersions: ["*"]
        resources: [monclusters, cephstorages]
        operations: [DELETE]
  validations:
    - expression: >-
        !has(oldObject.metadata.finalizers) || !('moncluster.io/volumes-in-use' in oldObject.metadata.finalizers)
        || !has(request.options.propagationPolicy) || request.options.propagationPolicy != 'Foreground'
      message: "PersistentVolumes use this Ceph cluster: delete them first, or annotate the object with moncluster.io/force-delete=true"
---
# Source: moncluster/templates/deletion-guard.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: release-moncluster-operator-mons-volumes-in-use
  annotations:
    helm.sh/resource-policy: keep
  labels:
    app.kubernetes.io/name: moncluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: moncluster-0.4.0
spec:
  policyName: release-moncluster-operator-mons-volumes-in-use
  validationActions: [Deny]
---
# Source: moncluster/templates/tests/ready.yaml
# helm test: the operator answers, and its view of the API server is complete.
apiVersion: v1
kind: Pod
metadata:
  name: release-moncluster-operator-test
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
      image: localhost/moncluster:0.4.0
      imagePullPolicy: IfNotPresent
      # No DNS is needed here: the kubelet passes Service addresses as environment variables.
      command: [/usr/bin/moncluster-operator, check, --url, "http://$(RELEASE_MONCLUSTER_OPERATOR_SERVICE_HOST):8080/readyz"]
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
