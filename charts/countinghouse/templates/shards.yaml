{{- range .Values.shards }}
---
apiVersion: countinghouse.io/v1
kind: InstrumentShard
metadata:
  name: {{ .name }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "countinghouse.labels" $ | nindent 4 }}
  annotations:
    # Uninstalling the chart must not delete the records.
    helm.sh/resource-policy: keep
spec:
  {{- toYaml .spec | nindent 2 }}
{{- end }}
