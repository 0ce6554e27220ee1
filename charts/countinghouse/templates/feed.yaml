{{- include "countinghouse.forView" (list . "countinghouse.feedObjects") }}

{{- define "countinghouse.feedObjects" }}
{{- if .Values.view.feed.enabled }}
{{- $name := include "countinghouse.feed" . }}
{{- $f := .Values.view.feed }}
{{- $h := .Values.history }}
{{- $tls := printf "%s-reader-tls" .Part.instance }}
{{- /* Unlike a server's, a reader's certificate lacks the names that a port-forward needs. */}}
{{- $hosts := concat (list "localhost" "127.0.0.1") (default list .Values.view.hostNames) | uniq }}
{{- $selector := include "countinghouse.selector" (list . "feed") }}
---
apiVersion: v1
kind: Service
{{ include "countinghouse.metadata" (list . "feed" $name) }}
  annotations:
    {{- include "countinghouse.serviceAnnotations" (list $f.service.annotations $hosts $tls) | nindent 4 }}
    {{- include "countinghouse.viewRequest" .Part.parent | nindent 4 }}
spec:
  {{- include "countinghouse.exposure" $f.service | nindent 2 }}
  selector:
    {{- $selector | nindent 4 }}
  ports:
    - {name: grpc, port: {{ $f.service.port }}, targetPort: grpc, protocol: TCP, appProtocol: {{ default "tls" $f.service.appProtocol | quote }}}
    - {name: https, port: {{ $f.service.httpPort }}, targetPort: https, protocol: TCP}
{{- include "countinghouse.probeService" (list . "feed" $name "metrics" 7071) }}
---
apiVersion: apps/v1
kind: Deployment
{{ include "countinghouse.metadata" (list . "feed" $name) }}
spec:
  replicas: {{ $f.replicas }}
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  template:
    metadata:
      {{- include "countinghouse.podMetadata" (list . $h (print $selector "\ncountinghouse.io/storage-access: 'true'")) | nindent 6 }}
    spec:
      {{- with $h.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      {{- include "countinghouse.podSpec" (list . $h) | nindent 6 }}
      containers:
        - name: feed
          {{- include "countinghouse.container" (list . .Values.image (default $h.resources $f.resources)) | nindent 10 }}
          command: [/countinghouse, feed]
          args:
            - --clusters=/view/clusters.yaml
            {{- if $h.sql.enabled }}
            - --lake-server={{ include "countinghouse.history" . }}-lookups:7300
            {{- end }}
            - --tls-dir=/tls
            # Only the view's own authority admits callers.
            - --grant-all
            - --listen=:7070
            - --http-listen=:7080
            - --metrics-listen=:7071
            - --log-level={{ $h.logLevel }}
            - --log-format={{ $h.logFormat }}
            {{- range $f.extraArgs }}
            - {{ . | quote }}
            {{- end }}
          env:
            {{- include "countinghouse.goMemoryLimit" . | nindent 12 }}
          ports:
            - {name: grpc, containerPort: 7070, protocol: TCP}
            - {name: https, containerPort: 7080, protocol: TCP}
            - {name: metrics, containerPort: 7071, protocol: TCP}
          # Until every node knows that the pod is terminating, the Service still sends clients here.
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          {{- include "countinghouse.liveness" "metrics" | nindent 10 }}
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
          volumeMounts:
            - {name: view, mountPath: /view, readOnly: true}
            - {name: tls, mountPath: /tls, readOnly: true}
      volumes:
        {{- include "countinghouse.viewVolume" . | nindent 8 }}
        - name: tls
          secret: {secretName: {{ $tls }}}
      {{- include "countinghouse.apart" (list $h $selector) | nindent 6 }}
      tolerations:
        {{- include "countinghouse.leaveDeadNode" $h.tolerations | nindent 8 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "countinghouse.metadata" (list . "feed" $name) }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
{{- end }}
{{- end }}
