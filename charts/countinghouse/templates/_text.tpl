{{/* Fails if .value, at .path, has anything but text where .schema wants text. Helm has read the values before the chart
sees them, so the chart cannot get back what was typed. */}}
{{- define "countinghouse.checkText" -}}
{{- if eq (.schema.type | default "") "string" -}}
  {{- if not (kindIs "string" .value) -}}
    {{- fail (printf "%s: Helm has read this as %s, not as text: write names such as \"000001\" and \"ON\" in quotes, or use --set-string" .path (toJson .value)) -}}
  {{- end -}}
{{- else if and .schema.items (kindIs "slice" .value) -}}
  {{- range $i, $item := .value -}}
    {{- if not (kindIs "string" $item) -}}
      {{- include "countinghouse.checkText" (dict "path" (printf "%s[%d]" $.path $i) "value" $item "schema" $.schema.items) -}}
    {{- end -}}
  {{- end -}}
{{- else if kindIs "map" .value -}}
  {{- range $name, $field := .value -}}
    {{- $schema := dig "properties" $name $.schema.additionalProperties $.schema -}}
    {{- if and (kindIs "map" $schema) (not (kindIs "invalid" $field)) -}}
      {{- include "countinghouse.checkText" (dict "path" (printf "%s.%s" $.path $name) "value" $field "schema" $schema) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end }}
