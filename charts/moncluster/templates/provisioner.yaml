{{- if (.Values.localStorage).nodes }}
{{- include "moncluster.requireDefaults" . }}
{{- $monitors := .Values.localStorage.monitors }}
{{- if $monitors.volumesPerNode }}
{{- $name := printf "%s-provisioner" (include "moncluster.fullname" .) }}
{{- $global := printf "%s-%s" $name .Release.Namespace }}
{{- $class := printf "%s-monitors" (include "moncluster.fullname" .) }}
{{- $namespace := .Values.privilegedNamespace.name }}
{{- $labels := (include "moncluster.kept" (list . "provisioner") | fromYaml).labels }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ $namespace }}
  labels: {{ toJson $labels }}
---
# Keeps one empty directory of each node on offer as a volume for a monitor, and deletes those of removed monitors.
# A container creates them, because that sees the host's disk. A kubelet that runs in a container itself would create them
# among its own files, which a reboot deletes.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $name }}
  namespace: {{ $namespace }}
  labels: {{ toJson $labels }}
spec:
  selector:
    matchLabels: {{ toJson $labels }}
  # No running monitor depends on these pods, and a dead node must not hold up the others.
  updateStrategy: {rollingUpdate: {maxUnavailable: 100%}}
  template:
    metadata:
      labels: {{ toJson $labels }}
    spec:
      serviceAccountName: {{ $name }}
      {{- with include "moncluster.priorityClass" . }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{ toJson . }}
      {{- end }}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - key: kubernetes.io/hostname
                    operator: In
                    values:
                      {{- range .Values.localStorage.nodes }}
                      - {{ .name | quote }}
                      {{- end }}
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
          image: {{ include "moncluster.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/usr/bin/moncluster-operator, provision]
          args:
            - --node=$(NODE_NAME)
            - --class={{ $class }}
            - --size={{ $monitors.size }}
            - {{ printf "--directory=%s" $monitors.directory | quote }}
            - --mounted-at=/stores
            {{- range $key, $value := (include "moncluster.kept" (list . "local-storage") | fromYaml).labels }}
            - --label={{ $key }}={{ $value }}
            {{- end }}
            - --log-format={{ .Values.log.format }}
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
        - {name: stores, hostPath: {path: {{ $monitors.directory | quote }}, type: DirectoryOrCreate}}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $global }}
  labels: {{ toJson $labels }}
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
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $global }}
  labels: {{ toJson $labels }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $global }}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ $namespace }}}
{{- if semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version }}
---
# A role cannot limit the paths of the volumes that it allows to create.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $global }}
  labels: {{ toJson $labels }}
spec:
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [persistentvolumes]
        operations: [CREATE, DELETE]
  matchConditions:
    - name: provisioner
      expression: request.userInfo.username == 'system:serviceaccount:{{ $namespace }}:{{ $name }}'
  validations:
    - expression: "(request.operation == 'CREATE' ? object : oldObject).spec.storageClassName == '{{ $class }}'"
      message: the provisioner may change only volumes of the class {{ $class }}
    - expression: {{ printf "request.operation != 'CREATE' || has(object.spec.local) && object.spec.local.path.startsWith(%s)" (printf "%s/" $monitors.directory | quote) | quote }}
      message: the provisioner may create only local volumes under localStorage.monitors.directory
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $global }}
  labels: {{ toJson $labels }}
spec:
  policyName: {{ $global }}
  validationActions: [Deny]
{{- end }}
{{- end }}
{{- end }}
{{- end }}
