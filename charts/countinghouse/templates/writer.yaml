{{- include "countinghouse.forClusters" (list . "countinghouse.clusterWriter") }}

{{- define "countinghouse.clusterWriter" }}
{{- if include "countinghouse.hasWriter" . }}
{{- if .Values.exchange.enabled }}
{{- fail "engine.enabled: a cluster has the records of your engine or of the exchange: turn exchange.enabled off, or list your engine in engines" }}
{{- end }}
{{- $remedy := "give each engine its own engine.cluster, and shards of other names" }}
{{- if .Part }}
{{- $remedy = "an entry's name is its cluster's, so give each engine its own; one that is installed as engine stays there" }}
{{- end }}
{{- /* A drain may evict a lone writer too: the engine sends its request again. */}}
{{- include "countinghouse.writerObjects" (dict
  "root" .
  "path" (default "engine" (.Part).path)
  "values" .Values.engine
  "name" (include "countinghouse.writer" .)
  "cluster" (include "countinghouse.cluster" .)
  "component" "writer"
  "protocol" (default "tls" .Values.engine.service.appProtocol)
  "maxUnavailable" 1
  "remedy" $remedy
  "exporter" (and (include "countinghouse.hasHistory" .) (printf "%s-checkpoints:7300" (include "countinghouse.history" .)))
) }}
{{- end }}
{{- end }}

{{- /* Takes the dict of _pair.tpl, with the host:port of the cluster's exporter if it has one. */}}
{{- define "countinghouse.writerObjects" }}
{{- $name := .name }}
{{- $e := .values }}
{{- $cluster := .cluster }}
{{- $other := default dict $e.otherSite }}
{{- include "countinghouse.beginPair" . }}
{{- $_ := set . "engine" (include "countinghouse.engineName" .) }}
{{- include "countinghouse.checkEngine" . }}
{{- include "countinghouse.checkRivals" . }}
---
apiVersion: v1
kind: ServiceAccount
{{ include "countinghouse.metadata" (list .root .component $name) }}
  {{- with $e.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
---
apiVersion: v1
kind: Service
{{ include "countinghouse.metadata" (list .root .component $name) }}
    countinghouse.io/cluster: {{ quote $cluster }}
  {{- with include "countinghouse.serviceAnnotations" (list $e.service.annotations $e.tls.hostNames "") | fromYaml }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- include "countinghouse.exposure" $e.service | nindent 2 }}
  {{- if not $e.standby }}
  # There is no other pod. A writer that starts tells the engine and the other site what it waits for.
  publishNotReadyAddresses: true
  {{- end }}
  selector:
    {{- .selector | nindent 4 }}
  ports:
    - {name: grpc, port: {{ $e.service.port }}, targetPort: grpc, protocol: TCP, appProtocol: {{ quote .protocol }}}
    - {name: https, port: {{ $e.service.httpPort }}, targetPort: https, protocol: TCP}
    {{- if eq $e.service.type "ClusterIP" }}
    - {name: metrics, port: 7071, targetPort: metrics, protocol: TCP}
    {{- end }}
{{- include "countinghouse.pairServices" . }}
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "countinghouse.metadata" (list .root .component $name) }}
spec:
  replicas: {{ ternary 1 2 (not $e.standby) }}
  serviceName: {{ $name }}-pods
  # Otherwise a pod that never gets ready would not be replaced by a corrected one.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "countinghouse.fixed" .selector | nindent 6 }}
  template:
    metadata:
      {{- $own := print .selector "\ncountinghouse.io/storage-access: 'true'" }}
      {{- include "countinghouse.podMetadata" (list .root $e $own) | nindent 6 }}
    spec:
      serviceAccountName: {{ default $name $e.serviceAccountName | quote }}
      automountServiceAccountToken: false
      {{- include "countinghouse.podSpec" (list .root $e) | nindent 6 }}
      terminationGracePeriodSeconds: 60
      containers:
        - name: writer
          {{- include "countinghouse.container" (list .root .root.Values.image $e.resources) | nindent 10 }}
          command: [/countinghouse, sidecar]
          args:
            - --engine={{ .engine }}
            - --dir=/data/writer
            - --shards=/shards/shards.yaml
            - --tls-dir=/tls
            - --listen=:7070
            - --http-listen=:7080
            - --metrics-listen=:7071
            - --backlog-bytes={{ $e.backlog }}
            - --log-level={{ $e.logLevel }}
            - --log-format={{ $e.logFormat }}
            {{- range $e.instruments }}
            - {{ printf "--instrument=%s" . | quote }}
            {{- end }}
            {{- if $e.currency }}
            - {{ printf "--currency=%s" $e.currency | quote }}
            {{- else if $e.defaultCurrency }}
            - {{ printf "--default-currency=%s" $e.defaultCurrency | quote }}
            {{- end }}
            {{- if $e.minorUnit }}
            - {{ printf "--minor-unit=%s" $e.minorUnit | quote }}
            {{- else if $e.defaultMinorUnit }}
            - {{ printf "--default-minor-unit=%s" $e.defaultMinorUnit | quote }}
            {{- end }}
            {{- if $e.standby }}
            # Each writer picks the address that is not its own.
            - --partner={{ include "countinghouse.pairAddresses" . }}
            - --takeover-after={{ default "600ms" $e.takeoverAfter }}
            {{- end }}
            {{- with .exporter }}
            - --exporter={{ . }}
            {{- end }}
            {{- with $other.address }}
            - {{ printf "--other-site=%s" . | quote }}
            {{- end }}
            {{- if $other.secretName }}
            - --other-site-tls-dir=/other-site-tls
            {{- end }}
            {{- if $other.replica }}
            - --replica
            {{- end }}
            {{- range $e.extraArgs }}
            - {{ . | quote }}
            {{- end }}
          env:
            {{- include "countinghouse.goMemoryLimit" . | nindent 12 }}
          ports:
            - {name: grpc, containerPort: 7070, protocol: TCP}
            - {name: https, containerPort: 7080, protocol: TCP}
            - {name: metrics, containerPort: 7071, protocol: TCP}
          {{- include "countinghouse.pairProbes" . | nindent 10 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: shards, mountPath: /shards, readOnly: true}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- if $other.secretName }}
            - {name: other-site-tls, mountPath: /other-site-tls, readOnly: true}
            {{- end }}
      volumes:
        # The operator writes it when the shards are formed. The pod waits for it.
        - name: shards
          configMap: {name: {{ $cluster }}-shards}
        - name: tls
          secret:
            secretName: {{ default (printf "%s-exchange-tls" $cluster) $e.tls.secretName | quote }}
        {{- with $other.secretName }}
        - name: other-site-tls
          secret:
            secretName: {{ . | quote }}
            optional: true # trading does not need it
        {{- end }}
      {{- include "countinghouse.apart" (list $e .selector) | nindent 6 }}
      {{- with $e.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
  {{- include "countinghouse.claimTemplates" (list .root "writer" $name "data" $e.storage) | nindent 2 }}
{{- include "countinghouse.pairBudgets" . }}
{{- end }}
