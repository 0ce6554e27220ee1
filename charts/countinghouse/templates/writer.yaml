{{- include "countinghouse.forClusters" (list . "countinghouse.clusterWriter") }}

{{- define "countinghouse.clusterWriter" }}
{{- if include "countinghouse.hasWriter" . }}
{{- if .Values.exchange.enabled }}
{{- fail "engine.enabled: a cluster has the records of your engine or of the exchange: turn exchange.enabled off, or list your engine in engines" }}
{{- end }}
{{- include "countinghouse.writerObjects" (dict
  "root" .
  "path" (default "engine" (.Part).path)
  "values" .Values.engine
  "name" (include "countinghouse.writer" .)
  "cluster" (include "countinghouse.cluster" .)
  "selector" (include "countinghouse.writerSelector" .)
  "defaultEngine" (include "countinghouse.defaultEngine" .)
  "exporter" (and .Values.history.enabled (printf "%s-checkpoints:7300" (include "countinghouse.history" .)))
) }}
{{- end }}
{{- end }}
