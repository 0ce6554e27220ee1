{{/* The values of history whose defaults follow other values. With --reuse-values, an earlier release's values state all three. */}}

{{/* Not empty if the cluster of the release, or of a part, gets an exporter here. By default the release that writes the
records backs them up. */}}
{{- define "countinghouse.hasHistory" -}}
{{- $writes := or .Values.exchange.enabled (include "countinghouse.hasWriter" .) }}
{{- if not (kindIs "invalid" .Values.history.enabled) }}
  {{- if .Values.history.enabled }}true{{ end }}
{{- else if $writes }}
  {{- if not (include "countinghouse.isExportedElsewhere" .) }}true{{ end }}
{{- end }}
{{- end }}

{{/* Not empty if Helm can see that only another release has an exporter for the cluster. A cluster has one backup. */}}
{{- define "countinghouse.isExportedElsewhere" -}}
{{- if not (hasKey .Release "countinghouseServices") }}
  {{- $_ := set .Release "countinghouseServices" (lookup "v1" "Service" .Release.Namespace "").items }}
{{- end }}
{{- $exporters := list }}
{{- range .Release.countinghouseServices }}
  {{- $labels := default dict .metadata.labels }}
  {{- $isExporter := eq (get $labels "app.kubernetes.io/component") "history" }}
  {{- if and $isExporter (eq (get $labels "countinghouse.io/cluster") (include "countinghouse.cluster" $)) }}
    {{- $exporters = append $exporters .metadata.name }}
  {{- end }}
{{- end }}
{{- if and $exporters (not (has (print (include "countinghouse.history" .) "-checkpoints") $exporters)) }}true{{ end }}
{{- end }}

{{/* Not empty if exporter and SQL server use TLS. By default they do, unless the release's exchange does not. */}}
{{- define "countinghouse.historyHasTLS" -}}
{{- $isPlain := and .Values.exchange.enabled (not .Values.exchange.tls.enabled) }}
{{- $stated := .Values.history.tls.enabled }}
{{- $isDefault := kindIs "invalid" $stated }}
{{- if or $stated (and $isDefault (not $isPlain)) }}true{{ end }}
{{- end }}

{{/* The lake's image, as YAML. By default it lies beside the main image, and has its tag. */}}
{{- define "countinghouse.lakeImage" -}}
{{- $image := .Values.history.image }}
{{- if not $image.repository }}
  {{- $image = dict "repository" (print .Values.image.repository "-lake") "tag" (default .Values.image.tag $image.tag) }}
{{- end }}
{{- toYaml $image }}
{{- end }}

{{/* Fails if an exporter that nobody has asked for would wait for a certificate that nobody issues, and a new venue with it. */}}
{{- define "countinghouse.checkDefaultHistory" -}}
{{- $writer := ternary .Values.exchange (default dict .Values.engine) (not (empty .Values.exchange.enabled)) }}
{{- $lacksSecret := and (include "countinghouse.historyHasTLS" .) ($writer.tls).secretName (not .Values.history.tls.secretName) }}
{{- if and (kindIs "invalid" .Values.history.enabled) $lacksSecret }}
  {{- fail "history.tls.secretName: you provide the writer's certificate, so name one of the role exporter too, for the backup. If the operator issues that one, set history.enabled=true; for no backup, set it to false" }}
{{- end }}
{{- end }}
