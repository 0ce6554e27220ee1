{{/* The objects of one engine's writer. Takes a dict with root, values, name, cluster and selector as in _pair.tpl, and:
  path           where the values are, for messages
  defaultEngine  the engine's name unless the values give one
  exporter       host:port of the cluster's exporter, if it has one
*/}}
{{- define "countinghouse.writerObjects" }}
{{- $name := .name }}
{{- $e := .values }}
{{- $cluster := .cluster }}
{{- $other := default dict $e.otherSite }}
{{- $_ := set . "engine" (include "countinghouse.engineName" .) }}
{{- $_ = set . "protocol" (default "tls" $e.service.appProtocol) }}
{{- /* A drain may evict a lone writer too: the engine sends its request again. */}}
{{- $_ = set . "maxUnavailable" 1 }}
{{- $_ = set . "remedy" (printf "give each engine its own %s.cluster, and shards of other names" .path) }}
{{- if .root.Part }}
{{- $_ = set . "remedy" "an entry's name is its cluster's, so give each engine its own; one that is installed as engine stays there" }}
{{- end }}
{{- include "countinghouse.checkEngine" . }}
{{- include "countinghouse.checkRivals" . }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .root.Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.pairLabels" . | nindent 4 }}
  {{- with $e.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .root.Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.pairLabels" . | nindent 4 }}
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
metadata:
  name: {{ $name }}
  namespace: {{ .root.Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.pairLabels" . | nindent 4 }}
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
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      {{- with .root.Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        {{- include "countinghouse.podSecurity" .root | nindent 8 }}
      containers:
        - name: writer
          image: {{ include "countinghouse.image" .root }}
          imagePullPolicy: {{ .root.Values.image.pullPolicy }}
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
            {{- with $e.currency }}
            - {{ printf "--currency=%s" . | quote }}
            {{- end }}
            {{- with $e.minorUnit }}
            - {{ printf "--minor-unit=%s" . | quote }}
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
          resources:
            {{- toYaml $e.resources | nindent 12 }}
          securityContext:
            {{- include "countinghouse.containerSecurity" .root | nindent 12 }}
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
      {{- with $e.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- with $e.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- include "countinghouse.apart" (list $e .selector) | nindent 6 }}
      {{- with $e.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
  # The backlog may be stored nowhere else yet: the claims stay when the chart is uninstalled.
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          {{- include "countinghouse.claimLabels" (list .root $name .selector) | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $e.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests: {storage: {{ $e.storage.size }}}
{{- include "countinghouse.pairBudgets" . }}
{{- end }}
