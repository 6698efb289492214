apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "moncluster.operator" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "moncluster.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicaCount }}
  selector:
    matchLabels:
      {{- include "moncluster.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "moncluster.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "moncluster.serviceAccount" . }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName | default (include "moncluster.priorityClass" .) }}
      priorityClassName: {{ . }}
      {{- end }}
      securityContext:
        {{- include "moncluster.podSecurity" . | nindent 8 }}
      terminationGracePeriodSeconds: 10
      containers:
        - name: operator
          image: {{ include "moncluster.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/usr/bin/moncluster-operator]
          {{- with .Values.extraArgs }}
          args:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          env:
            - name: MONCLUSTER_LISTEN
              value: "[::]:{{ .Values.metrics.port }}"
            - name: MONCLUSTER_MONITOR_IMAGE
              value: {{ include "moncluster.image" . }}
            - name: MONCLUSTER_MONITOR_PULL_POLICY
              value: {{ .Values.image.pullPolicy }}
            {{- with .Values.imagePullSecrets }}
            - name: MONCLUSTER_MONITOR_PULL_SECRETS
              value: {{ range $index, $secret := . }}{{ if $index }},{{ end }}{{ $secret.name }}{{ end }}
            {{- end }}
            {{- with .Values.image.architecture }}
            - name: MONCLUSTER_MONITOR_ARCHITECTURE
              value: {{ . }}
            {{- end }}
            {{- if include "moncluster.anyUser" . }}
            - name: MONCLUSTER_MONITOR_ANY_USER
              value: "true"
            {{- end }}
            {{- with include "moncluster.priorityClass" . }}
            - name: MONCLUSTER_PRIORITY_CLASS
              value: {{ . }}
            {{- end }}
            {{- with .Values.rbac.extraCsiDrivers }}
            - name: MONCLUSTER_EXTRA_CSI_DRIVERS
              value: {{ join "," . | quote }}
            {{- end }}
            {{- with .Values.rbac.extraSecretNamespaces }}
            - name: MONCLUSTER_EXTRA_SECRET_NAMESPACES
              value: {{ join "," . | quote }}
            {{- end }}
            {{- with (include "moncluster.csi" . | fromJson).configMaps }}
            - name: MONCLUSTER_CSI_CONFIG_MAPS
              value: {{ join "," . | quote }}
            {{- end }}
            - name: MONCLUSTER_WATCH_NAMESPACES
              value: {{ join "," .Values.watchNamespaces | quote }}
            - name: MONCLUSTER_LOG
              value: {{ .Values.log.level | quote }}
            - name: MONCLUSTER_LOG_FORMAT
              value: {{ .Values.log.format }}
            - name: MONCLUSTER_LEASE
              value: {{ include "moncluster.operator" . }}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: metrics
              containerPort: {{ .Values.metrics.port }}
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
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- include "moncluster.containerSecurity" . | nindent 12 }}
      nodeSelector:
        {{- include "moncluster.nodeSelector" . | nindent 8 }}
      # Healing a dead node must not wait until this pod has left it.
      tolerations:
        - key: node.kubernetes.io/unreachable
          operator: Exists
          effect: NoExecute
          tolerationSeconds: {{ .Values.unreachableSeconds }}
        - key: node.kubernetes.io/not-ready
          operator: Exists
          effect: NoExecute
          tolerationSeconds: {{ .Values.unreachableSeconds }}
        {{- with .Values.tolerations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      affinity:
        {{- if .Values.affinity }}
        {{- toYaml .Values.affinity | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "moncluster.selector" . | nindent 20 }}
        {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- toYaml . | nindent 8 }}
      {{- end }}
