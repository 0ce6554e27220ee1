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

{{/* A StatefulSet's claim templates. Takes the context, the component, the StatefulSet's name, the claims' name, and the
values of storage. Kubernetes refuses any change of a template, so an existing one keeps its labels and its size. The
operator grows the claims instead, by the annotation countinghouse.io/claim of each pod's Service. */}}
{{- define "countinghouse.claimTemplates" -}}
{{- $context := index . 0 }}
{{- $storage := index . 4 }}
{{- $size := $storage.size }}
{{- $labels := include "countinghouse.selector" (slice . 0 2) | include "countinghouse.fixed" | fromYaml }}
{{- $labels = merge $labels (ternary $context.Values.claimLabels (default dict $context.Values.commonLabels) (kindIs "map" $context.Values.claimLabels)) }}
{{- include "countinghouse.findSets" $context }}
{{- range dig (index . 2) "spec" "volumeClaimTemplates" list $context.Release.countinghouseSets }}
  {{- $labels = .metadata.labels }}
  {{- $size = .spec.resources.requests.storage }}
  {{- if ne (get .spec "storageClassName") (default "" $storage.className) }}
    {{- fail (printf "storage.className of StatefulSet %s cannot change: delete it with --cascade=orphan first. Claims that exist keep their class" (index $ 2)) }}
  {{- end }}
{{- end -}}
# The claims may have what is stored nowhere else, and stay when the chart is uninstalled.
volumeClaimTemplates:
  - metadata:
      name: {{ index . 3 }}
      labels:
        {{- toYaml $labels | nindent 8 }}
    spec:
      accessModes: [ReadWriteOnce]
      {{- with $storage.className }}
      storageClassName: {{ . | quote }}
      {{- end }}
      resources:
        requests: {storage: {{ $size }}}
{{- end }}

{{/* What the specs of all pods have. Takes the context and the component's values. */}}
{{- define "countinghouse.podSpec" -}}
enableServiceLinks: false
{{- with (first .).Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  {{- include "countinghouse.podSecurity" (first .) | nindent 2 }}
{{- with (last .).priorityClassName }}
priorityClassName: {{ . | quote }}
{{- end }}
{{- with (last .).nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* What all containers have. Takes the context, the values of the image, and those of the resources. The security context
is what the restricted Pod Security standard asks for. */}}
{{- define "countinghouse.container" -}}
image: {{ (index . 1).repository }}:{{ default (first .).Chart.AppVersion (index . 1).tag }}
imagePullPolicy: {{ (first .).Values.image.pullPolicy }}
resources:
  {{- toYaml (index . 2) | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* Takes the name of the port. */}}
{{- define "countinghouse.liveness" -}}
livenessProbe:
  httpGet: {path: /healthz, port: {{ . }}}
  periodSeconds: 10
  failureThreshold: 6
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
