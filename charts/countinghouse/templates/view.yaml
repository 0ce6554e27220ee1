{{- include "countinghouse.checkNothingDropped" . }}
{{- if include "countinghouse.hasView" . }}
{{- include "countinghouse.checkView" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "countinghouse.view" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.labels" . | nindent 4 }}
data:
  clusters.yaml: |
    {{- include "countinghouse.clustersFile" . | nindent 4 }}
{{- end }}
