{{- if .Values.operator.enabled }}
{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
{{ include "countinghouse.metadata" (list . "operator" (include "countinghouse.serviceAccount" .)) }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
---
{{- end }}
apiVersion: apps/v1
kind: Deployment
{{ include "countinghouse.metadata" (list . "operator" (include "countinghouse.operator" .)) }}
spec:
  replicas: {{ .Values.operator.replicas }}
  selector:
    matchLabels:
      {{- include "countinghouse.selector" (list . "operator") | include "countinghouse.fixed" | nindent 6 }}
  template:
    metadata:
      {{- $own := include "countinghouse.operatorLabels" . }}
      {{- include "countinghouse.podMetadata" (list . .Values.operator $own) | nindent 6 }}
    spec:
      serviceAccountName: {{ include "countinghouse.serviceAccount" . | quote }}
      {{- include "countinghouse.podSpec" (list . .Values.operator) | nindent 6 }}
      terminationGracePeriodSeconds: 20
      containers:
        - name: operator
          {{- include "countinghouse.container" (list . .Values.image .Values.operator.resources) | nindent 10 }}
          command: [/operator]
          args:
            - --image={{ default (include "countinghouse.image" .) .Values.operator.storageImage }}
            {{- with .Values.watchNamespaces }}
            - --namespaces={{ join "," . }}
            {{- end }}
            - --leader-elect
            - --workers={{ .Values.operator.workers }}
            - --metrics-listen=:8080
            - --health-listen=:8081
            - --log-level={{ .Values.operator.logLevel }}
            - --log-format={{ .Values.operator.logFormat }}
            {{- range .Values.operator.extraArgs }}
            - {{ . | quote }}
            {{- end }}
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            {{- include "countinghouse.goMemoryLimit" . | nindent 12 }}
          ports:
            - {name: metrics, containerPort: 8080, protocol: TCP}
            - {name: health, containerPort: 8081, protocol: TCP}
          livenessProbe:
            httpGet: {path: /healthz, port: health}
            periodSeconds: 20
            failureThreshold: 3
          readinessProbe:
            httpGet: {path: /readyz, port: health}
            periodSeconds: 10
      {{- with .Values.operator.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      tolerations:
        {{- include "countinghouse.leaveDeadNode" .Values.operator.tolerations | nindent 8 }}
      {{- with .Values.operator.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- if .Values.operator.podDisruptionBudget.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "countinghouse.metadata" (list . "operator" (include "countinghouse.operator" .)) }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "countinghouse.selector" (list . "operator") | nindent 6 }}
{{- end }}
{{- if .Values.metrics.service.enabled }}
---
apiVersion: v1
kind: Service
{{ include "countinghouse.metadata" (list . "operator" (print (include "countinghouse.operator" .) "-metrics")) }}
  {{- with .Values.metrics.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  selector:
    {{- include "countinghouse.selector" (list . "operator") | nindent 4 }}
  ports:
    - {name: metrics, port: 8080, targetPort: metrics, protocol: TCP}
{{- end }}
{{- if .Values.operator.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "countinghouse.metadata" (list . "operator" (include "countinghouse.operator" .)) }}
spec:
  podSelector:
    matchLabels:
      {{- include "countinghouse.selector" (list . "operator") | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
        - {protocol: TCP, port: 8080}
        - {protocol: TCP, port: 8081}
  egress:
    - ports:
        - {protocol: UDP, port: 53}
        - {protocol: TCP, port: 53}
    - ports:
        - {protocol: TCP, port: 443}
        - {protocol: TCP, port: {{ .Values.operator.networkPolicy.apiServerPort }}}
    - to:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: countinghouse
              app.kubernetes.io/component: storage-node
      ports:
        - {protocol: TCP, port: 7100}
    - to:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: countinghouse
              app.kubernetes.io/component: exchange
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: countinghouse
              app.kubernetes.io/component: writer
      ports:
        - {protocol: TCP, port: 7071}
{{- end }}
{{- end }}
