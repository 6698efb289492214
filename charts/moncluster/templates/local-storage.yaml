{{- if (.Values.localStorage).nodes }}
{{- include "moncluster.requireDefaults" . }}
{{- $prefix := include "moncluster.fullname" . }}
{{- $kept := include "moncluster.kept" (list . "local-storage") }}
{{- $monitors := .Values.localStorage.monitors }}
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
{{- $directories := list }}
{{- range until (int $monitors.volumesPerNode) }}
{{- $directories = append $directories (dict "path" (printf "%s/%s-%d" $monitors.directory $node.name .) "size" $monitors.size) }}
{{- end }}
{{- range $class, $volumes := dict "monitors" $directories "disks" $node.disks }}
{{- range $volumes }}
{{- /* The name depends on the path, so that a list in another order has the same volumes. */}}
{{- $name := printf "%s-%s-%s-%s" $prefix $class $node.name (sha256sum .path | trunc 8) }}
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
  storageClassName: {{ $prefix }}-{{ $class }}
  local: {path: {{ .path | quote }}}
  capacity: {storage: {{ .size }}}
  volumeMode: {{ eq $class "disks" | ternary "Block" "Filesystem" }}
  accessModes: [ReadWriteOnce]
  persistentVolumeReclaimPolicy: Retain
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions:
            - {key: kubernetes.io/hostname, operator: In, values: [{{ $node.name | quote }}]}
{{- end }}
{{- end }}
{{- if $directories }}
{{- $pod := include "moncluster.directoriesPod" (list $ $node.name $directories) }}
---
# The path of a local volume must exist. The kubelet creates the directories when it starts this Job's pod.
apiVersion: batch/v1
kind: Job
metadata:
  {{- /* A Job's pod is immutable, so another pod needs another name. */}}
  name: directories-{{ $node.name | replace "." "-" | trunc 40 }}-{{ sha256sum $pod | trunc 8 }}
  namespace: {{ $.Values.privilegedNamespace.name }}
spec:
  template:
    spec:
      {{- $pod | nindent 6 }}
{{- end }}
{{- end }}
{{- end }}

{{- define "moncluster.directoriesPod" -}}
{{- $root := first . -}}
restartPolicy: OnFailure
automountServiceAccountToken: false
nodeSelector: {kubernetes.io/hostname: {{ index . 1 | quote }}}
tolerations: [{operator: Exists}]
{{- with $root.Values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
securityContext:
  {{- include "moncluster.podSecurity" $root | nindent 2 }}
containers:
  - name: exit
    image: {{ include "moncluster.image" $root }}
    imagePullPolicy: {{ $root.Values.image.pullPolicy }}
    command: [/usr/bin/moncluster-operator, version]
    securityContext:
      {{- include "moncluster.containerSecurity" $root | nindent 6 }}
    volumeMounts:
      {{- range $index, $_ := last . }}
      - {name: store-{{ $index }}, mountPath: /stores/{{ $index }}, readOnly: true}
      {{- end }}
volumes:
  {{- range $index, $it := last . }}
  - {name: store-{{ $index }}, hostPath: {path: {{ $it.path | quote }}, type: DirectoryOrCreate}}
  {{- end }}
{{- end }}
