{{- if .Values.operator.enabled }}
{{- if .Values.rbac.create }}
{{- $name := include "countinghouse.operator" . }}
{{- $account := include "countinghouse.serviceAccount" . }}
{{- $rules := include "countinghouse.rules" (dict "context" . "leases" false) }}
{{- if not .Values.watchNamespaces }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .Release.Namespace }}-{{ $name }}
  labels:
    {{- include "countinghouse.operatorLabels" . | nindent 4 }}
rules:
  {{- $rules | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ .Release.Namespace }}-{{ $name }}
  labels:
    {{- include "countinghouse.operatorLabels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ .Release.Namespace }}-{{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $account | quote }}, namespace: {{ .Release.Namespace | quote }}}
---
{{- range .Files.Get "files/users.yaml" | splitList "\n---\n" }}
{{- $role := fromYaml . }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $.Release.Namespace }}-{{ $name }}-{{ trimPrefix "countinghouse-" $role.metadata.name }}
  labels:
    {{- merge (include "countinghouse.operatorLabels" $ | fromYaml) $role.metadata.labels | toYaml | nindent 4 }}
  annotations:
    # The CustomResourceDefinition outlives the operator, and kubectl get all needs this role for as long.
    helm.sh/resource-policy: keep
rules:
  {{- toYaml $role.rules | nindent 2 }}
---
{{- end }}
{{- end }}
{{- range .Values.watchNamespaces }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $.Release.Namespace }}-{{ $name }}
  namespace: {{ . | quote }}
  labels:
    {{- include "countinghouse.operatorLabels" $ | nindent 4 }}
rules:
  {{- $rules | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $.Release.Namespace }}-{{ $name }}
  namespace: {{ . | quote }}
  labels:
    {{- include "countinghouse.operatorLabels" $ | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $.Release.Namespace }}-{{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $account | quote }}, namespace: {{ $.Release.Namespace | quote }}}
---
{{- end }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "countinghouse.metadata" (list . "operator" (print $name "-leases")) }}
rules:
  {{- include "countinghouse.rules" (dict "context" . "leases" true) | nindent 2 }}
  - apiGroups: ["", events.k8s.io]
    resources: [events]
    verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "countinghouse.metadata" (list . "operator" (print $name "-leases")) }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-leases}
subjects:
  - {kind: ServiceAccount, name: {{ $account | quote }}, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
{{- end }}
