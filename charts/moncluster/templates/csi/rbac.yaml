{{- if (include "moncluster.csi" . | fromJson).own }}
{{- $namespace := .Values.privilegedNamespace.name }}
{{- $kept := include "moncluster.kept" (list . "csi") }}
{{- range list "controller" "node" }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: csi-{{ . }}
  namespace: {{ $namespace }}
  {{- $kept | nindent 2 }}
{{- if $.Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $namespace }}-csi-{{ . }}
  {{- $kept | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $namespace }}-csi-{{ . }}}
subjects:
  - {kind: ServiceAccount, name: csi-{{ . }}, namespace: {{ $namespace }}}
{{- end }}
{{- end }}
{{- if .Values.rbac.create }}
---
# A node plugin reads no Secret: the kubelet passes it the key of each volume.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $namespace }}-csi-node
  {{- $kept | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [nodes, persistentvolumes], verbs: [get]}
  - {apiGroups: [storage.k8s.io], resources: [volumeattachments], verbs: [get, list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $namespace }}-csi-controller
  {{- $kept | nindent 2 }}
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
# The Leases for the sidecars' leader elections.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: csi-controller
  namespace: {{ $namespace }}
  {{- $kept | nindent 2 }}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: csi-controller
  namespace: {{ $namespace }}
  {{- $kept | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: csi-controller}
subjects:
  - {kind: ServiceAccount, name: csi-controller, namespace: {{ $namespace }}}
{{- end }}
{{- end }}
