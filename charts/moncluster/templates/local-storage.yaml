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
# The path of a local volume must exist. A container creates it, because that sees the host's disk. A kubelet that runs in
# a container itself would create it among its own files, which a reboot deletes. Such a kubelet fails to mount it.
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
restartPolicy: Never
automountServiceAccountToken: false
nodeSelector: {kubernetes.io/hostname: {{ index . 1 | quote }}}
tolerations: [{operator: Exists}]
{{- with $root.Values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
securityContext:
  runAsUser: 0
  runAsGroup: 0
  # SELinux lets no other type of container write to the host's directories.
  seLinuxOptions: {type: spc_t}
  seccompProfile: {type: RuntimeDefault}
containers:
  - name: create
    image: {{ include "moncluster.image" $root }}
    imagePullPolicy: {{ $root.Values.image.pullPolicy }}
    command: [/usr/bin/moncluster-operator, create-directories, /stores]
    args:
      {{- range last . }}
      - {{ base .path | quote }}
      {{- end }}
    terminationMessagePolicy: FallbackToLogsOnError
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      # The directory may belong to another user.
      capabilities: {drop: [ALL], add: [DAC_OVERRIDE]}
    volumeMounts:
      - {name: stores, mountPath: /stores}
volumes:
  - {name: stores, hostPath: {path: {{ $root.Values.localStorage.monitors.directory | quote }}, type: DirectoryOrCreate}}
{{- end }}
