{{- $schema := dict }}
{{- if .Values.shards }}
{{- $schema = (first (.Files.Get "crds/instrumentshards.yaml" | fromYaml).spec.versions).schema.openAPIV3Schema.properties.spec }}
{{- end }}
{{- range $i, $_ := .Values.shards }}
{{- include "countinghouse.checkText" (dict "path" (printf "shards[%d].spec" $i) "value" .spec "schema" $schema) }}
---
apiVersion: countinghouse.io/v1
kind: InstrumentShard
metadata:
  name: {{ .name | quote }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.labels" $ | nindent 4 }}
  annotations:
    # Uninstalling the chart must not delete the records.
    helm.sh/resource-policy: keep
    {{- /* Not spec.podTemplate: during an upgrade the CRD may still be one without that field. */}}
    {{- with $.Values.commonLabels }}
    countinghouse.io/inherit-labels: {{ keys . | sortAlpha | join "," | quote }}
    {{- end }}
spec:
  {{- $spec := deepCopy .spec }}
  {{- with $.Values.commonAnnotations }}
  {{- $spec = merge $spec (dict "podTemplate" (dict "metadata" (dict "annotations" .))) }}
  {{- end }}
  {{- if and $.Values.podSecurityContext (not (hasKey (dig "podTemplate" "spec" dict $spec) "securityContext")) }}
  {{- $spec = merge $spec (dict "podTemplate" (dict "spec" (dict "securityContext" $.Values.podSecurityContext))) }}
  {{- end }}
  {{- toYaml $spec | nindent 2 }}
{{- end }}
