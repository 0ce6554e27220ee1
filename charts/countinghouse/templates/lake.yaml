{{- $h := .Values.history }}
{{- if and (include "countinghouse.hasLakeVolume" .) (not $h.storage.existingClaim) }}
# The lake is kept when the chart is uninstalled: exporting everything again takes long.
apiVersion: v1
kind: PersistentVolumeClaim
{{ include "countinghouse.metadata" (list . "history" (include "countinghouse.lakeClaim" .)) }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- with $h.storage.className }}
  storageClassName: {{ . | quote }}
  {{- end }}
  resources:
    requests: {storage: {{ $h.storage.size }}}
{{- end }}
