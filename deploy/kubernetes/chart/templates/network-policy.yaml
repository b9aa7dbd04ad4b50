{{- with .Values.networkPolicy }}
{{- if .enabled }}
{{- $open := dict "controller" (dict "9404" .metricsFrom) "broker" (dict "9404" .metricsFrom "9406" .metricsFrom "9092" .clientsFrom) }}
{{- if $.Values.external.type }}{{ $_ := set $open.broker "9094" .externalFrom }}{{ end }}
{{- if $.Values.schemaRegistry.enabled }}{{ $_ := set $open.broker "8081" .clientsFrom }}{{ end }}
{{- range $role, $ports := dict "controller" (list 9093) "broker" (list 9091 9092 9406) }}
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
    - ports:
        {{- range $ports }}
        - port: {{ . }}
        {{- end }}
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
