{{- with (include "moncluster.csi" . | fromJson).own }}
# The operator writes the key config.json. The chart sets no data, so that an upgrade does not reset it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: ceph-csi-config
  namespace: {{ $.Values.privilegedNamespace.name }}
  {{- include "moncluster.kept" (list $ "csi") | nindent 2 }}
---
# Some clusters, as on GKE, admit the critical priority classes only in a namespace that has a quota for them.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: csi-critical-pods
  namespace: {{ $.Values.privilegedNamespace.name }}
  {{- include "moncluster.kept" (list $ "csi") | nindent 2 }}
spec:
  scopeSelector:
    matchExpressions:
      - {scopeName: PriorityClass, operator: In, values: [system-node-critical, system-cluster-critical]}
{{- range . }}
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: {{ . }}.csi.ceph.com
  {{- include "moncluster.kept" (list $ "csi") | nindent 2 }}
spec:
  # Attachments keep a ReadWriteOnce volume on one node.
  attachRequired: true
  podInfoOnMount: true
  fsGroupPolicy: File
  seLinuxMount: {{ $.Values.csi.node.seLinux }}
{{- end }}
{{- end }}
