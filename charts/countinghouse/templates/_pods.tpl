{{/* Labels and annotations of a pod. Takes the context, the component's values, and its own labels as YAML, which win:
selectors depend on them. */}}
{{- define "countinghouse.podMetadata" -}}
{{- $all := (index . 0).Values }}
{{- $component := index . 1 -}}
labels:
  {{- merge (fromYaml (index . 2)) (default dict $component.podLabels) (default dict $all.commonLabels) | toYaml | nindent 2 }}
{{- with merge dict (default dict $component.podAnnotations) (default dict $all.commonAnnotations) }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Labels of a StatefulSet's claim template. Takes the context, the StatefulSet's name, and its selector as YAML.
Kubernetes refuses any change of the template, so an existing one keeps its labels. */}}
{{- define "countinghouse.claimLabels" -}}
{{- $context := index . 0 }}
{{- $labels := include "countinghouse.fixed" (index . 2) | fromYaml }}
{{- $existing := dig "spec" "volumeClaimTemplates" list (lookup "apps/v1" "StatefulSet" $context.Release.Namespace (index . 1)) }}
{{- if $existing }}
{{- $labels = (first $existing).metadata.labels }}
{{- else if kindIs "map" $context.Values.claimLabels }}
{{- $labels = merge $labels $context.Values.claimLabels }}
{{- else }}
{{- $labels = merge $labels (default dict $context.Values.commonLabels) }}
{{- end }}
{{- toYaml $labels }}
{{- end }}

{{/* The fields that place a pod. Takes the component's values, and its selector as YAML. Unless the values place the pod by other
pods, the component's pods keep to different nodes and zones where they can. */}}
{{- define "countinghouse.apart" -}}
{{- $affinity := deepCopy (default dict (index . 0).affinity) }}
{{- $fields := dict "affinity" $affinity }}
{{- if not (or (hasKey $affinity "podAffinity") (hasKey $affinity "podAntiAffinity")) }}
{{- $selector := dict "matchLabels" (fromYaml (index . 1)) }}
{{- $terms := list }}
{{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
{{- $terms = append $terms (dict "weight" 100 "podAffinityTerm" (dict "topologyKey" . "labelSelector" $selector)) }}
{{- end }}
{{- $_ := set $affinity "podAntiAffinity" (dict "preferredDuringSchedulingIgnoredDuringExecution" $terms) }}
{{- if $affinity.nodeAffinity }}
{{- /* To the scheduler, a preferred node weighs as much as all anti-affinity. This tips the balance. */}}
{{- $spread := dict "maxSkew" 1 "topologyKey" "kubernetes.io/hostname" "whenUnsatisfiable" "ScheduleAnyway" "labelSelector" $selector }}
{{- $_ := set $fields "topologySpreadConstraints" (list $spread) }}
{{- end }}
{{- end }}
{{- toYaml $fields }}
{{- end }}

{{/* An affinity that also keeps all pods with some labels on one node, where they can share a volume. Takes the user's
affinity and the labels. */}}
{{- define "countinghouse.together" -}}
{{- $affinity := deepCopy (default dict (index . 0)) }}
{{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (index . 1)) }}
{{- $terms := append (dig "podAffinity" $required list $affinity) $term }}
{{- mergeOverwrite $affinity (dict "podAffinity" (dict $required $terms)) | toYaml }}
{{- end }}
