{{- if or (include "moncluster.csi" . | fromJson).own (.Values.localStorage).nodes }}
{{- include "moncluster.requireDefaults" . }}
{{- if .Values.privilegedNamespace.create }}
{{- if eq .Values.privilegedNamespace.name .Release.Namespace }}
{{- fail "privilegedNamespace.name is the namespace of the release: choose another, or set privilegedNamespace.create=false" }}
{{- end }}
apiVersion: v1
kind: Namespace
metadata:
  name: {{ .Values.privilegedNamespace.name }}
  {{- include "moncluster.kept" (list . "namespace") | nindent 2 }}
{{- end }}
{{- end }}
