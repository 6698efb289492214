# Metrics and probes, for administrators, helm test and scrapers that do not support PodMonitors.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "moncluster.operator" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "moncluster.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "moncluster.selector" . | nindent 4 }}
  ports:
    - name: metrics
      port: {{ .Values.metrics.port }}
      targetPort: metrics
