{{/* Each entry of engines, and the view, is a part of the release. A part is rendered by the templates of a release with
one cluster, in a context with values of its own. That context also has .Part, with:
  parent     the release's context
  instance   the part's app.kubernetes.io/instance. With the release's, an installed writer's Service would select its pods
  path       where its values are, for messages
  namespace  an engine's Iceberg namespace
  ended      set for an engine that has ended
  isView     set for the view
*/}}

{{/* Renders a template for the release's own cluster and for each engine. Takes the context and the template's name. */}}
{{- define "countinghouse.forClusters" }}
{{- include (index . 1) (index . 0) }}
{{- include "countinghouse.forEngines" . }}
{{- end }}

{{/* As forClusters, for the entries of engines only. */}}
{{- define "countinghouse.forEngines" }}
{{- $root := index . 0 }}
{{- range $i, $entry := $root.Values.engines }}
  {{- $path := printf "engines[%d]" $i }}
  {{- $name := printf "%s-%s" (include "countinghouse.fullname" $root) .name }}
  {{- include "countinghouse.checkEntry" (dict "root" $root "entry" . "path" $path "name" $name) }}

  {{- $engine := omit $root.Values.engine "instruments" "currency" "minorUnit" "otherSite" "extraArgs" | deepCopy }}
  {{- $_ := set $engine "tls" dict }}
  {{- /* An entry that has records keeps its own money, whatever engine says. */}}
  {{- $_ = set $engine "defaultCurrency" $root.Values.engine.currency }}
  {{- $_ = set $engine "defaultMinorUnit" $root.Values.engine.minorUnit }}
  {{- $engine = mergeOverwrite $engine (dict "enabled" true "cluster" .name) (deepCopy .) }}

  {{- $lake := printf "%s/clusters/%s" (default "/lake" $root.Values.history.lake | trimSuffix "/") .name }}
  {{- $history := omit $root.Values.history "tls" "sql" "catalog" | deepCopy }}
  {{- $exporterOnly := dict "enabled" true "lake" $lake "tls" (dict "enabled" true) "sql" dict "catalog" dict }}
  {{- $history = mergeOverwrite $history $exporterOnly (default dict .history) }}

  {{- $shards := list }}
  {{- if .ended }}
    {{- $_ = set $engine "enabled" false }}
    {{- /* Helm cannot tell whether the lake is whole, so the exporter and its alerts stay for as long as the shards. */}}
    {{- $hasShards := include "countinghouse.hasShards" (list $root .name) }}
    {{- $_ = set $history "enabled" (and $history.enabled $hasShards) }}
  {{- else }}
    {{- range .shards }}
      {{- $shards = append $shards (dict "name" (printf "%s-%s" $entry.name .name) "spec" .spec) }}
    {{- end }}
  {{- end }}

  {{- $values := dict "fullnameOverride" $name "engine" $engine "history" $history "shards" $shards "exchange" (dict "cluster" .name) }}
  {{- $part := dict "parent" $root "instance" $name "path" $path "namespace" (replace "-" "_" .name) "ended" .ended }}
  {{- include "countinghouse.renderPart" (list (index $ 1) $part $values) }}
{{- end }}
{{- end }}

{{/* As forClusters, for the view if there is one. Its certificates are those of a cluster with the view's name. */}}
{{- define "countinghouse.forView" }}
{{- $root := index . 0 }}
{{- if include "countinghouse.hasView" $root }}
  {{- $name := include "countinghouse.view" $root }}
  {{- /* With --reuse-values, an earlier release's values lack view. */}}
  {{- $feed := dict "enabled" true "replicas" 2 "service" (dict "type" "ClusterIP" "port" 7070 "httpPort" 7080) }}
  {{- $defaults := dict "feed" $feed "sql" (dict "enabled" true) "catalog" (dict "port" 8181) }}
  {{- $view := mergeOverwrite $defaults (default dict $root.Values.view) }}

  {{- /* The passwords and the address of one cluster's server must not open all clusters. */}}
  {{- $sql := omit $root.Values.history.sql "passwordSecretName" "service" | deepCopy }}
  {{- $sql = mergeOverwrite $sql (dict "service" (dict "type" "ClusterIP" "port" 5432)) $view.sql }}
  {{- if and $view.catalog.enabled (not $sql.enabled) }}
    {{- fail "view.catalog.enabled: it runs in the SQL server's pod: set view.sql.enabled, too" }}
  {{- end }}
  {{- $history := omit $root.Values.history "enabled" "tls" "sql" "catalog" }}
  {{- $history = merge $history (dict "enabled" $sql.enabled "sql" $sql "catalog" $view.catalog "tls" (dict "enabled" true "hostNames" $view.hostNames)) }}

  {{- $values := dict "view" $view "history" $history "engine" dict "exchange" (dict "cluster" $name) }}
  {{- include "countinghouse.renderPart" (list (index . 1) (dict "parent" $root "instance" $name "path" "view" "isView" true) $values) }}
{{- end }}
{{- end }}

{{/* Takes a template's name, the part, and the top-level values that replace the release's. */}}
{{- define "countinghouse.renderPart" }}
{{- $root := (index . 1).parent }}
{{- $values := dict }}
{{- range list $root.Values (index . 2) }}
  {{- range $key, $value := . }}
    {{- $_ := set $values $key $value }}
  {{- end }}
{{- end }}
{{- $context := pick $root "Release" "Chart" "Files" "Template" "Capabilities" }}
{{- $_ := set $context "Values" $values }}
{{- $_ = set $context "Part" (index . 1) }}
{{- include (index . 0) $context }}
{{- end }}

{{/* Takes root, an entry of engines, its path, and the prefix of its objects as name. */}}
{{- define "countinghouse.checkEntry" }}
{{- if not (default dict .root.Values.engine).service }}
  {{- fail "engines: the values lack engine, which has their defaults: use --reset-then-reuse-values in place of --reuse-values" }}
{{- end }}
{{- if gt (len .name) 40 }}
  {{- fail (printf "%s.name: %s has more than 40 characters: choose a shorter name" .path .name) }}
{{- end }}
{{- if eq .entry.name "view" }}
  {{- fail (print .path ".name: the common SQL server and feed are called view: choose another name") }}
{{- end }}
{{- if not (or .entry.ended (hasKey .entry "shards")) }}
  {{- fail (printf "%s.shards: is required: write [] if you create the shards of cluster %s yourself" .path .entry.name) }}
{{- end }}
{{- end }}

{{/* Checks the shard of an engine, and leads its restore to that engine's lake. Takes the part's context as root, and the
shard's path, name and spec, which it changes. */}}
{{- define "countinghouse.fitShard" }}
{{- $cluster := include "countinghouse.cluster" .root }}
{{- if ne .spec.cluster $cluster }}
  {{- fail (printf "%s: shard %s belongs to cluster %s, not to %s: leave spec.cluster out, or choose another name" .path .name .spec.cluster $cluster) }}
{{- end }}
{{- with .spec.restore }}
  {{- if and .claimName (not (hasKey . "directory")) }}
    {{- $lake := $.root.Values.history.lake }}
    {{- $_ := set . "directory" (ternary (trimPrefix "/lake" $lake | trimPrefix "/") (print "clusters/" $cluster) (hasPrefix "/" $lake)) }}
  {{- end }}
  {{- if (.externalCatalog).url }}
    {{- $_ := merge .externalCatalog (dict "namespace" $.root.Part.namespace) }}
  {{- end }}
{{- end }}
{{- end }}
