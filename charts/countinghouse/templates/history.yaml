{{- include "countinghouse.forClusters" (list . "countinghouse.historyObjects") }}
{{- include "countinghouse.forView" (list . "countinghouse.historyObjects") }}

{{- /* An engine's part has only the exporter, and the view has none. */}}
{{- define "countinghouse.historyObjects" }}
{{- if include "countinghouse.hasHistory" . }}
{{- $name := include "countinghouse.history" . }}
{{- $h := .Values.history }}
{{- $hasTLS := include "countinghouse.historyHasTLS" . }}
{{- $image := include "countinghouse.lakeImage" . | fromYaml }}
{{- include "countinghouse.checkDefaultHistory" . }}
{{- $lake := default "/lake" $h.lake }}
{{- $release := default . (.Part).parent }}
{{- $isView := (.Part).isView }}
{{- $onVolume := hasPrefix "/" $lake }}
{{- if $isView }}
{{- $onVolume = include "countinghouse.hasLakeVolume" $release }}
{{- end }}
{{- $own := print (include "countinghouse.selector" (list . "history")) "\ncountinghouse.io/storage-access: 'true'" }}
{{- $affinity := $h.affinity }}
{{- if and $onVolume (include "countinghouse.hasView" $release) }}
{{- $sharers := dict "countinghouse.io/lake" (include "countinghouse.fullname" $release) }}
{{- $own = print $own "\n" (toYaml $sharers) }}
{{- $affinity = include "countinghouse.together" (list $affinity $sharers) | fromYaml }}
{{- end }}
{{- $tls := default (printf "%s-exporter-tls" (include "countinghouse.cluster" .)) $h.tls.secretName }}
{{- if and $h.sql.enabled (not $hasTLS) }}
{{- fail "history.sql.enabled: PostgreSQL clients are answered over TLS only: set history.tls.enabled, too" }}
{{- end }}
{{- if and $h.catalog.enabled (not $h.catalog.tokenSecretName) }}
{{- fail (printf "%s.catalog.enabled: clients must show a token: set %[1]s.catalog.tokenSecretName to a secret with the key token" (default "history" (.Part).path)) }}
{{- end }}
---
apiVersion: v1
kind: ServiceAccount
{{ include "countinghouse.metadata" (list . "history" $name) }}
  {{- with $h.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- if $h.sql.enabled }}
---
apiVersion: v1
kind: Service
{{ include "countinghouse.metadata" (list . "history" $name) }}
  {{- with include "countinghouse.serviceAnnotations" (list $h.sql.service.annotations $h.tls.hostNames $tls) | fromYaml }}
  annotations:
    {{- toYaml . | nindent 4 }}
    {{- if $isView }}
    {{- include "countinghouse.viewRequest" $release | nindent 4 }}
    {{- end }}
  {{- end }}
spec:
  {{- include "countinghouse.exposure" $h.sql.service | nindent 2 }}
  selector:
    {{- include "countinghouse.selector" (list . "history") | nindent 4 }}
  ports:
    - {name: postgresql, port: {{ $h.sql.service.port }}, targetPort: postgresql, protocol: TCP{{ include "countinghouse.appProtocol" $h.sql.service.appProtocol }}}
    {{- if $h.sql.flight.enabled }}
    - {name: flight-sql, port: {{ $h.sql.flight.port }}, targetPort: flight-sql, protocol: TCP{{ include "countinghouse.appProtocol" $h.sql.service.appProtocol }}}
    {{- end }}
{{- include "countinghouse.probeService" (list . "history" $name "sql-metrics" 7201) }}
{{- end }}
{{- if not $isView }}
---
# The exchanges ask it before a venue begins, and so before the SQL server is ready.
apiVersion: v1
kind: Service
{{ include "countinghouse.metadata" (list . "history" (print $name "-checkpoints")) }}
    countinghouse.io/cluster: {{ include "countinghouse.cluster" . | quote }}
  annotations:
    countinghouse.io/certificate: {{ quote $tls }}
spec:
  publishNotReadyAddresses: true
  selector:
    {{- include "countinghouse.selector" (list . "history") | nindent 4 }}
  ports:
    - {name: checkpoints, port: 7300, targetPort: checkpoints, protocol: TCP}
{{- else }}
---
# The common feed asks it for what only a lake has. It stays inside the cluster, however the SQL server's Service is exposed.
apiVersion: v1
kind: Service
{{ include "countinghouse.metadata" (list . "history" (print $name "-lookups")) }}
spec:
  publishNotReadyAddresses: true
  selector:
    {{- include "countinghouse.selector" (list . "history") | nindent 4 }}
  ports:
    - {name: lookups, port: 7300, targetPort: lookups, protocol: TCP}
{{- end }}
{{- if $h.catalog.enabled }}
---
apiVersion: v1
kind: Service
{{ include "countinghouse.metadata" (list . "history" (print $name "-catalog")) }}
spec:
  selector:
    {{- include "countinghouse.selector" (list . "history") | nindent 4 }}
  ports:
    - {name: catalog, port: {{ $h.catalog.port }}, targetPort: catalog, protocol: TCP}
{{- end }}
---
# Exporter and SQL server share a pod, since most volumes can be mounted on one node only.
apiVersion: apps/v1
kind: Deployment
{{ include "countinghouse.metadata" (list . "history" $name) }}
spec:
  replicas: 1
  {{- if not $onVolume }}
  # These are the defaults. Server-side apply can remove them for Recreate only if they are stated.
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 25%, maxUnavailable: 25%}}
  {{- else }}
  strategy: {type: Recreate}
  {{- end }}
  selector:
    matchLabels:
      {{- include "countinghouse.selector" (list . "history") | include "countinghouse.fixed" | nindent 6 }}
  template:
    metadata:
      {{- include "countinghouse.podMetadata" (list . $h $own) | nindent 6 }}
    spec:
      serviceAccountName: {{ default $name $h.serviceAccountName | quote }}
      automountServiceAccountToken: false
      {{- include "countinghouse.podSpec" (list . $h) | nindent 6 }}
      containers:
        {{- if not $isView }}
        - name: exporter
          {{- include "countinghouse.container" (list . $image $h.resources) | nindent 10 }}
          command: [/exporter]
          args:
            - --shards=/shards/shards.yaml
            - {{ printf "--lake=%s" $lake | quote }}
            {{- with include "countinghouse.catalogArgs" . }}{{ trim . | nindent 12 }}{{ end }}
            {{- with (.Part).namespace }}
            - --catalog-namespace={{ . }}
            {{- end }}
            - --interval={{ $h.interval }}
            - --keep-files={{ $h.keepFiles }}
            {{- with $h.keepSnapshots }}
            - --keep-snapshots={{ . }}
            {{- end }}
            - --metrics-listen=:7200
            - --log-level={{ $h.logLevel }}
            - --log-format={{ $h.logFormat }}
            {{- if $hasTLS }}
            - --tls-dir=/tls
            {{- end }}
            {{- if $h.catalog.enabled }}
            - --catalog-listen=:8181
            - --catalog-listen-token-file=/catalog/token
            {{- end }}
            {{- if $h.keepHot }}
            - --keep-hot={{ $h.keepHot }}
            {{- end }}
            - --checkpoint-listen=:7300
            {{- range $h.extraArgs }}
            - {{ . | quote }}
            {{- end }}
          env:
            {{- include "countinghouse.historyEnv" . | nindent 12 }}
            {{- include "countinghouse.goMemoryLimit" . | nindent 12 }}
            {{- if or (not $hasTLS) $h.catalog.enabled }}
            {{- include "countinghouse.insecure" . | nindent 12 }}
            {{- end }}
            {{- if or (not $onVolume) ($h.externalCatalog).url }}
            # A restored copy of this pod in another namespace must not write to the same lake.
            - {name: COUNTINGHOUSE_LAKE_OWNER, value: {{ .Release.Namespace | quote }}}
            {{- end }}
          {{- with $h.s3.secretName }}
          envFrom:
            - secretRef: {name: {{ . | quote }}}
          {{- end }}
          ports:
            - {name: metrics, containerPort: 7200, protocol: TCP}
            {{- if $h.catalog.enabled }}
            - {name: catalog, containerPort: 8181, protocol: TCP}
            {{- end }}
            - {name: checkpoints, containerPort: 7300, protocol: TCP}
          {{- include "countinghouse.liveness" "metrics" | nindent 10 }}
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
          volumeMounts:
            {{- include "countinghouse.historyMounts" . | trim | nindent 12 }}
            - {name: exporter-tmp, mountPath: /tmp}
            {{- if $onVolume }}
            - {name: lake, mountPath: /lake}
            {{- end }}
            {{- if $h.catalog.enabled }}
            - {name: catalog, mountPath: /catalog, readOnly: true}
            {{- end }}
        {{- else if $h.catalog.enabled }}
        {{- include "countinghouse.commonCatalog" . | nindent 8 }}
        {{- end }}
        {{- if $h.sql.enabled }}
        - name: sql
          {{- $sqlImage := dict "repository" $image.repository "tag" (default $image.tag $h.sql.imageTag) }}
          {{- include "countinghouse.container" (list . $sqlImage $h.sql.resources) | nindent 10 }}
          command: [/countinghouse-sql]
          args:
            {{- if $isView }}
            - --clusters=/view/clusters.yaml
            - --lookup-listen=:7300
            {{- else }}
            - --shards=/shards/shards.yaml
            - {{ printf "--lake=%s" $lake | quote }}
            {{- end }}
            {{- with include "countinghouse.catalogArgs" . }}{{ trim . | nindent 12 }}{{ end }}
            - --pg-listen=:5432
            {{- if $h.sql.flight.enabled }}
            - --flight-listen=:5433
            {{- end }}
            - --metrics-listen=:7201
            - --memory={{ $h.sql.memory }}
            - --connections-max={{ $h.sql.connectionsMax }}
            - --statement-timeout={{ $h.sql.statementTimeout }}
            - --log-level={{ $h.logLevel }}
            - --log-format={{ $h.logFormat }}
            - --tls-dir=/tls
            {{- if $h.sql.passwordSecretName }}
            - --password-file=/passwords/passwords
            {{- end }}
            {{- range $h.sql.extraArgs }}
            - {{ . | quote }}
            {{- end }}
          env:
            {{- include "countinghouse.historyEnv" . | nindent 12 }}
          {{- with $h.s3.secretName }}
          envFrom:
            - secretRef: {name: {{ . | quote }}}
          {{- end }}
          ports:
            - {name: postgresql, containerPort: 5432, protocol: TCP}
            {{- if $h.sql.flight.enabled }}
            - {name: flight-sql, containerPort: 5433, protocol: TCP}
            {{- end }}
            {{- if $isView }}
            - {name: lookups, containerPort: 7300, protocol: TCP}
            {{- end }}
            - {name: sql-metrics, containerPort: 7201, protocol: TCP}
          {{- if not $onVolume }}
          # Until every node knows that the pod is terminating, the Service still sends clients here.
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          {{- end }}
          # The server does not listen until there are shards. Allow it an hour.
          startupProbe:
            httpGet: {path: /healthz, port: sql-metrics}
            periodSeconds: 2
            failureThreshold: 1800
          {{- include "countinghouse.liveness" "sql-metrics" | nindent 10 }}
          readinessProbe:
            httpGet: {path: /readyz, port: sql-metrics}
            periodSeconds: 5
          volumeMounts:
            {{- include "countinghouse.historyMounts" . | trim | nindent 12 }}
            - {name: tmp, mountPath: /tmp}
            {{- if $onVolume }}
            - {name: lake, mountPath: /lake, readOnly: true}
            {{- end }}
            {{- if $h.sql.passwordSecretName }}
            - {name: passwords, mountPath: /passwords, readOnly: true}
            {{- end }}
        {{- end }}
      volumes:
        {{- if $isView }}
        {{- include "countinghouse.viewVolume" . | nindent 8 }}
        {{- else }}
        # The operator writes it when the shards are formed. The pod waits for it.
        - name: shards
          configMap: {name: {{ include "countinghouse.cluster" . }}-shards}
        {{- end }}
        {{- if $onVolume }}
        - name: lake
          persistentVolumeClaim:
            claimName: {{ include "countinghouse.lakeClaim" $release | quote }}
        {{- end }}
        {{- if $hasTLS }}
        - name: tls
          secret:
            secretName: {{ $tls | quote }}
        {{- end }}
        {{- with $h.s3.authoritiesSecretName }}
        - name: authorities
          secret:
            secretName: {{ . | quote }}
            items: [{key: ca.crt, path: ca.crt}]
        {{- end }}
        {{- if $h.catalog.enabled }}
        - name: catalog
          secret:
            secretName: {{ $h.catalog.tokenSecretName | quote }}
        {{- end }}
        {{- with include "countinghouse.catalogSecret" . }}
        - name: catalog-login
          secret:
            secretName: {{ . | quote }}
        {{- end }}
        # Records that are read back from the lake, 2 GiB at most, and copies of its files.
        - name: exporter-tmp
          emptyDir: {}
        {{- if $h.sql.enabled }}
        # Queries spill here: 10 GiB at most.
        - name: tmp
          emptyDir: {}
        {{- with $h.sql.passwordSecretName }}
        - name: passwords
          secret:
            secretName: {{ . | quote }}
        {{- end }}
        {{- end }}
      {{- with $affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if not $onVolume }}
      tolerations:
        {{- include "countinghouse.leaveDeadNode" $h.tolerations | nindent 8 }}
      {{- else if $h.tolerations }}
      tolerations:
        {{- toYaml $h.tolerations | nindent 8 }}
      {{- end }}
{{- end }}
{{- end }}
