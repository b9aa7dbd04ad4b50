{{- with .Values.networkPolicy }}
{{- if .enabled }}
{{- $open := dict "controller" (dict "9404" .metricsFrom) "broker" (dict "9404" .metricsFrom "9092" .clientsFrom) }}
{{- if $.Values.external.type }}{{ $_ := set $open.broker "9094" .externalFrom }}{{ end }}
{{- range $role, $port := dict "controller" 9093 "broker" 9091 }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "millrace.metadata" (list $ $role) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "millrace.selector" (list $ $role) | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: {{ $port }}}]
      from:
        - podSelector:
            matchLabels:
              {{- include "millrace.selector" (list $ "") | nindent 14 }}
    {{- range $port, $from := get $open $role }}
    - ports: [{port: {{ $port }}}]
      {{- with $from }}
      from: {{ toJson . }}
      {{- end }}
    {{- end }}
{{- end }}
{{- end }}
{{- end }}
