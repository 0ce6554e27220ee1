{{- if .Values.exchange.enabled }}
{{- $name := include "countinghouse.exchange" . }}
{{- $x := .Values.exchange }}
{{- $subscriber := default "external" $x.subscriber }}
{{- /* A mesh would take a port named grpc for gRPC without TLS. */}}
{{- $protocol := default (ternary "tls" "grpc" $x.tls.enabled) $x.service.appProtocol }}
{{- $instruments := default (.Files.Get "files/instruments.yaml") $x.instruments }}
{{- $other := default dict $x.otherSite }}
{{- if and $other.replica $x.init }}
{{- fail "exchange.init: a replica begins no venue of its own: turn it off" }}
{{- end }}
{{- if and $x.standby $x.storage.existingClaim }}
{{- fail "exchange.storage.existingClaim holds only one outbox: set exchange.standby=false, or use exchange.storage.size and className instead" }}
{{- end }}
{{- $pair := dict
  "root" .
  "path" "exchange"
  "values" $x
  "name" $name
  "cluster" $x.cluster
  "component" "exchange"
  "protocol" $protocol
  "maxUnavailable" (ternary 1 0 $x.standby)
  "remedy" "name its addresses in gateway.exchanges, or use another exchange.cluster"
}}
{{- include "countinghouse.beginPair" $pair }}
{{- include "countinghouse.checkRivals" $pair }}
apiVersion: v1
kind: ServiceAccount
{{ include "countinghouse.metadata" (list . "exchange" $name) }}
  {{- with $x.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
---
# The pods always mount it, so that no change of the contracts restarts them.
apiVersion: v1
kind: ConfigMap
{{ include "countinghouse.metadata" (list . "exchange" (print $name "-instruments")) }}
data:
  instruments.yaml: |
    {{- $instruments | nindent 4 }}
---
apiVersion: v1
kind: Service
{{ include "countinghouse.metadata" (list . "exchange" $name) }}
    countinghouse.io/cluster: {{ quote $x.cluster }}
  {{- with include "countinghouse.serviceAnnotations" (list $x.service.annotations $x.tls.hostNames "") | fromYaml }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- include "countinghouse.exposure" $x.service | nindent 2 }}
  selector:
    {{- include "countinghouse.selector" (list . "exchange") | nindent 4 }}
  ports:
    - {name: grpc, port: {{ $x.service.port }}, targetPort: grpc, protocol: TCP, appProtocol: {{ quote $protocol }}}
    {{- if eq $x.service.type "ClusterIP" }}
    - {name: metrics, port: 7071, targetPort: metrics, protocol: TCP}
    {{- end }}
---
# For clients that only read. The operator keeps the exchange that takes orders out of it, as
# long as another one stands by.
apiVersion: v1
kind: Service
{{ include "countinghouse.metadata" (list . "exchange" (print $name "-readers")) }}
    countinghouse.io/cluster: {{ quote $x.cluster }}
spec:
  selector:
    {{- include "countinghouse.selector" (list . "exchange") | nindent 4 }}
    countinghouse.io/reads: "true"
  ports:
    - {name: grpc, port: {{ $x.service.port }}, targetPort: readers, protocol: TCP, appProtocol: {{ quote $protocol }}}
{{- include "countinghouse.pairServices" $pair }}
---
# A StatefulSet starts a pod only once its predecessor is known to be gone. Even if
# somebody forces it, the outbox's lock and the streams' epochs allow only one writer.
apiVersion: apps/v1
kind: StatefulSet
{{ include "countinghouse.metadata" (list . "exchange" $name) }}
spec:
  replicas: {{ ternary 2 1 $x.standby }}
  serviceName: {{ $name }}-pods
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "countinghouse.selector" (list . "exchange") | include "countinghouse.fixed" | nindent 6 }}
  template:
    metadata:
      {{- $own := print (include "countinghouse.selector" (list . "exchange")) "\ncountinghouse.io/storage-access: 'true'\ncountinghouse.io/reads: 'true'" }}
      {{- include "countinghouse.podMetadata" (list . $x $own) | nindent 6 }}
    spec:
      serviceAccountName: {{ default $name $x.serviceAccountName | quote }}
      automountServiceAccountToken: false
      {{- include "countinghouse.podSpec" (list . $x) | nindent 6 }}
      terminationGracePeriodSeconds: {{ $x.terminationGracePeriodSeconds }}
      {{- if eq $subscriber "external" }}
      # A sidecar stops after the exchange, which waits for its outbox to be delivered.
      initContainers:
        - name: subscriber
          restartPolicy: Always
          {{- include "countinghouse.container" (list . .Values.image $x.subscriberResources) | nindent 10 }}
          command: [/countinghouse, subscriber]
          args:
            - --outbox=/data/outbox
            - --shards=/shards/shards.yaml
            - --cluster={{ $x.cluster }}
            - --metrics-listen=:7072
            - --preset={{ $x.preset }}
            - --log-level={{ $x.logLevel }}
            - --log-format={{ $x.logFormat }}
            {{- if $x.tls.enabled }}
            - --tls-dir=/tls
            {{- end }}
          env:
            {{- include "countinghouse.goMemoryLimit" . | nindent 12 }}
          ports:
            - {name: sub-metrics, containerPort: 7072, protocol: TCP}
          {{- include "countinghouse.liveness" "sub-metrics" | nindent 10 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: shards, mountPath: /shards, readOnly: true}
            {{- if $x.tls.enabled }}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
      {{- end }}
      containers:
        - name: exchange
          {{- include "countinghouse.container" (list . .Values.image $x.resources) | nindent 10 }}
          command: [/exchange]
          args:
            - --shards=/shards/shards.yaml
            - --cluster={{ $x.cluster }}
            - --outbox=/data/outbox
            - --listen=:7070
            - --readers-listen=:7073
            - --metrics-listen=:7071
            - --quota={{ $x.quota }}
            - --preset={{ $x.preset }}
            - --subscriber={{ $subscriber }}
            - --storage-wait={{ $x.storageWait }}
            - --close-wait={{ $x.closeWait }}
            - --log-level={{ $x.logLevel }}
            - --log-format={{ $x.logFormat }}
            - --instruments=/instruments/instruments.yaml
            {{- if $x.standby }}
            # Each exchange picks the address that is not its own.
            - --partner={{ include "countinghouse.exchangeAddresses" . }}
            - --takeover-after={{ $x.takeoverAfter }}
            {{- end }}
            {{- if include "countinghouse.hasHistory" . }}
            - --exporter={{ include "countinghouse.history" . }}-checkpoints:7300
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
            {{- if $x.init }}
            - --init
            {{- end }}
            {{- if $x.tls.enabled }}
            - --tls-dir=/tls
            {{- end }}
            {{- range $x.extraArgs }}
            - {{ . | quote }}
            {{- end }}
          env:
            {{- include "countinghouse.goMemoryLimit" . | nindent 12 }}
            {{- if not $x.tls.enabled }}
            {{- include "countinghouse.insecure" . | nindent 12 }}
            {{- end }}
          ports:
            - {name: grpc, containerPort: 7070, protocol: TCP}
            - {name: metrics, containerPort: 7071, protocol: TCP}
            - {name: readers, containerPort: 7073, protocol: TCP}
          {{- include "countinghouse.pairProbes" $pair | nindent 10 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: shards, mountPath: /shards, readOnly: true}
            - {name: instruments, mountPath: /instruments, readOnly: true}
            {{- if $other.secretName }}
            - {name: other-site-tls, mountPath: /other-site-tls, readOnly: true}
            {{- end }}
            {{- if $x.tls.enabled }}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
      volumes:
        {{- with $x.storage.existingClaim }}
        - name: data
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
        # The operator writes it when the shards are formed, and changes it with their members.
        - name: shards
          configMap: {name: {{ $x.cluster }}-shards, optional: true}
        - name: instruments
          configMap:
            name: {{ $name }}-instruments
        {{- with $other.secretName }}
        - name: other-site-tls
          secret:
            secretName: {{ . | quote }}
            optional: true # trading does not need it
        {{- end }}
        {{- if $x.tls.enabled }}
        - name: tls
          secret:
            secretName: {{ default (printf "%s-exchange-tls" $x.cluster) $x.tls.secretName | quote }}
        {{- end }}
      {{- include "countinghouse.apart" (list $x $pair.selector) | nindent 6 }}
      {{- with $x.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
  {{- if not $x.storage.existingClaim }}
  {{- include "countinghouse.claimTemplates" (list . "exchange" $name "data" $x.storage) | nindent 2 }}
  {{- end }}
{{- include "countinghouse.pairBudgets" $pair }}
{{- end }}
