{{/* A cluster has one exchange or one engine's writer. These templates find a second one before it is installed. */}}

{{/* Describes a StatefulSet's exchange or writer, as YAML: its kind, its cluster, and its flags by name. It is empty for
other StatefulSets. */}}
{{- define "countinghouse.publisher" -}}
{{- $pod := dig "spec" "template" "spec" dict . }}
{{- $found := dict }}
{{- range concat (default list $pod.initContainers) (default list $pod.containers) }}
  {{- $command := join " " .command }}
  {{- $flags := dict }}
  {{- range .args }}
    {{- $flag := splitn "=" 2 (trimPrefix "--" .) }}
    {{- $_ := set $flags $flag._0 (default "" $flag._1) }}
  {{- end }}
  {{- if and (hasPrefix "/exchange" $command) (not (hasKey $flags "standby")) }}
    {{- $found = dict "kind" "exchange" "flags" $flags "cluster" (get $flags "cluster") }}
  {{- else if and (eq $command "/countinghouse sidecar") $flags.dir }}
    {{- range $pod.volumes }}
      {{- if eq .name "shards" }}
        {{- $found = dict "kind" "writer" "flags" $flags "cluster" (dig "configMap" "name" "" . | trimSuffix "-shards") }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- toYaml $found }}
{{- end }}

{{/* Says which other release or part writes to a cluster, or nothing. Takes root, cluster, and for a writer its engine's name.
A StatefulSet that is scaled to zero leaves the cluster only to its like: an exchange, or a writer of the same engine. */}}
{{- define "countinghouse.rival" -}}
{{- $kind := ternary "writer" "exchange" (hasKey . "engine") }}
{{- $own := default .root.Release.Name (.root.Part).instance }}
{{- $rival := "" }}
{{- range (lookup "apps/v1" "StatefulSet" .root.Release.Namespace "").items }}
  {{- $other := include "countinghouse.publisher" . | fromYaml }}
  {{- $release := dig "labels" "app.kubernetes.io/instance" .metadata.name .metadata }}
  {{- if and (eq (get $other "cluster") $.cluster) (ne $release $own) }}
    {{- $sameEngine := eq (default $release $other.flags.engine) (get $ "engine") }}
    {{- $sameRecords := or (eq $kind "exchange") $sameEngine }}
    {{- $givesWay := and (not .spec.replicas) (eq $other.kind $kind) $sameRecords }}
    {{- if not $givesWay }}
      {{- $rival = printf "%s already runs the %s of cluster %s in this namespace" $release $other.kind $.cluster }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $rival }}
{{- end }}

{{/* Fails if a pair would join a cluster that has a rival. Takes the dict of _pair.tpl, with the path of its values and a
remedy. A pair that is in the cluster already can always be upgraded. */}}
{{- define "countinghouse.checkRivals" -}}
{{- include "countinghouse.once" (list .root (print "the StatefulSet " .name) "give each subchart its own fullnameOverride") }}
{{- $installed := lookup "apps/v1" "StatefulSet" .root.Release.Namespace .name | include "countinghouse.publisher" | fromYaml }}
{{- $joins := ne (get $installed "cluster") .cluster }}
{{- if not (has "--displace" (default list .values.extraArgs)) }}
  {{- include "countinghouse.once" (list .root (print "an exchange or writer of cluster " .cluster) .remedy) }}
  {{- with and $joins (include "countinghouse.rival" .) }}
    {{- fail (printf "%s.enabled: %s: %s" $.path . $.remedy) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Fails if a release has something twice. Takes the context, the thing, and a remedy. It keeps notes in .Release, the
only map that subcharts share. */}}
{{- define "countinghouse.once" -}}
{{- $release := (index . 0).Release }}
{{- $note := print "countinghouse: " (index . 1) }}
{{- if hasKey $release $note }}
  {{- fail (printf "this release has %s twice: %s" (index . 1) (index . 2)) }}
{{- end }}
{{- $_ := set $release $note true }}
{{- end }}
