{{- if .Values.rbac.create }}
{{- $root := . }}
# Nodes and volumes are only read, to check placement and the state of the members' nodes and volumes.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "moncluster.operator" . }}-{{ .Release.Namespace }}
  labels:
    {{- include "moncluster.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [nodes, persistentvolumes]
    verbs: [get, list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [csinodes]
    verbs: [list]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [get{{ if .Values.rbac.storageClasses }}, create, delete{{ end }}]
  {{- with include "moncluster.priorityClass" . }}
  - apiGroups: [scheduling.k8s.io]
    resources: [priorityclasses]
    resourceNames: [{{ . }}]
    verbs: [get]
  {{- end }}
  {{- if .Values.rbac.storageClasses }}
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotclasses]
    verbs: [get, create, patch, delete]
  {{- end }}
  {{- if not .Values.watchNamespaces }}
  {{- include "moncluster.rules" . | nindent 2 }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "moncluster.operator" . }}-{{ .Release.Namespace }}
  labels:
    {{- include "moncluster.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "moncluster.operator" . }}-{{ .Release.Namespace }}
subjects:
  - kind: ServiceAccount
    name: {{ include "moncluster.serviceAccount" . }}
    namespace: {{ .Release.Namespace }}
{{- range .Values.watchNamespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "moncluster.operator" $root }}
  namespace: {{ . }}
  labels:
    {{- include "moncluster.labels" $root | nindent 4 }}
rules:
  {{- include "moncluster.rules" $root | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "moncluster.operator" $root }}
  namespace: {{ . }}
  labels:
    {{- include "moncluster.labels" $root | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "moncluster.operator" $root }}
subjects:
  - kind: ServiceAccount
    name: {{ include "moncluster.serviceAccount" $root }}
    namespace: {{ $root.Release.Namespace }}
{{- end }}
{{- range (include "moncluster.csi" . | fromJson).configMaps }}
{{- $name := printf "%s-%s-%s" (include "moncluster.operator" $root) $root.Release.Namespace (base .) }}
---
# The monitor list of ceph-csi.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ dir . | quote }}
  labels:
    {{- include "moncluster.labels" $root | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ base . | quote }}]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ dir . | quote }}
  labels:
    {{- include "moncluster.labels" $root | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ include "moncluster.serviceAccount" $root }}
    namespace: {{ $root.Release.Namespace }}
{{- end }}
---
# The Lease for leader election among the replicas.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "moncluster.operator" . }}-lease
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "moncluster.labels" . | nindent 4 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [{{ include "moncluster.operator" . }}]
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "moncluster.operator" . }}-lease
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "moncluster.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "moncluster.operator" . }}-lease
subjects:
  - kind: ServiceAccount
    name: {{ include "moncluster.serviceAccount" . }}
    namespace: {{ .Release.Namespace }}
{{- if .Values.rbac.aggregateRoles }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "moncluster.operator" . }}-{{ .Release.Namespace }}-view
  labels:
    {{- include "moncluster.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [moncluster.io]
    resources: [monclusters, monrecoveries, cephstorages]
    verbs: [get, list, watch]
  - apiGroups: [moncluster.io]
    resources: [monclusters/status, monclusters/scale, monrecoveries/status, cephstorages/status]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "moncluster.operator" . }}-{{ .Release.Namespace }}-edit
  labels:
    {{- include "moncluster.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [moncluster.io]
    resources: [monclusters, monrecoveries, cephstorages]
    verbs: [get, list, watch, create, patch, update, delete]
  - apiGroups: [moncluster.io]
    resources: [monclusters/scale]
    verbs: [get, patch, update]
{{- end }}
{{- end }}
