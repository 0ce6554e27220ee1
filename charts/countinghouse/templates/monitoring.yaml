{{- if and .Values.operator.enabled .Values.metrics.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
{{ include "countinghouse.metadata" (list . "operator" (include "countinghouse.operator" .)) }}
    {{- with .Values.metrics.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "countinghouse.selector" (list . "operator") | nindent 6 }}
  endpoints:
    # Keep the metrics' namespace label: it is the shard's namespace, not the operator's.
    - {port: metrics, path: /metrics, honorLabels: true, interval: {{ .Values.metrics.serviceMonitor.interval }}}
{{- end }}
{{- if .Values.metrics.podMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ include "countinghouse.metadata" (list . "operator" (print (include "countinghouse.fullname" .) "-storage-nodes")) }}
    {{- with .Values.metrics.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  namespaceSelector:
    {{- if .Values.watchNamespaces }}
    matchNames:
      {{- toYaml .Values.watchNamespaces | nindent 6 }}
    {{- else }}
    any: true
    {{- end }}
  selector:
    matchLabels:
      app.kubernetes.io/name: countinghouse
      app.kubernetes.io/component: storage-node
  podTargetLabels: [countinghouse.io/shard]
  podMetricsEndpoints:
    - {port: metrics, path: /metrics, interval: {{ .Values.metrics.podMonitor.interval }}}
{{- if .Values.exchange.enabled }}
{{- $hasSidecar := eq (default "external" .Values.exchange.subscriber) "external" }}
{{- include "countinghouse.podMonitor" (list . "exchange" "metrics" (and $hasSidecar "sub-metrics")) }}
{{- end }}
{{- if .Values.gateway.enabled }}
{{- include "countinghouse.podMonitor" (list . "gateway" "metrics") }}
{{- end }}
{{- include "countinghouse.forClusters" (list . "countinghouse.partMonitors") }}
{{- include "countinghouse.forView" (list . "countinghouse.partMonitors") }}
{{- end }}
{{- if .Values.metrics.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "countinghouse.metadata" (list . "operator" (include "countinghouse.fullname" .)) }}
    {{- with .Values.metrics.prometheusRule.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- .Files.Get "files/alerts.yaml" | nindent 2 }}
{{- end }}
{{- if .Values.metrics.dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
{{ include "countinghouse.metadata" (list . "operator" (print (include "countinghouse.fullname" .) "-dashboard")) }}
    {{- with .Values.metrics.dashboard.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
data:
  countinghouse.json: |
    {{- .Files.Get "files/dashboard.json" | nindent 4 }}
{{- end }}

{{- define "countinghouse.partMonitors" }}
{{- if include "countinghouse.hasWriter" . }}
{{- include "countinghouse.podMonitor" (list . "writer" "metrics") }}
{{- end }}
{{- if include "countinghouse.hasHistory" . }}
{{- include "countinghouse.podMonitor" (list . "history" "metrics" (and .Values.history.sql.enabled "sql-metrics")) }}
{{- end }}
{{- if and (.Part).isView .Values.view.feed.enabled }}
{{- include "countinghouse.podMonitor" (list . "feed" "metrics") }}
{{- end }}
{{- end }}

{{- /* Takes the context, a component, and the names of its ports. It skips empty names. */}}
{{- define "countinghouse.podMonitor" }}
{{- $root := index . 0 }}
{{- $selector := include "countinghouse.selector" (slice . 0 2) }}
{{- /* The alerts tell the clusters of one namespace apart by this label. */}}
{{- $cluster := list (dict "action" "replace" "targetLabel" "countinghouse_io_cluster" "replacement" (include "countinghouse.cluster" $root)) | toJson }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ include "countinghouse.metadata" (list $root (index . 1) (include (print "countinghouse." (index . 1)) $root)) }}
    {{- with $root.Values.metrics.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  podMetricsEndpoints:
    {{- range slice . 2 | compact }}
    - {port: {{ . }}, path: /metrics, interval: {{ $root.Values.metrics.podMonitor.interval }}, relabelings: {{ $cluster }}}
    {{- end }}
{{- end }}
