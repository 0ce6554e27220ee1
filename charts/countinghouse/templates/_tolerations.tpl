{{/* The tolerations of a pod without a volume claim. Kubernetes would leave it on a dead node for five minutes. Takes
the user's tolerations, which come first and so win. */}}
{{- define "countinghouse.leaveDeadNode" -}}
{{- $all := default list . }}
{{- range list "node.kubernetes.io/unreachable" "node.kubernetes.io/not-ready" }}
{{- $all = append $all (dict "key" . "operator" "Exists" "effect" "NoExecute" "tolerationSeconds" 10) }}
{{- end }}
{{- toYaml $all }}
{{- end }}
