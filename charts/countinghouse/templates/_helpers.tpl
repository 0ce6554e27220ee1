{{- define "countinghouse.fullname" -}}
{{- default .Release.Name .Values.fullnameOverride | trunc 40 | trimSuffix "-" -}}
{{- end }}

{{- define "countinghouse.operator" -}}
{{- printf "%s-operator" (include "countinghouse.fullname" .) -}}
{{- end }}

{{- define "countinghouse.exchange" -}}
{{- printf "%s-exchange" (include "countinghouse.fullname" .) -}}
{{- end }}

{{- define "countinghouse.writer" -}}
{{- printf "%s-writer" (include "countinghouse.fullname" .) -}}
{{- end }}

{{/* Not empty if the release runs the writer. With --reuse-values, an earlier release's values lack engine. */}}
{{- define "countinghouse.hasWriter" -}}
{{- if (default dict .Values.engine).enabled }}true{{ end -}}
{{- end }}

{{/* The release's cluster. engine.cluster also counts while the writer is off, as during a restore. */}}
{{- define "countinghouse.cluster" -}}
{{- $forExchange := or .Values.exchange.enabled (ne .Values.exchange.cluster "countinghouse") }}
{{- $forEngine := or (include "countinghouse.hasWriter" .) (not $forExchange) }}
{{- default .Values.exchange.cluster (and $forEngine (default dict .Values.engine).cluster) -}}
{{- end }}

{{- define "countinghouse.history" -}}
{{- printf "%s-%s" (include "countinghouse.fullname" .) (ternary "history" "sql" (not (.Part).isView)) -}}
{{- end }}

{{- define "countinghouse.gateway" -}}
{{- printf "%s-gateway" (include "countinghouse.fullname" .) -}}
{{- end }}

{{- define "countinghouse.feed" -}}
{{- printf "%s-feed" (include "countinghouse.fullname" .) -}}
{{- end }}

{{/* The labels that tell installations apart. A release can have the chart several times, as subcharts. */}}
{{- define "countinghouse.instance" -}}
app.kubernetes.io/instance: {{ default .Release.Name (.Part).instance | quote }}
{{- if (.Part).isView }}
countinghouse.io/view: {{ .Part.instance }}
{{- end }}
{{- $isRenamed := or (ne .Chart.Name "countinghouse") .Values.fullnameOverride }}
{{- if and (contains "/charts/" .Template.BasePath) $isRenamed (not .Part) }}
countinghouse.io/subchart: {{ include "countinghouse.fullname" . | quote }}
{{- end }}
{{- end }}

{{/* Takes a selector as YAML, and leaves the labels that every release of the chart has set. Kubernetes refuses to change
the selector of a StatefulSet or Deployment. These know their pods by the owner, so their selectors may overlap. */}}
{{- define "countinghouse.fixed" -}}
{{- regexReplaceAll "\ncountinghouse.io/subchart: .*" . "" }}
{{- end }}

{{/* Selector labels. Takes the context and the component. Storage nodes admit pods by the first two. */}}
{{- define "countinghouse.selector" -}}
app.kubernetes.io/name: countinghouse
app.kubernetes.io/component: {{ last . }}
{{ include "countinghouse.instance" (first .) }}
{{- end }}

{{/* Labels of every object. */}}
{{- define "countinghouse.labels" -}}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "countinghouse.operatorLabels" -}}
{{ include "countinghouse.selector" (list . "operator") }}
{{ include "countinghouse.labels" . }}
{{- end }}

{{/* An object's namespace, after a line break. Only helm template states it. Helm stores what it installs in a secret, and
with a namespace in there, helm uninstall or upgrade in a restored copy would act on the original. */}}
{{- define "countinghouse.namespace" }}
{{- include "countinghouse.findSets" . }}
{{- if not .Release.countinghouseLive }}
  namespace: {{ .Release.Namespace | quote }}
{{- end }}
{{- end }}

{{/* Takes the context, the component and the object's name. It ends with the labels, so more can follow. */}}
{{- define "countinghouse.metadata" -}}
metadata:
  name: {{ last . | quote }}
  {{- include "countinghouse.namespace" (first .) }}
  labels:
    {{- include "countinghouse.selector" (slice . 0 2) | nindent 4 }}
    {{- include "countinghouse.labels" (first .) | nindent 4 }}
{{- end }}

{{- define "countinghouse.image" -}}
{{- printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag) -}}
{{- end }}

{{/* The address of each exchange, so that a gateway can show both. */}}
{{- define "countinghouse.exchangeAddresses" -}}
{{- include "countinghouse.pairAddresses" (dict "name" (include "countinghouse.exchange" .) "values" .Values.exchange) -}}
{{- end }}

{{- define "countinghouse.serviceAccount" -}}
{{- if .Values.serviceAccount.create -}}
{{- default (include "countinghouse.operator" .) .Values.serviceAccount.name -}}
{{- else -}}
{{- required "serviceAccount.name: name the service account that serviceAccount.create=false leaves to you" .Values.serviceAccount.name -}}
{{- end -}}
{{- end }}

{{/* What the restricted Pod Security standard asks of a pod. */}}
{{- define "countinghouse.podSecurity" -}}
{{- with .Values.podSecurityContext }}
{{- toYaml . }}
{{- else -}}
runAsNonRoot: true
runAsUser: 65532
runAsGroup: 65532
fsGroup: 65532
fsGroupChangePolicy: OnRootMismatch
seccompProfile: {type: RuntimeDefault}
{{- end }}
{{- end }}

{{/* Rules of the generated role: those of leases, which the operator needs in its own
namespace only, or the others. */}}
{{- define "countinghouse.rules" -}}
{{- $rules := list -}}
{{- range (.context.Files.Get "files/role.yaml" | fromYaml).rules -}}
{{- if eq $.leases (has "coordination.k8s.io" .apiGroups) -}}
{{- $rules = append $rules . -}}
{{- end -}}
{{- end -}}
{{- toYaml $rules -}}
{{- end }}

{{/* The memory limit, which the Go runtime tries to stay within, in bytes. Mapped files also count towards it, but
the kernel can reclaim them. It is the limit after admission; without one, it is the node's memory. */}}
{{- define "countinghouse.goMemoryLimit" -}}
- name: GOMEMLIMIT
  valueFrom:
    resourceFieldRef: {resource: limits.memory}
{{- end }}

{{/* Lets a server listen without TLS. It is a variable, because the image may be too old for --insecure. */}}
{{- define "countinghouse.insecure" -}}
- {name: COUNTINGHOUSE_INSECURE, value: "true"}
{{- end }}

{{/* What exporter and SQL server both need to reach shards and lake. */}}
{{- define "countinghouse.historyEnv" -}}
{{- with .Values.history.s3.region }}
- {name: AWS_REGION, value: {{ . | quote }}}
{{- end }}
{{- with .Values.history.s3.endpoint }}
- {name: AWS_ENDPOINT_URL, value: {{ . | quote }}}
{{- end }}
{{- end }}

{{- define "countinghouse.historyMounts" -}}
{{- if (.Part).isView }}
- {name: view, mountPath: /view, readOnly: true}
{{- else }}
- {name: shards, mountPath: /shards, readOnly: true}
{{- end }}
{{- if include "countinghouse.historyHasTLS" . }}
- {name: tls, mountPath: /tls, readOnly: true}
{{- end }}
{{- if include "countinghouse.catalogSecret" . }}
- {name: catalog-login, mountPath: /catalog-login, readOnly: true}
{{- end }}
{{- if .Values.history.s3.authoritiesSecretName }}
- {name: authorities, mountPath: /etc/ssl/certs, readOnly: true}
{{- end }}
{{- end }}
