{{- if .Values.operator.enabled }}
{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "countinghouse.serviceAccount" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.operatorLabels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
---
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "countinghouse.operator" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.operatorLabels" . | nindent 4 }}
spec:
  replicas: {{ .Values.operator.replicas }}
  selector:
    matchLabels:
      {{- include "countinghouse.operatorSelector" . | include "countinghouse.fixed" | nindent 6 }}
  template:
    metadata:
      {{- $own := include "countinghouse.operatorLabels" . }}
      {{- include "countinghouse.podMetadata" (list . .Values.operator $own) | nindent 6 }}
    spec:
      serviceAccountName: {{ include "countinghouse.serviceAccount" . | quote }}
      enableServiceLinks: false
      terminationGracePeriodSeconds: 20
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        {{- include "countinghouse.podSecurity" . | nindent 8 }}
      containers:
        - name: operator
          image: {{ include "countinghouse.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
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
          resources:
            {{- toYaml .Values.operator.resources | nindent 12 }}
          securityContext:
            {{- include "countinghouse.containerSecurity" . | nindent 12 }}
      {{- with .Values.operator.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- with .Values.operator.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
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
metadata:
  name: {{ include "countinghouse.operator" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.operatorLabels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "countinghouse.operatorSelector" . | nindent 6 }}
{{- end }}
{{- if .Values.metrics.service.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "countinghouse.operator" . }}-metrics
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.operatorLabels" . | nindent 4 }}
  {{- with .Values.metrics.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  selector:
    {{- include "countinghouse.operatorSelector" . | nindent 4 }}
  ports:
    - {name: metrics, port: 8080, targetPort: metrics, protocol: TCP}
{{- end }}
{{- if .Values.operator.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "countinghouse.operator" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "countinghouse.operatorLabels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "countinghouse.operatorSelector" . | nindent 6 }}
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
