{{- define "moncluster.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 50 | trimSuffix "-" }}
{{- end }}

{{- define "moncluster.fullname" -}}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride | trunc 50 | trimSuffix "-" }}
{{- else if contains (include "moncluster.name" .) .Release.Name }}
{{- .Release.Name | trunc 50 | trimSuffix "-" }}
{{- else }}
{{- printf "%s-%s" .Release.Name (include "moncluster.name" .) | trunc 50 | trimSuffix "-" }}
{{- end }}
{{- end }}

{{- define "moncluster.operator" -}}
{{ include "moncluster.fullname" . }}-operator
{{- end }}

{{- define "moncluster.selector" -}}
app.kubernetes.io/name: {{ include "moncluster.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/component: operator
{{- end }}

{{- define "moncluster.labels" -}}
{{ include "moncluster.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version }}
{{- end }}

{{- define "moncluster.serviceAccount" -}}
{{- if .Values.serviceAccount.create }}
{{- default (include "moncluster.operator" .) .Values.serviceAccount.name }}
{{- else }}
{{- required "serviceAccount.create is false: give serviceAccount.name" .Values.serviceAccount.name }}
{{- end }}
{{- end }}

{{- define "moncluster.image" -}}
{{- if .Values.image.digest -}}
{{ .Values.image.repository }}@{{ .Values.image.digest }}
{{- else -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}
{{- end }}

{{/* Selects the nodes that can run the image. Labels from the values take precedence. */}}
{{- define "moncluster.nodeSelector" -}}
{{- $ours := dict "kubernetes.io/os" "linux" }}
{{- with .Values.image.architecture }}
{{- $_ := set $ours "kubernetes.io/arch" . }}
{{- end }}
{{- toYaml (merge (dict) .Values.nodeSelector $ours) }}
{{- end }}

{{/* The PriorityClass that this release creates, if any. */}}
{{- define "moncluster.priorityClass" -}}
{{- if .Values.priorityClass.create }}{{ include "moncluster.fullname" . }}-monitors{{ end }}
{{- end }}

{{- define "moncluster.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end }}

{{/* OpenShift assigns each namespace a range of users, and rejects pods that set their own. */}}
{{- define "moncluster.anyUser" -}}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" }}true{{ end }}
{{- end }}

{{- define "moncluster.podSecurity" -}}
{{- if .Values.podSecurityContext }}
{{- toYaml .Values.podSecurityContext }}
{{- else -}}
runAsNonRoot: true
{{- if not (include "moncluster.anyUser" .) }}
runAsUser: 167
runAsGroup: 167
{{- end }}
seccompProfile:
  type: RuntimeDefault
{{- end }}
{{- end }}

{{/* The operator's permissions in namespaces with MonClusters. Its tests check that every verb is used. */}}
{{- define "moncluster.rules" -}}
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
{{- end }}

{{/* Labels and annotations of what volumes in use depend on, and an uninstall therefore keeps. Takes the root and a component. */}}
{{- define "moncluster.kept" -}}
labels:
  app.kubernetes.io/name: {{ include "moncluster.name" (first .) }}
  app.kubernetes.io/instance: {{ (first .).Release.Name }}
  app.kubernetes.io/component: {{ last . }}
  {{- if eq (last .) "namespace" }}
  {{- range list "enforce" "warn" "audit" }}
  pod-security.kubernetes.io/{{ . }}: privileged
  {{- end }}
  {{- end }}
annotations:
  helm.sh/resource-policy: keep
  argocd.argoproj.io/sync-options: Prune=false,Delete=false
{{- end }}

{{/* `helm upgrade --reuse-values` keeps the defaults of the old chart, which may lack whole groups. */}}
{{- define "moncluster.requireDefaults" -}}
{{- if not (.Values.privilegedNamespace).name }}
{{- fail "the defaults of csi and localStorage are missing: use --reset-then-reuse-values instead of --reuse-values" }}
{{- end }}
{{- end }}

{{/* "true" for a cluster-wide installation. Only that is certain to have the permission to look up objects anywhere. */}}
{{- define "moncluster.mayLookUp" -}}
{{- if and .Values.rbac.create (not .Values.watchNamespaces) }}true{{ end }}
{{- end }}

{{/* "true" if this release has created an object. Takes the root and the object. */}}
{{- define "moncluster.isOfRelease" -}}
{{- $release := (first .).Release }}
{{- $owner := dig "metadata" "annotations" dict (last .) }}
{{- if and (eq (get $owner "meta.helm.sh/release-name") $release.Name) (eq (get $owner "meta.helm.sh/release-namespace") $release.Namespace) }}true{{ end }}
{{- end }}
