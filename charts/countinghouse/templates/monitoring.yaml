{{- /* The alerts tell the clusters of one namespace apart by this label. */}}
{{- $cluster := list (dict "action" "replace" "targetLabel" "countinghouse_io_cluster" "replacement" (include "countinghouse.cluster" .)) | toJson }}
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
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "countinghouse.exchange" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.exchangeLabels" . | nindent 4 }}
    {{- with .Values.metrics.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "countinghouse.exchangeSelector" . | nindent 6 }}
  podMetricsEndpoints:
    - {port: metrics, path: /metrics, interval: {{ .Values.metrics.podMonitor.interval }}, relabelings: {{ $cluster }}}
    {{- if eq (default "external" .Values.exchange.subscriber) "external" }}
    - {port: sub-metrics, path: /metrics, interval: {{ .Values.metrics.podMonitor.interval }}, relabelings: {{ $cluster }}}
    {{- end }}
{{- end }}
{{- end }}
{{- if and .Values.metrics.podMonitor.enabled (include "countinghouse.hasWriter" .) }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "countinghouse.writer" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.writerLabels" . | nindent 4 }}
    {{- with .Values.metrics.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "countinghouse.writerSelector" . | nindent 6 }}
  podMetricsEndpoints:
    - {port: metrics, path: /metrics, interval: {{ .Values.metrics.podMonitor.interval }}, relabelings: {{ $cluster }}}
{{- end }}
{{- if and .Values.metrics.podMonitor.enabled .Values.gateway.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "countinghouse.gateway" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.gatewayLabels" . | nindent 4 }}
    {{- with .Values.metrics.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "countinghouse.gatewaySelector" . | nindent 6 }}
  podMetricsEndpoints:
    - {port: metrics, path: /metrics, interval: {{ .Values.metrics.podMonitor.interval }}, relabelings: {{ $cluster }}}
{{- end }}
{{- if and .Values.metrics.podMonitor.enabled .Values.history.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "countinghouse.history" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.historyLabels" . | nindent 4 }}
    {{- with .Values.metrics.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "countinghouse.historySelector" . | nindent 6 }}
  podMetricsEndpoints:
    - {port: metrics, path: /metrics, interval: {{ .Values.metrics.podMonitor.interval }}, relabelings: {{ $cluster }}}
    {{- if .Values.history.sql.enabled }}
    - {port: sql-metrics, path: /metrics, interval: {{ .Values.metrics.podMonitor.interval }}, relabelings: {{ $cluster }}}
    {{- end }}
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
