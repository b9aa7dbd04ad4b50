{{/* One TLSRoute for each external Service. The fields that Kubernetes would add are written out, so that GitOps tools see no drift. */}}
{{- if eq (toString .Values.external.type) "TLSRoute" }}
{{- $route := .Values.external.tlsRoute }}
{{- range $id := prepend (until (include "millrace.reachedBrokers" . | int)) "bootstrap" }}
{{- $suffix := include "millrace.externalSuffix" $id }}
---
apiVersion: gateway.networking.k8s.io/{{ $route.version }}
kind: TLSRoute
metadata:
  {{- $annotations := include "millrace.annotationsFor" (list $route.annotations $id) | fromYaml }}
  {{- include "millrace.annotated" (list $annotations $ $suffix "external") | nindent 2 }}
spec:
  parentRefs:
    {{- range $route.parentRefs }}
    - {{ merge (deepCopy .) (dict "group" "gateway.networking.k8s.io" "kind" "Gateway") | toJson }}
    {{- end }}
  hostnames: [{{ include "millrace.externalHost" (list $ $id) | quote }}]
  rules:
    - backendRefs:
        - {group: "", kind: Service, name: {{ include "millrace.name" $ }}-{{ $suffix }}, port: {{ int $route.port }}, weight: 1}
{{- end }}
{{- end }}
