{{- include "countinghouse.forClusters" (list . "countinghouse.shardObjects") }}

{{- define "countinghouse.shardObjects" }}
{{- if .Values.shards }}
{{- include "countinghouse.findShards" . }}
{{- end }}
{{- $names := list }}
{{- range .Values.shards }}
{{- $names = append $names (toString .name) }}
{{- end }}
{{- range $i, $_ := .Values.shards }}
{{- $path := list ($.Part).path (printf "shards[%d]" $i) | compact | join "." }}
{{- include "countinghouse.once" (list $ (print "the shard " .name) "give each shard its own name") }}
---
apiVersion: countinghouse.io/v1
kind: InstrumentShard
metadata:
  name: {{ .name | quote }}
  {{- include "countinghouse.namespace" $ }}
  labels:
    {{- include "countinghouse.labels" $ | nindent 4 }}
  annotations:
    # Uninstalling the chart must not delete the records.
    helm.sh/resource-policy: keep
    # The operator learns from this which shards a rollback or an upgrade has left behind.
    countinghouse.io/applied-with: {{ sortAlpha $names | join "," | quote }}
    {{- with .spec.replicas }}
    countinghouse.io/replicas-in-values: {{ quote . }}
    {{- end }}
    {{- /* Not spec.podTemplate: during an upgrade the CRD may still be one without that field. */}}
    {{- with $.Values.commonLabels }}
    countinghouse.io/inherit-labels: {{ keys . | sortAlpha | join "," | quote }}
    {{- end }}
spec:
  {{- $spec := deepCopy .spec }}
  {{- /* What kubectl scale has set stays until the values change the number: scaling back would delete volumes. */}}
  {{- $now := default dict (get $.Release.countinghouseShards (toString .name)) }}
  {{- if eq (toString $spec.replicas) (dig "metadata" "annotations" "countinghouse.io/replicas-in-values" "" $now) }}
  {{- $_ := set $spec "replicas" $now.spec.replicas }}
  {{- end }}
  {{- if not $spec.cluster }}
  {{- /* The cluster of an existing shard cannot change. */}}
  {{- $_ := set $spec "cluster" (dig "spec" "cluster" (include "countinghouse.cluster" $) $now) }}
  {{- end }}
  {{- if $.Part }}
  {{- include "countinghouse.fitShard" (dict "root" $ "path" $path "name" .name "spec" $spec) }}
  {{- end }}
  {{- include "countinghouse.checkNotRenamed" (dict "root" $ "path" $path "name" .name "spec" $spec "names" $names) }}
  {{- with $.Values.imagePullSecrets }}
  {{- $_ := set $spec "imagePullSecrets" (concat (default list $spec.imagePullSecrets) . | uniq) }}
  {{- end }}
  {{- with $.Values.commonAnnotations }}
  {{- $spec = merge $spec (dict "podTemplate" (dict "metadata" (dict "annotations" .))) }}
  {{- end }}
  {{- if and $.Values.podSecurityContext (not (hasKey (dig "podTemplate" "spec" dict $spec) "securityContext")) }}
  {{- $spec = merge $spec (dict "podTemplate" (dict "spec" (dict "securityContext" $.Values.podSecurityContext))) }}
  {{- end }}
  {{- toYaml $spec | nindent 2 }}
{{- end }}
{{- end }}
