{{- if or (include "countinghouse.hasView" .) (.Values.view).forget }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "countinghouse.view" . }}
  {{- include "countinghouse.namespace" . }}
  labels:
    {{- include "countinghouse.labels" . | nindent 4 }}
data:
  {{- with (.Values.view).forget }}
  forget: {{ join "," . | quote }}
  {{- end }}
  {{- if include "countinghouse.hasView" . }}
  {{- include "countinghouse.checkView" . }}
  clusters.yaml: |
    {{- include "countinghouse.clustersFile" . | nindent 4 }}
  {{- end }}
{{- end }}
