{{- $tls := .Values.gateway.tls }}
{{- if and .Values.gateway.enabled $tls.hostNames (not $tls.hostSecretName) }}
{{- $name := printf "%s-host" (include "countinghouse.gateway" .) }}
{{- $names := join "," $tls.hostNames }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace $name }}
{{- $data := $existing.data }}
{{- if ne $names (dig "metadata" "annotations" "countinghouse.io/host-names" "" $existing) }}
{{- /* The authority's key is not kept, so clients that trust it trust these names only. */}}
{{- $authority := genCA $name 825 }}
{{- $host := genSignedCert "gateway" nil $tls.hostNames 825 $authority }}
{{- $data = dict "ca.crt" (b64enc $authority.Cert) "tls.crt" (b64enc $host.Cert) "tls.key" (b64enc $host.Key) }}
{{- end }}
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
{{ include "countinghouse.metadata" (list . "gateway" $name) }}
  annotations:
    countinghouse.io/host-names: {{ quote $names }}
data:
  {{- toYaml $data | nindent 2 }}
{{- end }}
