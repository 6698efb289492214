{{/*
Decides what to install, as JSON. `own` has the types of the drivers to install, `foreign` the drivers of other
installations with their ConfigMaps, `kept` the types that only an earlier revision has installed with their namespaces,
and `configMaps` all that the operator keeps current.
*/}}
{{- define "moncluster.csi" -}}
{{- $own := list }}
{{- $foreign := dict }}
{{- $configMaps := (.Values.csi).configMaps | default list }}
{{- if (.Values.csi).install }}
  {{- include "moncluster.requireDefaults" . }}
  {{- range .Values.csi.drivers }}
    {{- $driver := print . ".csi.ceph.com" }}
    {{- $found := lookup "storage.k8s.io/v1" "CSIDriver" "" $driver }}
    {{- if or (not $found) (include "moncluster.isOfRelease" (list $ $found)) }}
      {{- $own = append $own . }}
      {{- $configMaps = append $configMaps (print $.Values.privilegedNamespace.name "/ceph-csi-config") }}
    {{- else }}
      {{- $_ := set $foreign $driver (include "moncluster.csi.findConfigMap" $driver) }}
      {{- $configMaps = append $configMaps (get $foreign $driver) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $kept := dict }}
{{- if include "moncluster.mayLookUp" . }}
  {{- range (lookup "apps/v1" "DaemonSet" "" "").items }}
    {{- $type := .metadata.name | trimPrefix "csi-" | trimSuffix "-node" }}
    {{- if and (has $type (list "rbd" "cephfs")) (not (has $type $own)) (include "moncluster.isOfRelease" (list $ .)) }}
      {{- $_ := set $kept $type .metadata.namespace }}
      {{- $configMaps = append $configMaps (print .metadata.namespace "/ceph-csi-config") }}
    {{- end }}
  {{- end }}
{{- end }}
{{- toJson (dict "own" $own "kept" $kept "foreign" $foreign "configMaps" ($configMaps | compact | uniq)) }}
{{- end }}

{{/* NAMESPACE/NAME of the ConfigMap whose key config.json the node plugin of a driver reads, or nothing. */}}
{{- define "moncluster.csi.findConfigMap" -}}
{{- $found := "" }}
{{- range $set := (lookup "apps/v1" "DaemonSet" "" "").items }}
  {{- $volumes := $set.spec.template.spec.volumes }}
  {{- if and (contains (print "/plugins/" $) (toJson $volumes)) $set.status.currentNumberScheduled }}
    {{- range $volumes }}
      {{- if and (eq .name "ceph-csi-config") .configMap (or (not .configMap.items) (contains "\"key\":\"config.json\"" (toJson .configMap.items))) }}
        {{- $found = print $set.metadata.namespace "/" .configMap.name }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $found }}
{{- end }}

{{/* What the pods of controllers and node plugins share. Takes the root, and "controller" or "node". */}}
{{- define "moncluster.csi.pod" -}}
{{- $values := get (first .).Values.csi (last .) -}}
serviceAccountName: csi-{{ last . }}
priorityClassName: {{ $values.priorityClassName | quote }}
nodeSelector: {{ merge (dict) $values.nodeSelector (dict "kubernetes.io/os" "linux") | toJson }}
tolerations: {{ toJson $values.tolerations }}
{{- with (first .).Values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- end }}

{{/* The start of ceph-csi's container. Takes the root, the driver's type, and "controller" or "node". */}}
{{- define "moncluster.csi.plugin" -}}
{{- $csi := (first .).Values.csi -}}
name: plugin
image: {{ $csi.images.plugin | quote }}
args:
  - --type={{ index . 1 }}
  - --drivername={{ index . 1 }}.csi.ceph.com
  - --{{ last . }}server=true
  - --nodeid=$(NODE_ID)
  - --endpoint=unix:///csi/csi.sock
  {{- if eq (last .) "node" }}
  - --stagingpath={{ $csi.kubeletDir }}/plugins/kubernetes.io/csi/
  {{- end }}
env:
  - {name: NODE_ID, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
  - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
resources: {{ toJson (get $csi (last .)).resources }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}
