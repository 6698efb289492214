{{- if .Values.metrics.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "moncluster.operator" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "moncluster.labels" . | nindent 4 }}
    {{- with .Values.metrics.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "moncluster.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      interval: {{ .Values.metrics.podMonitor.interval }}
      # The namespace label is that of the MonCluster, not that of the operator.
      honorLabels: true
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "moncluster.fullname" . }}-monitors
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "moncluster.labels" . | nindent 4 }}
    {{- with .Values.metrics.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  namespaceSelector:
    {{- if .Values.watchNamespaces }}
    matchNames:
      {{- toYaml .Values.watchNamespaces | nindent 6 }}
    {{- else }}
    any: true
    {{- end }}
  selector:
    matchExpressions:
      - {key: moncluster.io/member, operator: Exists}
  podTargetLabels: [moncluster.io/cluster, moncluster.io/member]
  podMetricsEndpoints:
    - port: http
      scheme: https
      interval: {{ .Values.metrics.podMonitor.interval }}
      # Each cluster has its own CA; metrics contain no secrets.
      tlsConfig:
        insecureSkipVerify: true
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "moncluster.fullname" . }}-managers
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "moncluster.labels" . | nindent 4 }}
    {{- with .Values.metrics.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  namespaceSelector:
    {{- if .Values.watchNamespaces }}
    matchNames:
      {{- toYaml .Values.watchNamespaces | nindent 6 }}
    {{- else }}
    any: true
    {{- end }}
  selector:
    matchLabels:
      app.kubernetes.io/component: mgr
    matchExpressions:
      - {key: moncluster.io/storage, operator: Exists}
  podTargetLabels: [moncluster.io/cluster]
  podMetricsEndpoints:
    # The pods have this port if their CephStorage sets `metrics`.
    - port: metrics
      interval: {{ .Values.metrics.podMonitor.interval }}
      honorLabels: true
{{- end }}
