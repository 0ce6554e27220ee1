{{/* What the namespace has already. It is empty under helm template and Argo CD, so no record may depend on it: the
operator and the programs guard those. These checks only spare a working pod a change that its successor would refuse.
Results are kept in .Release, the only map that parts and subcharts share. */}}

{{/* Sets .Release.countinghouseShards, by name. */}}
{{- define "countinghouse.findShards" }}
{{- if not (hasKey .Release "countinghouseShards") }}
  {{- $_ := set .Release "countinghouseShards" dict }}
  {{- if .Capabilities.APIVersions.Has "countinghouse.io/v1/InstrumentShard" }}
    {{- range (lookup "countinghouse.io/v1" "InstrumentShard" .Release.Namespace "").items }}
      {{- $_ = set $.Release.countinghouseShards .metadata.name . }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Not empty if a cluster has shards. Takes the context and the cluster. */}}
{{- define "countinghouse.hasShards" }}
{{- include "countinghouse.findShards" (first .) }}
{{- range (first .).Release.countinghouseShards }}
  {{- if eq .spec.cluster (last $) }}true{{ end }}
{{- end }}
{{- end }}

{{/* Sets .Release.countinghouseSets: the StatefulSets by name. That of an exchange or writer also gets runs, cluster, and its flags by name.
Sets .Release.countinghouseLive if Helm can see the cluster. */}}
{{- define "countinghouse.findSets" }}
{{- if not (hasKey .Release "countinghouseSets") }}
  {{- $_ := set .Release "countinghouseSets" dict }}
  {{- $list := lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}
  {{- $_ = set .Release "countinghouseLive" (not (empty $list)) }}
  {{- range $set := $list.items }}
    {{- $_ = set $.Release.countinghouseSets .metadata.name $set }}
    {{- $pod := .spec.template.spec }}
    {{- range concat (default list $pod.initContainers) $pod.containers }}
      {{- $command := join " " .command }}
      {{- $flags := dict }}
      {{- range .args }}
        {{- $flag := splitn "=" 2 (trimPrefix "--" .) }}
        {{- $_ = set $flags $flag._0 (default "" $flag._1) }}
      {{- end }}
      {{- if and (hasPrefix "/exchange" $command) (not (hasKey $flags "standby")) }}
        {{- $_ = merge $set (dict "runs" "exchange" "flags" $flags "cluster" (get $flags "cluster")) }}
      {{- else if and (eq $command "/countinghouse sidecar") $flags.dir }}
        {{- range $pod.volumes }}
          {{- if eq .name "shards" }}
            {{- $_ = merge $set (dict "runs" "writer" "flags" $flags "cluster" (dig "configMap" "name" "" . | trimSuffix "-shards")) }}
          {{- end }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Fails if a pair would join a cluster that another release or part writes to: it would take over in that one's first
pause. A StatefulSet that is scaled to zero leaves the cluster to its like: an exchange, or a writer of the same engine.
Takes the dict of _pair.tpl. */}}
{{- define "countinghouse.checkRivals" -}}
{{- include "countinghouse.once" (list .root (print "the StatefulSet " .name) "give each subchart its own fullnameOverride, and each engine its own name") }}
{{- if not (has "--displace" (default list .values.extraArgs)) }}
  {{- include "countinghouse.once" (list .root (print "an exchange or writer of cluster " .cluster) .remedy) }}
  {{- $joins := ne (get .installed "cluster") .cluster }}
  {{- range .root.Release.countinghouseSets }}
    {{- $release := dig "labels" "app.kubernetes.io/instance" .metadata.name .metadata }}
    {{- $isOthers := ne $release (default $.root.Release.Name ($.root.Part).instance) }}
    {{- $sameRecords := or (eq $.component "exchange") (eq (default $release (.flags).engine) (get $ "engine")) }}
    {{- $givesWay := and (not .spec.replicas) (eq (get . "runs") $.component) $sameRecords }}
    {{- if and $joins $isOthers (eq (get . "cluster") $.cluster) (not $givesWay) }}
      {{- fail (printf "%s.enabled: %s already runs the %s of cluster %s in this namespace: %s" $.path $release .runs $.cluster $.remedy) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Fails if a writer's values change what its cluster has fixed. Only a ready pod of the installed values shows what that
is: without one, the change may be the remedy. Takes the dict of _pair.tpl. */}}
{{- define "countinghouse.checkUnchanged" -}}
{{- $status := default dict .installed.status }}
{{- $rolledOut := eq (int $status.updatedReplicas) (int $status.replicas) }}
{{- with and $rolledOut $status.readyReplicas .installed.flags }}
  {{- $minorUnit := coalesce (get . "minor-unit") (get . "default-minor-unit") "0.01" }}
  {{- $fixed := dict "cluster" $.installed.cluster "currency" (coalesce .currency (get . "default-currency") "USD") "minorUnit" (float64 $minorUnit) }}
  {{- range $key, $value := dict "cluster" $.cluster "currency" $.values.currency "minorUnit" (float64 $.values.minorUnit) }}
    {{- if and $value (ne $value (get $fixed $key)) }}
      {{- fail (printf "%s.%s: the first start has fixed it: leave it as it was, or add another engine" $.path $key) }}
    {{- end }}
  {{- end }}
  {{- $renames := has (print "--former-engine=" .engine) (default list $.values.extraArgs) }}
  {{- if and .engine $.engine (ne $.engine .engine) (not $renames) }}
    {{- fail (printf "%s.name: the cluster belongs to engine %s: keep that name, or rename it with --former-engine=%[2]s in %[1]s.extraArgs" $.path .engine) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Fails if a new shard would wait for ever for what a shard of this release owns. The operator moves streams off a shard
that has left the values only if one that was applied with it has stayed. Takes root, path, name, spec, and the names of
all shards in the values. */}}
{{- define "countinghouse.checkNotRenamed" }}
{{- if not (hasKey .root.Release.countinghouseShards .name) }}
  {{- range $old, $shard := .root.Release.countinghouseShards }}
    {{- $notes := default dict .metadata.annotations }}
    {{- $isOwn := and (eq .spec.cluster $.spec.cluster) (eq (get $notes "meta.helm.sh/release-name") $.root.Release.Name) }}
    {{- $hasWitness := false }}
    {{- range get $notes "countinghouse.io/applied-with" | splitList "," | concat (list $old) }}
      {{- $hasWitness = or $hasWitness (has . $.names) }}
    {{- end }}
    {{- if and $isOwn (not $hasWitness) }}
      {{- $owned := concat (dig "status" "instruments" list $shard) (dig "status" "patterns" list $shard) }}
      {{- range concat (default list $.spec.instruments) (default list $.spec.patterns) }}
        {{- if has . $owned }}
          {{- fail (printf "%s.name: %s belongs to shard %s, which cannot be renamed. To move its records, keep its entry beside that of %s, with no instruments and no patterns" $.path . $old $.name) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Fails if a release has something twice. Takes the context, the thing, and a remedy. */}}
{{- define "countinghouse.once" -}}
{{- $release := (index . 0).Release }}
{{- $note := print "countinghouse: " (index . 1) }}
{{- if hasKey $release $note }}
  {{- fail (printf "this release has %s twice: %s" (index . 1) (index . 2)) }}
{{- end }}
{{- $_ := set $release $note true }}
{{- end }}
