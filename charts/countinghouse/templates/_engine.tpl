{{/* Unless it says otherwise, a template takes the dict of _pair.tpl. */}}

{{/* The engine's name. The releases of two sites may have different names, so a writer with another site gets no default.
An installed writer keeps that choice when the other site comes or goes. */}}
{{- define "countinghouse.engineName" -}}
{{- $before := dig "flags" "engine" nil .installed }}
{{- $default := include "countinghouse.fullname" .root }}
{{- if regexMatch "^history(-|$)" $default }}
  {{- /* That name is reserved for imports. */}}
  {{- $default = print "engine-" $default }}
{{- end }}
{{- if .values.name }}
  {{- .values.name }}
{{- else if has $before (list "" $default) }}
  {{- $before }}
{{- else if not (.values.otherSite).address }}
  {{- $default }}
{{- end }}
{{- end }}

{{/* Fails on values with which a working writer would not start again. It checks its instruments itself, and skips a faulty one. */}}
{{- define "countinghouse.checkEngine" -}}
{{- $backlog := include "countinghouse.bytes" .values.backlog | float64 }}
{{- /* The writer bounds its backlog by its volume. Only an upgrade that asks for more room in vain is refused. */}}
{{- $before := dig "flags" "backlog-bytes" .values.backlog .installed | include "countinghouse.bytes" | float64 }}
{{- $overflows := gt $backlog (include "countinghouse.bytes" .values.storage.size | maxf $before) }}
{{- if or $overflows (lt $backlog (include "countinghouse.bytes" "35MiB" | float64)) }}
  {{- fail (printf "%s.backlog: %s must be at least 35MiB, and fit into %[1]s.storage.size, which is %[3]s" .path .values.backlog .values.storage.size) }}
{{- end }}
{{- if not (regexMatch "^[A-Za-z0-9._/-]{1,8}$" (coalesce .values.currency .values.defaultCurrency "USD")) }}
  {{- fail (printf "%s.currency: use 1 to 8 letters or digits" (ternary "engine" .path (empty .values.currency))) }}
{{- end }}
{{- if not (regexMatch `^0*(1(\.0+)?|0\.0{0,11}10*)$` (coalesce .values.minorUnit .values.defaultMinorUnit "1")) }}
  {{- fail (printf "%s.minorUnit: use 1, 0.1, 0.01 and so on, with at most 12 decimals" (ternary "engine" .path (empty .values.minorUnit))) }}
{{- end }}
{{- range .values.instruments }}
  {{- if not (regexMatch `^(("([^"]|"")*"|[^,"]+)(,|$))+$` .) }}
    {{- fail (printf "%s.instruments: %s has a stray comma or quote" $.path .) }}
  {{- end }}
{{- end }}
{{- include "countinghouse.checkUnchanged" . }}
{{- end }}

{{/* Takes a size such as 4Gi, 4GiB or 4G. */}}
{{- define "countinghouse.bytes" -}}
{{- $units := dict "Ki" 0x400 "Mi" 0x100000 "Gi" 0x40000000 "Ti" 0x10000000000 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 }}
{{- mulf (regexFind "[0-9.]+" .) (dig (regexFind "[kKMGT]i?" .) 1 $units) }}
{{- end }}
