{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "moncluster.operator" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "moncluster.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "moncluster.selector" . | nindent 6 }}
  # Egress, to the API server and the monitors of any namespace, is not restricted: the address of an API
  # server is not known to a chart.
  {{- if .Values.networkPolicy.allowEgress }}
  policyTypes: [Ingress, Egress]
  egress: [{}]
  {{- else }}
  policyTypes: [Ingress]
  {{- end }}
  ingress:
    - ports:
        - port: metrics
      {{- with .Values.networkPolicy.metricsFrom }}
      from:
        # The pod of helm test.
        - podSelector:
            matchLabels:
              app.kubernetes.io/instance: {{ $.Release.Name }}
              app.kubernetes.io/component: test
        {{- range . }}
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ . }}
        {{- end }}
      {{- end }}
{{- end }}
