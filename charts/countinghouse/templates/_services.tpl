{{/* The type of a Service, and how traffic from outside reaches it. Takes the Service's values. */}}
{{- define "countinghouse.exposure" -}}
type: {{ .type }}
{{- with .externalTrafficPolicy }}
externalTrafficPolicy: {{ . }}
{{- end }}
{{- with .loadBalancerSourceRanges }}
loadBalancerSourceRanges:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* A further field of a port in flow style, or nothing. Takes the protocol. */}}
{{- define "countinghouse.appProtocol" -}}
{{- with . }}, appProtocol: {{ quote . }}{{ end -}}
{{- end }}

{{/* The annotations of a Service, from which the operator takes a certificate's names. Takes the user's annotations, the
further host names, and the certificate's secret, which exchange and writer leave empty. */}}
{{- define "countinghouse.serviceAnnotations" -}}
{{- $all := deepCopy (default dict (index . 0)) }}
{{- with index . 1 }}
{{- $_ := set $all "countinghouse.io/host-names" (join "," .) }}
{{- end }}
{{- with index . 2 }}
{{- $_ := set $all "countinghouse.io/certificate" . }}
{{- end }}
{{- toYaml $all }}
{{- end }}

{{/* The Service by which helm test reaches a server's probes, which an exposed Service must not have. Takes the context, the
component, its name, and the port's name and number. */}}
{{- define "countinghouse.probeService" }}
---
apiVersion: v1
kind: Service
{{ include "countinghouse.metadata" (list (index . 0) (index . 1) (print (index . 2) "-pods")) }}
spec:
  clusterIP: None
  selector:
    {{- include "countinghouse.selector" (slice . 0 2) | nindent 4 }}
  ports:
    - {name: metrics, port: {{ index . 4 }}, targetPort: {{ index . 3 }}, protocol: TCP}
{{- end }}
