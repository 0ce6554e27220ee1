{{- /* The policy goes with the operator, without which nobody would end a hold. */}}
{{- if and .Values.operator.enabled .Values.rbac.create (not .Values.watchNamespaces) }}
{{- $name := printf "%s-%s-hold" .Release.Namespace (include "countinghouse.operator" .) }}
{{- range .Files.Get "files/hold.yaml" | replace "countinghouse-hold" $name | splitList "\n---\n" }}
{{- $object := fromYaml . }}
{{- $_ := set $object.metadata "labels" (include "countinghouse.operatorLabels" $ | fromYaml) }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
