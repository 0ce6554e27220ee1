{{- /* Only a release that creates a ClusterRole is known to have the rights for cluster-wide objects. */}}
{{- if and .Values.operator.enabled .Values.rbac.create (not .Values.watchNamespaces) }}
{{- range $guards, $files := dict "retention" "files/" "records" "files/records-" }}
{{- $name := printf "%s-%s-%s" $.Release.Namespace (include "countinghouse.operator" $) $guards }}
{{- $policy := ($.Files.Get (print $files "policy.yaml") | fromYaml).spec }}
{{- $binding := set ($.Files.Get (print $files "binding.yaml") | fromYaml).spec "policyName" $name }}
{{- range $kind, $spec := dict "ValidatingAdmissionPolicy" $policy "ValidatingAdmissionPolicyBinding" $binding }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: {{ $kind }}
metadata:
  name: {{ $name }}
  labels:
    {{- include "countinghouse.operatorLabels" $ | nindent 4 }}
  annotations:
    # Shards outlive the operator, and need the policy most when it is gone.
    helm.sh/resource-policy: keep
spec:
  {{- toYaml $spec | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
