{{- if and .Values.crds.install (semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version) }}
# A foreground deletion stops the daemons before any finalizer can hold it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "moncluster.operator" . }}-{{ .Release.Namespace }}-volumes-in-use
  annotations:
    helm.sh/resource-policy: keep
  labels:
    {{- include "moncluster.labels" . | nindent 4 }}
spec:
  matchConstraints:
    resourceRules:
      - apiGroups: [moncluster.io]
        apiVersions: ["*"]
        resources: [monclusters, cephstorages]
        operations: [DELETE]
  validations:
    - expression: >-
        !has(oldObject.metadata.finalizers) || !('moncluster.io/volumes-in-use' in oldObject.metadata.finalizers)
        || !has(request.options.propagationPolicy) || request.options.propagationPolicy != 'Foreground'
      message: "PersistentVolumes use this Ceph cluster: delete them first, or annotate the object with moncluster.io/force-delete=true"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "moncluster.operator" . }}-{{ .Release.Namespace }}-volumes-in-use
  annotations:
    helm.sh/resource-policy: keep
  labels:
    {{- include "moncluster.labels" . | nindent 4 }}
spec:
  policyName: {{ include "moncluster.operator" . }}-{{ .Release.Namespace }}-volumes-in-use
  validationActions: [Deny]
{{- end }}
