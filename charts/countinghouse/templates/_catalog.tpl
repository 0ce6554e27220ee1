{{/* The secret for history.externalCatalog, if any. With --reuse-values, an earlier release's values lack that map. */}}
{{- define "countinghouse.catalogSecret" -}}
{{- with .Values.history.externalCatalog }}{{ or .tokenSecretName .credentialSecretName "" }}{{ end -}}
{{- end }}

{{/* The flags for history.externalCatalog, each after a line break. */}}
{{- define "countinghouse.catalogArgs" -}}
{{- $c := default dict .Values.history.externalCatalog }}
{{- if and $c.url .Values.history.catalog.enabled }}
{{- fail (print (default "history" (.Part).path) ".catalog.enabled: a lake has one catalog: point your engines at history.externalCatalog.url") }}
{{- end }}
{{- with $c.url }}
- {{ printf "--catalog-url=%s" . | quote }}
{{- end }}
{{- if $c.tokenSecretName }}
- --catalog-token-file=/catalog-login/token
{{- end }}
{{- if $c.credentialSecretName }}
- --catalog-credential-file=/catalog-login/credential
{{- end }}
{{- with $c.oauthURL }}
- {{ printf "--catalog-oauth-url=%s" . | quote }}
{{- end }}
{{- with $c.oauthScope }}
- {{ printf "--catalog-oauth-scope=%s" . | quote }}
{{- end }}
{{- end }}

{{/* The container that serves all lakes of the view as one catalog. Takes the view's context. */}}
{{- define "countinghouse.commonCatalog" -}}
- name: catalog
  {{- include "countinghouse.container" (list . (include "countinghouse.lakeImage" . | fromYaml) .Values.history.resources) | nindent 2 }}
  command: [/exporter, catalog]
  args:
    - --clusters=/view/clusters.yaml
    - --catalog-listen=:8181
    - --catalog-listen-token-file=/catalog/token
    - --metrics-listen=:7200
    - --log-level={{ .Values.history.logLevel }}
    - --log-format={{ .Values.history.logFormat }}
  env:
    {{- include "countinghouse.historyEnv" . | nindent 4 }}
    {{- include "countinghouse.goMemoryLimit" . | nindent 4 }}
    {{- include "countinghouse.insecure" . | nindent 4 }}
  {{- with .Values.history.s3.secretName }}
  envFrom:
    - secretRef: {name: {{ . | quote }}}
  {{- end }}
  ports:
    - {name: catalog, containerPort: 8181, protocol: TCP}
    - {name: metrics, containerPort: 7200, protocol: TCP}
  {{- include "countinghouse.liveness" "metrics" | nindent 2 }}
  volumeMounts:
    {{- include "countinghouse.historyMounts" . | trim | nindent 4 }}
    - {name: exporter-tmp, mountPath: /tmp}
    - {name: catalog, mountPath: /catalog, readOnly: true}
    {{- if include "countinghouse.hasLakeVolume" .Part.parent }}
    - {name: lake, mountPath: /lake, readOnly: true}
    {{- end }}
{{- end }}
