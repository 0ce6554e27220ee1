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

{{- define "countinghouse.cluster" -}}
{{- default .Values.exchange.cluster (and (include "countinghouse.hasWriter" .) .Values.engine.cluster) -}}
{{- end }}

{{- define "countinghouse.history" -}}
{{- printf "%s-history" (include "countinghouse.fullname" .) -}}
{{- end }}

{{- define "countinghouse.gateway" -}}
{{- printf "%s-gateway" (include "countinghouse.fullname" .) -}}
{{- end }}

{{/* Selector labels. Storage nodes admit pods that have the first two. */}}
{{- define "countinghouse.operatorSelector" -}}
app.kubernetes.io/name: countinghouse
app.kubernetes.io/component: operator
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "countinghouse.exchangeSelector" -}}
app.kubernetes.io/name: countinghouse
app.kubernetes.io/component: exchange
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "countinghouse.writerSelector" -}}
app.kubernetes.io/name: countinghouse
app.kubernetes.io/component: writer
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "countinghouse.historySelector" -}}
app.kubernetes.io/name: countinghouse
app.kubernetes.io/component: history
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "countinghouse.gatewaySelector" -}}
app.kubernetes.io/name: countinghouse
app.kubernetes.io/component: gateway
app.kubernetes.io/instance: {{ .Release.Name | quote }}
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
{{ include "countinghouse.operatorSelector" . }}
{{ include "countinghouse.labels" . }}
{{- end }}

{{- define "countinghouse.exchangeLabels" -}}
{{ include "countinghouse.exchangeSelector" . }}
{{ include "countinghouse.labels" . }}
{{- end }}

{{- define "countinghouse.writerLabels" -}}
{{ include "countinghouse.writerSelector" . }}
{{ include "countinghouse.labels" . }}
{{- end }}

{{- define "countinghouse.historyLabels" -}}
{{ include "countinghouse.historySelector" . }}
{{ include "countinghouse.labels" . }}
{{- end }}

{{- define "countinghouse.gatewayLabels" -}}
{{ include "countinghouse.gatewaySelector" . }}
{{ include "countinghouse.labels" . }}
{{- end }}

{{- define "countinghouse.image" -}}
{{- printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag) -}}
{{- end }}

{{- define "countinghouse.historyImage" -}}
{{- printf "%s:%s" .Values.history.image.repository (default .Chart.AppVersion .Values.history.image.tag) -}}
{{- end }}

{{/* The address of each exchange, so that a gateway can show both. */}}
{{- define "countinghouse.exchangeAddresses" -}}
{{- $name := include "countinghouse.exchange" . -}}
{{- printf "%s-0:7070" $name -}}
{{- if .Values.exchange.standby }}{{ printf ",%s-1:7070" $name }}{{ end -}}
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

{{/* What the restricted Pod Security standard asks of a container. */}}
{{- define "countinghouse.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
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
- {name: shards, mountPath: /shards, readOnly: true}
{{- if .Values.history.tls.enabled }}
- {name: tls, mountPath: /tls, readOnly: true}
{{- end }}
{{- if include "countinghouse.catalogSecret" . }}
- {name: catalog-login, mountPath: /catalog-login, readOnly: true}
{{- end }}
{{- if .Values.history.s3.authoritiesSecretName }}
- {name: authorities, mountPath: /etc/ssl/certs, readOnly: true}
{{- end }}
{{- end }}
