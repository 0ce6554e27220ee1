{{- if .Values.gateway.enabled }}
{{- $name := include "countinghouse.gateway" . }}
{{- $g := .Values.gateway }}
{{- $cluster := include "countinghouse.cluster" . }}
{{- $trader := hasPrefix "trader" $g.role }}
{{- $drain := int (default 5 $g.drainSeconds) }}
{{- $tls := default (printf "%s-%s-tls" $cluster $g.role) $g.tls.secretName }}
{{- $hostSecret := $g.tls.hostSecretName }}
{{- if $g.tls.hostNames }}
{{- $hostSecret = default (printf "%s-host" $name) $hostSecret }}
{{- end }}
{{- if not .Values.exchange.tls.enabled }}
{{- fail "gateway.enabled: clients are answered over TLS only: set exchange.tls.enabled, too" }}
{{- end }}
{{- if and $g.fix.enabled (not $trader) }}
{{- fail (printf "gateway.fix.enabled: FIX clients trade, which a gateway of the role %s does not allow: set gateway.role to trader or trader-PARTICIPANT" $g.role) }}
{{- end }}
{{- if not (or .Values.exchange.enabled $g.exchanges) }}
{{- fail "gateway.exchanges: is required where the release has no exchange: give the host:port of each" }}
{{- end }}
apiVersion: v1
kind: Service
{{ include "countinghouse.metadata" (list . "gateway" $name) }}
  {{- with include "countinghouse.serviceAnnotations" (list $g.service.annotations list $tls) | fromYaml }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- include "countinghouse.exposure" $g.service | nindent 2 }}
  sessionAffinity: {{ $g.service.sessionAffinity }}
  selector:
    {{- include "countinghouse.selector" (list . "gateway") | nindent 4 }}
  ports:
    - {name: https, port: {{ $g.service.port }}, targetPort: https, protocol: TCP{{ include "countinghouse.appProtocol" $g.service.appProtocol }}}
{{- if $g.fix.enabled }}
{{- range $i := until (int $g.replicas) }}
---
# Only one pod knows a FIX session, so each pod has its own address.
apiVersion: v1
kind: Service
{{ include "countinghouse.metadata" (list $ "gateway" (print $name "-fix-" $i)) }}
  annotations:
    {{- include "countinghouse.serviceAnnotations" (list $g.fix.service.annotations list $tls) | nindent 4 }}
    countinghouse.io/claim: fix-sessions-{{ $name }}-{{ $i }}={{ $g.fix.storage.size }}
spec:
  {{- include "countinghouse.exposure" $g.fix.service | nindent 2 }}
  selector:
    {{- include "countinghouse.selector" (list $ "gateway") | include "countinghouse.fixed" | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $i }}
  ports:
    - {name: fix, port: {{ $g.fix.port }}, targetPort: fix, protocol: TCP{{ include "countinghouse.appProtocol" $g.fix.service.appProtocol }}}
{{- end }}
{{- end }}
---
apiVersion: apps/v1
kind: {{ if $g.fix.enabled }}StatefulSet{{ else }}Deployment{{ end }}
{{ include "countinghouse.metadata" (list . "gateway" $name) }}
spec:
  replicas: {{ $g.replicas }}
  {{- if $g.fix.enabled }}
  serviceName: {{ $name }}
  podManagementPolicy: Parallel
  {{- include "countinghouse.claimTemplates" (list . "gateway" $name "fix-sessions" $g.fix.storage) | nindent 2 }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "countinghouse.selector" (list . "gateway") | include "countinghouse.fixed" | nindent 6 }}
  template:
    metadata:
      {{- $own := print (include "countinghouse.selector" (list . "gateway")) "\ncountinghouse.io/storage-access: 'true'" }}
      {{- include "countinghouse.podMetadata" (list . $g $own) | nindent 6 }}
    spec:
      {{- with $g.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      {{- include "countinghouse.podSpec" (list . $g) | nindent 6 }}
      terminationGracePeriodSeconds: {{ add $drain 30 }}
      containers:
        - name: gateway
          {{- include "countinghouse.container" (list . .Values.image $g.resources) | nindent 10 }}
          command: [/gateway]
          args:
            - --exchange={{ default (include "countinghouse.exchangeAddresses" .) $g.exchanges | join "," }}
            - --shards=/shards/shards.yaml
            {{- if include "countinghouse.hasHistory" . }}
            - --lake-server={{ include "countinghouse.history" . }}-checkpoints:7300
            {{- end }}
            - --listen=:8443
            - --metrics-listen=:7400
            - --tls-dir=/tls
            {{- if $hostSecret }}
            - --host-tls-dir=/host-tls
            {{- end }}
            - --log-level={{ $g.logLevel }}
            - --log-format={{ $g.logFormat }}
            {{- if $trader }}
            # A trader's certificate may not read records.
            - --shards-tls-dir=/shards-tls
            {{- end }}
            {{- if $g.fix.enabled }}
            - --fix-listen=:9878
            - --fix-sessions=/fix-sessions
            {{- end }}
            {{- if $g.keysSecretName }}
            - --keys=/keys/keys
            {{- end }}
            {{- if $g.publicMarketData }}
            - --public-market-data
            {{- end }}
            {{- range $g.extraArgs }}
            - {{ . | quote }}
            {{- end }}
          env:
            {{- include "countinghouse.goMemoryLimit" . | nindent 12 }}
          ports:
            - {name: https, containerPort: 8443, protocol: TCP}
            - {name: metrics, containerPort: 7400, protocol: TCP}
            {{- if $g.fix.enabled }}
            - {name: fix, containerPort: 9878, protocol: TCP}
            {{- end }}
          # Until every node and load balancer knows that the pod is terminating, new connections still arrive here.
          lifecycle:
            preStop:
              sleep: {seconds: {{ $drain }}}
          {{- include "countinghouse.liveness" "metrics" | nindent 10 }}
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            failureThreshold: 2
          volumeMounts:
            - {name: shards, mountPath: /shards, readOnly: true}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- if $trader }}
            - {name: shards-tls, mountPath: /shards-tls, readOnly: true}
            {{- end }}
            {{- if $hostSecret }}
            - {name: host-tls, mountPath: /host-tls, readOnly: true}
            {{- end }}
            {{- if $g.keysSecretName }}
            - {name: keys, mountPath: /keys, readOnly: true}
            {{- end }}
            {{- if $g.fix.enabled }}
            - {name: fix-sessions, mountPath: /fix-sessions}
            {{- end }}
      volumes:
        # The operator writes it when the shards are formed. The pod waits for it.
        - name: shards
          configMap: {name: {{ $cluster }}-shards}
        - name: tls
          secret:
            secretName: {{ $tls | quote }}
        {{- if $trader }}
        - name: shards-tls
          secret:
            secretName: {{ $cluster }}-reader-tls
        {{- end }}
        {{- with $hostSecret }}
        - name: host-tls
          secret:
            secretName: {{ . | quote }}
        {{- end }}
        {{- with $g.keysSecretName }}
        - name: keys
          secret:
            secretName: {{ . | quote }}
        {{- end }}
      {{- include "countinghouse.apart" (list $g (include "countinghouse.selector" (list . "gateway"))) | nindent 6 }}
      {{- if not $g.fix.enabled }}
      tolerations:
        {{- include "countinghouse.leaveDeadNode" $g.tolerations | nindent 8 }}
      {{- else if $g.tolerations }}
      tolerations:
        {{- toYaml $g.tolerations | nindent 8 }}
      {{- end }}
{{- if and $g.podDisruptionBudget.enabled (or (gt (int $g.replicas) 1) $g.fix.enabled) }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "countinghouse.metadata" (list . "gateway" $name) }}
spec:
  maxUnavailable: {{ ternary 1 0 (gt (int $g.replicas) 1) }}
  selector:
    matchLabels:
      {{- include "countinghouse.selector" (list . "gateway") | nindent 6 }}
{{- end }}
{{- end }}
