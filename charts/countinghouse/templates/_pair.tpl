{{/* What exchanges and writers have in common. Each template takes a dict with:
  root      the chart's context
  values    the component's values
  name      the StatefulSet's name
  cluster   spec.cluster of its shards
  protocol  appProtocol of its gRPC port
  component exchange or writer
  path      where its values are, for messages
  remedy    what to do about a rival
countinghouse.beginPair adds selector, the labels of its pods as YAML, and installed, its StatefulSet or an empty dict.
*/}}

{{- define "countinghouse.beginPair" }}
{{- include "countinghouse.findSets" .root }}
{{- $_ := set . "installed" (dig .name dict .root.Release.countinghouseSets) }}
{{- $_ = set . "selector" (include "countinghouse.selector" (list .root .component)) }}
{{- $other := default dict .values.otherSite }}
{{- if and (or $other.replica $other.secretName) (not $other.address) }}
{{- fail (printf "%s.otherSite.address: is required: give the host:port of the other site's %s" .path .component) }}
{{- end }}
{{- end }}

{{/* The address of each pod. */}}
{{- define "countinghouse.pairAddresses" -}}
{{ .name }}-0:7070{{ if .values.standby }},{{ .name }}-1:7070{{ end }}
{{- end }}

{{- define "countinghouse.pairServices" }}
{{- range until (ternary 1 2 (not .values.standby)) }}
---
# An address that outlives the pod, for its partner and for gateways. A rolling upgrade
# replaces both pods sooner than name servers and clients forget their addresses.
apiVersion: v1
kind: Service
{{ include "countinghouse.metadata" (list $.root $.component (print $.name "-" .)) }}
    countinghouse.io/cluster: {{ quote $.cluster }}
  {{- if not $.values.storage.existingClaim }}
  annotations:
    countinghouse.io/claim: data-{{ $.name }}-{{ . }}={{ $.values.storage.size }}
  {{- end }}
spec:
  publishNotReadyAddresses: true
  selector:
    {{- include "countinghouse.fixed" $.selector | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $.name }}-{{ . }}
  ports:
    - {name: grpc, port: 7070, targetPort: grpc, protocol: TCP, appProtocol: {{ quote $.protocol }}}
{{- end }}
---
# Names for the pods.
apiVersion: v1
kind: Service
{{ include "countinghouse.metadata" (list .root .component (print .name "-pods")) }}
    countinghouse.io/cluster: {{ quote .cluster }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- .selector | nindent 4 }}
  ports:
    - {name: grpc, port: 7070, targetPort: grpc, protocol: TCP, appProtocol: {{ quote .protocol }}}
{{- end }}

{{- define "countinghouse.pairProbes" -}}
{{- if .values.standby -}}
# Until every node knows that the pod is terminating, the Service still sends clients here.
lifecycle:
  preStop:
    sleep: {seconds: 5}
{{ end -}}
# Recovery may take long, and must not be interrupted.
{{- include "countinghouse.liveness" "metrics" | nindent 0 }}
readinessProbe:
  httpGet: {path: /readyz, port: metrics}
  periodSeconds: 2
  failureThreshold: 2
{{- end }}

{{/* The dict also has maxUnavailable: how many pods a drain may evict while they are safe to stop. */}}
{{- define "countinghouse.pairBudgets" }}
{{- if .values.podDisruptionBudget.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "countinghouse.metadata" (list .root .component .name) }}
spec:
  maxUnavailable: {{ .maxUnavailable }}
  # A dead pod must be evictable even while its partner is in the other budget.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- .selector | nindent 6 }}
    matchExpressions:
      - {key: countinghouse.io/unsafe-to-stop, operator: DoesNotExist}
---
# The operator moves a pod into this budget while stopping it would lose records or interrupt trading. The pod's
# annotation of the same name as the label says why.
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "countinghouse.metadata" (list .root .component (print .name "-unsafe-to-stop")) }}
spec:
  maxUnavailable: 0
  selector:
    matchLabels:
      {{- .selector | nindent 6 }}
    matchExpressions:
      - {key: countinghouse.io/unsafe-to-stop, operator: Exists}
{{- end }}
{{- end }}
