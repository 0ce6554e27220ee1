{{- /* Refuses the uses of deprecated values that cannot work. */}}
{{- if not (dig "install" true (default dict .Values.crds)) }}
{{- fail "crds.install=false no longer works: remove it, and pass --skip-crds to helm. The operator upgrades the CRD unless watchNamespaces is set" }}
{{- end }}
{{- with .Values.exchange }}
{{- if and .enabled .standby .storage.existingClaim }}
{{- fail "exchange.storage.existingClaim holds only one outbox: set exchange.standby=false, or use exchange.storage.size and className instead" }}
{{- end }}
{{- end }}
