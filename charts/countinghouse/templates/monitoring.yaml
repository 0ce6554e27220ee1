{{- if and .Values.operator.enabled .Values.metrics.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "countinghouse.operator" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.operatorLabels" . | nindent 4 }}
    {{- with .Values.metrics.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "countinghouse.operatorSelector" . | nindent 6 }}
  endpoints:
    # Keep the metrics' namespace label: it is the shard's namespace, not the operator's.
    - {port: metrics, path: /metrics, honorLabels: true, interval: {{ .Values.metrics.serviceMonitor.interval }}}
{{- end }}
{{- if .Values.metrics.podMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "countinghouse.fullname" . }}-storage-nodes
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.operatorLabels" . | nindent 4 }}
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
metadata:
  name: {{ include "countinghouse.fullname" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.operatorLabels" . | nindent 4 }}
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
metadata:
  name: {{ include "countinghouse.fullname" . }}-dashboard
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.operatorLabels" . | nindent 4 }}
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
{{- if .Values.history.enabled }}
{{- include "countinghouse.podMonitor" (list . "history" "metrics" (and .Values.history.sql.enabled "sql-metrics")) }}
{{- end }}
{{- if and (.Part).isView .Values.view.feed.enabled }}
{{- include "countinghouse.podMonitor" (list . "feed" "metrics") }}
{{- end }}
{{- end }}

{{- /* Takes the context, a component, and the names of its ports. It skips empty names. */}}
{{- define "countinghouse.podMonitor" }}
{{- $root := index . 0 }}
{{- $selector := include (printf "countinghouse.%sSelector" (index . 1)) $root }}
{{- /* The alerts tell the clusters of one namespace apart by this label. */}}
{{- $cluster := list (dict "action" "replace" "targetLabel" "countinghouse_io_cluster" "replacement" (include "countinghouse.cluster" $root)) | toJson }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include (print "countinghouse." (index . 1)) $root }}
  namespace: {{ $root.Release.Namespace | quote }}
  labels:
    {{- $selector | nindent 4 }}
    {{- include "countinghouse.labels" $root | nindent 4 }}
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
