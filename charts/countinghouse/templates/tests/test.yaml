{{- $writers := include "countinghouse.forClusters" (list . "countinghouse.writerProbe") }}
{{- if and .Values.tests.enabled (or .Values.exchange.enabled $writers (and .Values.operator.enabled .Values.metrics.service.enabled)) }}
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
  enableServiceLinks: false
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  securityContext:
    {{- include "countinghouse.podSecurity" . | nindent 4 }}
  containers:
    - name: probe
      image: {{ include "countinghouse.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command: [/countinghouse, probe, --timeout=2m]
      args:
        {{- if and .Values.operator.enabled .Values.metrics.service.enabled }}
        - http://{{ include "countinghouse.operator" . }}-metrics.{{ .Release.Namespace }}.svc:8080/metrics
        {{- end }}
        {{- if .Values.exchange.enabled }}
        {{- /* An exposed Service has no port for metrics. */}}
        - http://{{ include "countinghouse.exchange" . }}{{ if ne .Values.exchange.service.type "ClusterIP" }}-pods{{ end }}.{{ .Release.Namespace }}.svc:7071/readyz
        {{- end }}
        {{- with $writers }}
        {{- trim . | nindent 8 }}
        {{- end }}
      resources:
        requests: {cpu: 10m, memory: 32Mi}
        limits: {memory: 64Mi}
      securityContext:
        {{- include "countinghouse.containerSecurity" . | nindent 8 }}
{{- end }}

{{- define "countinghouse.writerProbe" }}
{{- if include "countinghouse.hasWriter" . }}
- http://{{ include "countinghouse.writer" . }}-pods.{{ .Release.Namespace }}.svc:7071/readyz
{{- end }}
{{- end }}
