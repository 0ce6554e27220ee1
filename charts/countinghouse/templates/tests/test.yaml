{{- $urls := include "countinghouse.testedURLs" . }}
{{- if and .Values.tests.enabled $urls }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "countinghouse.fullname" . }}-test
  namespace: {{ .Release.Namespace | quote }}
  labels:
    app.kubernetes.io/name: countinghouse
    app.kubernetes.io/component: test
    app.kubernetes.io/instance: {{ .Release.Name | quote }}
    {{- include "countinghouse.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    {{- with .Values.commonAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  {{- include "countinghouse.podSpec" (list . dict) | nindent 2 }}
  containers:
    - name: probe
      {{- $resources := dict "requests" (dict "cpu" "10m" "memory" "32Mi") "limits" (dict "memory" "64Mi") }}
      {{- include "countinghouse.container" (list . .Values.image $resources) | nindent 6 }}
      command: [/countinghouse, probe, --timeout=2m]
      args:
        {{- trim $urls | nindent 8 }}
{{- end }}

{{- define "countinghouse.testedURLs" }}
{{- if and .Values.operator.enabled .Values.metrics.service.enabled }}
- http://{{ include "countinghouse.operator" . }}-metrics.{{ .Release.Namespace }}.svc:8080/metrics
{{- end }}
{{- if .Values.exchange.enabled }}
{{- /* An exposed Service has no port for metrics. */}}
- http://{{ include "countinghouse.exchange" . }}{{ if ne .Values.exchange.service.type "ClusterIP" }}-pods{{ end }}.{{ .Release.Namespace }}.svc:7071/readyz
{{- end }}
{{- include "countinghouse.forClusters" (list . "countinghouse.partURLs") }}
{{- include "countinghouse.forView" (list . "countinghouse.partURLs") }}
{{- end }}

{{- define "countinghouse.partURLs" }}
{{- if include "countinghouse.hasWriter" . }}
- http://{{ include "countinghouse.writer" . }}-pods.{{ .Release.Namespace }}.svc:7071/readyz
{{- end }}
{{- if and .Values.history.enabled .Values.history.sql.enabled }}
- http://{{ include "countinghouse.history" . }}-pods.{{ .Release.Namespace }}.svc:7201/readyz?service=clusters
{{- end }}
{{- if and (.Part).isView .Values.view.feed.enabled }}
- http://{{ include "countinghouse.feed" . }}-pods.{{ .Release.Namespace }}.svc:7071/readyz?service=clusters
{{- end }}
{{- end }}
