{{/* The secret for history.externalCatalog, if any. With --reuse-values, an earlier release's values lack that map. */}}
{{- define "countinghouse.catalogSecret" -}}
{{- with .Values.history.externalCatalog }}{{ or .tokenSecretName .credentialSecretName "" }}{{ end -}}
{{- end }}

{{/* The flags for history.externalCatalog, each after a line break. */}}
{{- define "countinghouse.catalogArgs" -}}
{{- $c := default dict .Values.history.externalCatalog }}
{{- if and $c.url .Values.history.catalog.enabled }}
{{- fail "history.catalog.enabled: a lake has one catalog: point your engines at history.externalCatalog.url" }}
{{- else if and (include "countinghouse.catalogSecret" .) (not $c.url) }}
{{- fail "history.externalCatalog.url: name the catalog that the secret is for" }}
{{- else if and $c.tokenSecretName $c.credentialSecretName }}
{{- fail "history.externalCatalog: set tokenSecretName or credentialSecretName, not both" }}
{{- else if and (or $c.oauthURL $c.oauthScope) (not $c.credentialSecretName) }}
{{- fail "history.externalCatalog: oauthURL and oauthScope need credentialSecretName" }}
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
