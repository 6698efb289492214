# helm test: the operator answers, and its view of the API server is complete.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "moncluster.operator" . }}-test
  namespace: {{ .Release.Namespace }}
  labels:
    app.kubernetes.io/name: {{ include "moncluster.name" . }}
    app.kubernetes.io/instance: {{ .Release.Name }}
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  nodeSelector:
    {{- include "moncluster.nodeSelector" . | nindent 4 }}
  securityContext:
    {{- include "moncluster.podSecurity" . | nindent 4 }}
  containers:
    - name: test
      image: {{ include "moncluster.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      # No DNS is needed here: the kubelet passes Service addresses as environment variables.
      command: [/usr/bin/moncluster-operator, check, --url, "http://$({{ include "moncluster.operator" . | upper | replace "-" "_" }}_SERVICE_HOST):{{ .Values.metrics.port }}/readyz"]
      securityContext:
        {{- include "moncluster.containerSecurity" . | nindent 8 }}
