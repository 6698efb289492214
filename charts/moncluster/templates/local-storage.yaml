{{- if (.Values.localStorage).nodes }}
{{- include "moncluster.requireDefaults" . }}
{{- $prefix := include "moncluster.fullname" . }}
{{- $kept := include "moncluster.kept" (list . "local-storage") }}
{{- range list "monitors" "disks" }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ $prefix }}-{{ . }}
  {{- $kept | nindent 2 }}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
reclaimPolicy: Retain
{{- end }}
{{- $names := dict }}
{{- range $node := .Values.localStorage.nodes }}
{{- range $node.disks }}
{{- /* The name depends on the path, so that a list in another order has the same volumes. */}}
{{- $name := printf "%s-disks-%s-%s" $prefix $node.name (sha256sum .path | trunc 8) }}
{{- if hasKey $names $name }}
{{- fail (printf "localStorage.nodes lists %s of node %s twice" .path $node.name) }}
{{- end }}
{{- $_ := set $names $name true }}
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: {{ $name }}
  {{- $kept | nindent 2 }}
spec:
  storageClassName: {{ $prefix }}-disks
  local: {path: {{ .path | quote }}}
  capacity: {storage: {{ .size }}}
  volumeMode: Block
  accessModes: [ReadWriteOnce]
  persistentVolumeReclaimPolicy: Retain
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions:
            - {key: kubernetes.io/hostname, operator: In, values: [{{ $node.name | quote }}]}
{{- end }}
{{- end }}
{{- end }}
