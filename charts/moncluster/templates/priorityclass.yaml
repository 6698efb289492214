{{- if .Values.priorityClass.create }}
# Kubernetes' own critical classes are rejected outside kube-system where a quota guards them, as on GKE.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: {{ include "moncluster.priorityClass" . }}
  labels:
    {{- include "moncluster.labels" . | nindent 4 }}
  annotations:
    # Pods that name a deleted class are rejected, and monitors outlive the chart.
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
# Helm keeps numbers as floats, and would write a large one as 1e+08.
value: {{ int64 .Values.priorityClass.value }}
description: Ceph's daemons and their operator, which other pods need for their storage
{{- end }}
