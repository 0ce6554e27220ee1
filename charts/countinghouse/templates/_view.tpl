{{/* The view is one SQL server and one feed over several clusters. Unless it says otherwise, a template takes the release's
context. */}}

{{- define "countinghouse.view" -}}
{{- printf "%s-view" (include "countinghouse.fullname" .) -}}
{{- end }}

{{- define "countinghouse.hasView" -}}
{{- if or .Values.engines (.Values.view).clusters }}true{{ end -}}
{{- end }}

{{/* The text of clusters.yaml. */}}
{{- define "countinghouse.clustersFile" -}}
clusters:
{{- $own := include "countinghouse.cluster" . }}
{{- $hasOwn := or .Values.exchange.enabled (include "countinghouse.hasWriter" .) (include "countinghouse.hasHistory" .) }}
{{- if $hasOwn }}
  {{- $tls := and .Values.exchange.tls.enabled (not (empty (include "countinghouse.historyHasTLS" .))) }}
  {{- $lake := and (include "countinghouse.hasHistory" .) (default "/lake" .Values.history.lake) }}
  {{- $exchange := and .Values.exchange.enabled (include "countinghouse.exchangeAddresses" .) }}
  {{- include "countinghouse.clusterEntry" (dict "name" $own "exchange" $exchange "lake" $lake "tls" $tls) }}
{{- end }}
{{- include "countinghouse.forEngines" (list . "countinghouse.engineEntry") }}
{{- range (.Values.view).clusters }}
  {{- include "countinghouse.clusterEntry" . }}
{{- end }}
{{- end }}

{{/* Takes an engine's context. */}}
{{- define "countinghouse.engineEntry" }}
{{- $entry := dict "name" .Values.engine.name "ended" .Part.ended "end" .Values.engine.end "sqlOnly" .Values.engine.sqlOnly }}
{{- if dig "history" "enabled" true .Values.engine }}
  {{- $entry = merge $entry (dict "lake" .Values.history.lake "namespace" .Part.namespace) }}
{{- end }}
{{- include "countinghouse.clusterEntry" $entry }}
{{- end }}

{{/* Takes an item like those of view.clusters. The operator puts the files that it names beside clusters.yaml. */}}
{{- define "countinghouse.clusterEntry" }}
  - name: {{ quote .name }}
    {{- if not .ended }}
    shards: {{ .name }}.shards.yaml
    {{- if dig "tls" true . }}
    tlsDir: {{ .name }}.*
    {{- end }}
    {{- end }}
    {{- if and .ended .end }}
    end: {{ quote .end }}
    {{- end }}
    {{- with .lake }}
    lake: {{ trimSuffix "/" . | quote }}
    {{- end }}
    {{- with .namespace }}
    namespace: {{ quote . }}
    {{- end }}
    {{- with .exchange }}
    exchange: {{ quote . }}
    {{- end }}
    {{- if .sqlOnly }}
    sqlOnly: true
    {{- end }}
{{- end }}

{{/* Not empty if any lake is on the release's volume. */}}
{{- define "countinghouse.hasLakeVolume" -}}
{{- range (include "countinghouse.clustersFile" . | fromYaml).clusters }}
  {{- if hasPrefix "/" (default "" .lake) }}true{{ end }}
{{- end }}
{{- end }}

{{- define "countinghouse.lakeClaim" -}}
{{- default (printf "%s-lake" (include "countinghouse.history" .)) .Values.history.storage.existingClaim }}
{{- end }}

{{/* The annotation of the view's Services that tells the operator when the list changes. */}}
{{- define "countinghouse.viewRequest" -}}
{{- $live := list }}
{{- range (include "countinghouse.clustersFile" . | fromYaml).clusters }}
  {{- if .shards }}
    {{- $live = append $live .name }}
  {{- end }}
{{- end -}}
countinghouse.io/clusters: {{ sortAlpha $live | join "," | quote }}
{{- end }}

{{- define "countinghouse.viewVolume" -}}
# It names no cluster, so a new one restarts nothing. The pod waits for the operator to write the secret, whose
# clusters.yaml wins because it comes last.
- name: view
  projected:
    sources:
      - configMap: {name: {{ include "countinghouse.view" . }}}
      - secret: {name: {{ include "countinghouse.view" . }}-clusters}
{{- end }}

{{/* Fails if readers would refuse the file, or two clusters would share a lake. */}}
{{- define "countinghouse.checkView" }}
{{- $all := (include "countinghouse.clustersFile" . | fromYaml).clusters }}
{{- if gt (len $all) 64 }}
  {{- fail (printf "engines and view.clusters: a view has at most 64 clusters, not %d" (len $all)) }}
{{- end }}
{{- $owners := dict (print "the name " (include "countinghouse.view" .)) "the view" }}
{{- range $cluster := $all }}
  {{- if not (or .shards .lake) }}
    {{- fail (printf "cluster %s has ended, so it needs a lake" .name) }}
  {{- end }}
  {{- $unique := list (print "the name " .name) }}
  {{- if .lake }}
    {{- $unique = append $unique (print "the lake " .lake) }}
    {{- if ($.Values.history.externalCatalog).url }}
      {{- $unique = append $unique (print "the Iceberg namespace " (default "exchange" .namespace)) }}
    {{- end }}
  {{- end }}
  {{- range $unique }}
    {{- if hasKey $owners . }}
      {{- fail (printf "engines and view.clusters: %s and %s both have %s: each cluster needs its own" (get $owners .) $cluster.name .) }}
    {{- end }}
    {{- $_ := set $owners . $cluster.name }}
  {{- end }}
{{- end }}
{{- $own := include "countinghouse.cluster" . }}
{{- $isMeant := or .Values.exchange.enabled (include "countinghouse.hasWriter" .) .Values.shards (ne $own "countinghouse") }}
{{- if and (include "countinghouse.hasHistory" .) (not $isMeant) (not (include "countinghouse.hasShards" (list . $own))) }}
  {{- fail "history.enabled: it exports the cluster of exchange or engine, and this release has neither: turn it off. Entries of engines get their lakes and SQL without it" }}
{{- end }}
{{- end }}
