{{- if and .Values.tests.enabled (include "countinghouse.testedURLs" .) }}
{{- $spec := include "countinghouse.testSpec" . }}
{{- include "countinghouse.findSets" . }}
{{- /* Helm replaces the pod for each test. kubectl apply cannot change a pod, so under helm template each spec has its own name. */}}
{{- $suffix := ternary "" (sha256sum $spec | trunc 6 | print "-") .Release.countinghouseLive }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "countinghouse.fullname" . }}-test{{ $suffix }}
  {{- include "countinghouse.namespace" . }}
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
  {{- $spec | nindent 2 }}
{{- end }}

{{- define "countinghouse.testSpec" -}}
restartPolicy: Never
automountServiceAccountToken: false
{{- include "countinghouse.podSpec" (list . dict) | nindent 0 }}
containers:
  - name: probe
    {{- $resources := dict "requests" (dict "cpu" "10m" "memory" "32Mi") "limits" (dict "memory" "64Mi") }}
    {{- include "countinghouse.container" (list . .Values.image $resources) | nindent 4 }}
    command: [/countinghouse, probe, --timeout=2m]
    args:
      {{- include "countinghouse.testedURLs" . | trim | nindent 6 }}
{{- end }}

{{- define "countinghouse.testedURLs" }}
{{- if and .Values.operator.enabled .Values.metrics.service.enabled }}
- http://{{ include "countinghouse.operator" . }}-metrics:8080/metrics
{{- end }}
{{- if .Values.exchange.enabled }}
{{- /* An exposed Service has no port for metrics. */}}
- http://{{ include "countinghouse.exchange" . }}{{ if ne .Values.exchange.service.type "ClusterIP" }}-pods{{ end }}:7071/readyz
{{- end }}
{{- include "countinghouse.forClusters" (list . "countinghouse.partURLs") }}
{{- include "countinghouse.forView" (list . "countinghouse.partURLs") }}
{{- end }}

{{- define "countinghouse.partURLs" }}
{{- if include "countinghouse.hasWriter" . }}
- http://{{ include "countinghouse.writer" . }}-pods:7071/readyz
{{- end }}
{{- if and (include "countinghouse.hasHistory" .) .Values.history.sql.enabled }}
- http://{{ include "countinghouse.history" . }}-pods:7201/readyz?service=clusters
{{- end }}
{{- if and (.Part).isView .Values.view.feed.enabled }}
- http://{{ include "countinghouse.feed" . }}-pods:7071/readyz?service=clusters
{{- end }}
{{- end }}
