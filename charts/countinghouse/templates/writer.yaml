{{- if include "countinghouse.hasWriter" . }}
{{- $name := include "countinghouse.writer" . }}
{{- $e := .Values.engine }}
{{- $cluster := include "countinghouse.cluster" . }}
{{- $other := default dict $e.otherSite }}
{{- if .Values.exchange.enabled }}
{{- fail "engine.enabled: a cluster has the records of your engine or of the exchange: turn exchange.enabled off" }}
{{- end }}
{{- if and (or $other.replica $other.secretName) (not $other.address) }}
{{- fail "engine.otherSite.address: is required: give the host:port of the other site's writer" }}
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.writerLabels" . | nindent 4 }}
  {{- with $e.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.writerLabels" . | nindent 4 }}
    countinghouse.io/cluster: {{ quote $cluster }}
  {{- with $e.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- include "countinghouse.exposure" $e.service | nindent 2 }}
  # There is no other pod. A writer that starts tells the engine and the other site what it waits for.
  publishNotReadyAddresses: true
  selector:
    {{- include "countinghouse.writerSelector" . | nindent 4 }}
  ports:
    - {name: grpc, port: {{ $e.service.port }}, targetPort: grpc, protocol: TCP, appProtocol: {{ default "tls" $e.service.appProtocol | quote }}}
    - {name: https, port: {{ $e.service.httpPort }}, targetPort: https, protocol: TCP}
    {{- if eq $e.service.type "ClusterIP" }}
    - {name: metrics, port: 7071, targetPort: metrics, protocol: TCP}
    {{- end }}
---
# A name for the pod.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-pods
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.writerLabels" . | nindent 4 }}
    countinghouse.io/cluster: {{ quote $cluster }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "countinghouse.writerSelector" . | nindent 4 }}
  ports:
    - {name: grpc, port: 7070, targetPort: grpc, protocol: TCP, appProtocol: {{ default "tls" $e.service.appProtocol | quote }}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.writerLabels" . | nindent 4 }}
spec:
  replicas: 1
  serviceName: {{ $name }}-pods
  # Otherwise a pod that never gets ready would not be replaced by a corrected one.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "countinghouse.writerSelector" . | nindent 6 }}
  template:
    metadata:
      {{- $own := print (include "countinghouse.writerSelector" .) "\ncountinghouse.io/storage-access: 'true'" }}
      {{- include "countinghouse.podMetadata" (list . $e $own) | nindent 6 }}
    spec:
      serviceAccountName: {{ default $name $e.serviceAccountName | quote }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        {{- include "countinghouse.podSecurity" . | nindent 8 }}
      containers:
        - name: writer
          image: {{ include "countinghouse.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/countinghouse, sidecar]
          args:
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
            {{- if .Values.history.enabled }}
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
            {{- range $e.extraArgs }}
            - {{ . | quote }}
            {{- end }}
          env:
            {{- include "countinghouse.goMemoryLimit" . | nindent 12 }}
          ports:
            - {name: grpc, containerPort: 7070, protocol: TCP}
            - {name: https, containerPort: 7080, protocol: TCP}
            - {name: metrics, containerPort: 7071, protocol: TCP}
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            failureThreshold: 2
          resources:
            {{- toYaml $e.resources | nindent 12 }}
          securityContext:
            {{- include "countinghouse.containerSecurity" . | nindent 12 }}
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
      {{- with $e.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $e.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
  # The backlog may be stored nowhere else yet: the claim stays when the chart is uninstalled.
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          {{- include "countinghouse.claimLabels" (list . $name (include "countinghouse.writerSelector" .)) | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $e.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests: {storage: {{ $e.storage.size }}}
{{- if $e.podDisruptionBudget.enabled }}
---
# The operator moves the pod into this budget while stopping it would strand records. At other times a drain may evict
# it, and the engine sends its request again.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}-unsafe-to-stop
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.writerLabels" . | nindent 4 }}
spec:
  maxUnavailable: 0
  selector:
    matchLabels:
      {{- include "countinghouse.writerSelector" . | nindent 6 }}
    matchExpressions:
      - {key: countinghouse.io/unsafe-to-stop, operator: Exists}
{{- end }}
{{- end }}
