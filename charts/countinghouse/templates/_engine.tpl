{{/* An engine's values are checked here, so that a bad one never replaces a working pod. Unless it says otherwise, a
template takes the dict of countinghouse.writerObjects. */}}

{{/* The engine's name. The releases of two sites may have different names, so a writer with another site gets no default.
An installed writer keeps that choice when the other site comes or goes. */}}
{{- define "countinghouse.engineName" -}}
{{- $installed := lookup "apps/v1" "StatefulSet" .root.Release.Namespace .name | include "countinghouse.publisher" | fromYaml }}
{{- $before := dig "flags" "engine" nil $installed }}
{{- if .values.name }}
  {{- .values.name }}
{{- else if has $before (list "" .defaultEngine) }}
  {{- $before }}
{{- else if not (default dict .values.otherSite).address }}
  {{- .defaultEngine }}
{{- end }}
{{- end }}

{{/* The release's name, with a prefix if that name is reserved for imports. Takes the release's context. */}}
{{- define "countinghouse.defaultEngine" -}}
{{- $name := include "countinghouse.fullname" . }}
{{- if regexMatch "^history(-|$)" $name }}engine-{{ end }}{{ $name }}
{{- end }}

{{- define "countinghouse.checkEngine" -}}
{{- $other := default dict .values.otherSite }}
{{- $needsAddress := or $other.replica $other.secretName }}
{{- if and $needsAddress (not $other.address) }}
  {{- fail (print .path ".otherSite.address: is required: give the host:port of the other site's writer") }}
{{- end }}
{{- $unit := dig (regexFind "[KMGT]" .values.backlog) 1 (dict "K" 0x400 "M" 0x100000 "G" 0x40000000 "T" 0x10000000000) }}
{{- if lt (regexFind "[0-9]+" .values.backlog | atoi | mul $unit) (mul 35 0x100000) }}
  {{- fail (printf "%s.backlog: %s is too small: use at least 35MiB" .path .values.backlog) }}
{{- end }}
{{- if not (regexMatch "^[A-Za-z0-9._/-]{1,8}$" (default "USD" .values.currency)) }}
  {{- fail (printf "%s.currency: %q: use 1 to 8 letters or digits" .path .values.currency) }}
{{- end }}
{{- if not (regexMatch `^0*(1(\.0+)?|0\.0{0,11}10*)$` (default "1" .values.minorUnit)) }}
  {{- fail (printf "%s.minorUnit: %q: use 1, 0.1, 0.01 and so on, with at most 12 decimals" .path .values.minorUnit) }}
{{- end }}
{{- include "countinghouse.checkInstruments" . }}
{{- include "countinghouse.checkUnchanged" . }}
{{- end }}

{{/* Reads each item as --instrument does: as a line of CSV. */}}
{{- define "countinghouse.checkInstruments" -}}
{{- $ticks := dict }}
{{- range $i, $item := .values.instruments }}
  {{- $where := printf "%s.instruments[%d]: %s" $.path $i $item }}
  {{- $fields := regexFindAll `"([^"]|"")*"|[^,"]+` $item -1 }}
  {{- if ne (join "," $fields) $item }}
    {{- fail (print $where ": it has a stray comma or quote") }}
  {{- end }}
  {{- range $fields }}
    {{- $listing := trimPrefix `"` . | trimSuffix `"` | replace `""` `"` }}
    {{- $suffix := regexFind `=[0-9.]+(:.*)?$` $listing }}
    {{- $name := trimSuffix $suffix $listing }}
    {{- if not (and $name $suffix) }}
      {{- fail (print $where ": write NAME=TICK or NAME=TICK:BASE:QUOTE:LOT, like ABC=0.01") }}
    {{- end }}
    {{- if hasPrefix "__" $name }}
      {{- fail (print $where ": names that begin with __ are reserved") }}
    {{- end }}
    {{- $terms := trimPrefix "=" $suffix | splitn ":" 4 }}
    {{- range compact (list $name $terms._1 $terms._2) }}
      {{- if or (gt (len .) 64) (regexMatch `[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]` .) }}
        {{- fail (printf "%s: the name %q must have 1 to 64 bytes, all printable" $where .) }}
      {{- end }}
    {{- end }}
    {{- if not (include "countinghouse.isStep" (list $terms._0 4294967295.0)) }}
      {{- fail (print $where ": the tick must be a positive number of at most 9 digits and 12 decimals") }}
    {{- end }}
    {{- if not (include "countinghouse.isStep" (list (default "1" $terms._3) 99999999.0)) }}
      {{- fail (print $where ": the lot must be a positive number of at most 8 digits and 12 decimals") }}
    {{- end }}
    {{- $tick := float64 $terms._0 }}
    {{- if ne (dig $name $tick $ticks) $tick }}
      {{- fail (print $where ": it is listed with another tick too") }}
    {{- end }}
    {{- $_ := set $ticks $name $tick }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Not empty if a text is a tick or a lot. Takes the text, and the most that its digits may be without the point. */}}
{{- define "countinghouse.isStep" -}}
{{- $text := index . 0 }}
{{- $units := regexReplaceAll `\.([0-9]*?)0*$` $text "${1}" | float64 }}
{{- if and (regexMatch `^[0-9]+(\.[0-9]{1,12}0*)?$` $text) (gt $units 0.0) (le $units (index . 1)) }}true{{ end }}
{{- end }}

{{/* Fails if the values change what the cluster has fixed. Only a ready pod of the installed values shows what that is:
without one, the change may be the remedy. */}}
{{- define "countinghouse.checkUnchanged" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .root.Release.Namespace .name }}
{{- $installed := include "countinghouse.publisher" $set | fromYaml }}
{{- $status := default dict $set.status }}
{{- $rolledOut := eq (int $status.updatedReplicas) (int $status.replicas) }}
{{- if and $installed $rolledOut $status.readyReplicas }}
  {{- if ne .cluster $installed.cluster }}
    {{- fail (printf "%s.cluster: the writer's volume belongs to cluster %s: install another release for %s" .path $installed.cluster .cluster) }}
  {{- end }}
  {{- $currency := default "USD" $installed.flags.currency }}
  {{- if ne (default $currency .values.currency) $currency }}
    {{- fail (print .path ".currency: the first start has fixed it: leave it as it was, or empty") }}
  {{- end }}
  {{- $minorUnit := default "0.01" (get $installed.flags "minor-unit") }}
  {{- if ne (default $minorUnit .values.minorUnit | float64) (float64 $minorUnit) }}
    {{- fail (print .path ".minorUnit: the first start has fixed it: leave it as it was, or empty") }}
  {{- end }}
  {{- $before := get $installed.flags "engine" }}
  {{- $renames := has (print "--former-engine=" $before) (default list .values.extraArgs) }}
  {{- if and $before .engine (ne .engine $before) (not $renames) }}
    {{- fail (printf "%s.name: the cluster belongs to engine %s: keep that name, or rename it with --former-engine=%[2]s in %[1]s.extraArgs" .path $before) }}
  {{- end }}
{{- end }}
{{- end }}
