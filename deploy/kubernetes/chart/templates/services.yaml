{{/* Every Service includes unready pods: nodes must find each other to become ready, and a broker that is catching up still
     serves the partitions that it leads. */}}
{{- range $role, $port := dict "controller" 9093 "broker" 9091 }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "millrace.metadata" (list $ $role) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "millrace.selector" (list $ $role) | nindent 4 }}
  ports:
    - {name: tcp-{{ $role }}, port: {{ $port }}}
    - {name: metrics, port: 9404}
    {{- if eq $role "broker" }}
    - {name: scale, port: 9406}
    {{- end }}
{{- end }}
---
# The bootstrap Service. Its name resolves to all brokers, so a client can try another when one is down.
apiVersion: v1
kind: Service
metadata:
  {{- include "millrace.metadata" (list $ "" "bootstrap") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "millrace.selector" (list $ "broker") | nindent 4 }}
  ports:
    - {name: tcp-clients, port: 9092}
    {{- if .Values.schemaRegistry.enabled }}
    - {name: tcp-schemas, port: 8081}
    {{- end }}
{{- $external := .Values.external }}
{{- if $external.type }}
{{- $isRouted := eq $external.type "TLSRoute" }}
{{- range $place, $id := prepend (until (include "millrace.reachedBrokers" . | int)) "bootstrap" }}
---
apiVersion: v1
kind: Service
metadata:
  {{- $annotations := include "millrace.annotationsFor" (list $external.annotations $id) | fromYaml }}
  {{- include "millrace.annotated" (list $annotations $ (include "millrace.externalSuffix" $id) "external") | nindent 2 }}
spec:
  type: {{ $isRouted | ternary "ClusterIP" $external.type }}
  publishNotReadyAddresses: true
  {{- if and (ne $external.type "ClusterIP") $external.externalTrafficPolicy }}
  externalTrafficPolicy: {{ $external.externalTrafficPolicy }}
  {{- end }}
  {{- if and (eq $external.type "LoadBalancer") $external.loadBalancerClass }}
  loadBalancerClass: {{ quote $external.loadBalancerClass }}
  {{- end }}
  {{- if and (eq $external.type "LoadBalancer") $external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson $external.loadBalancerSourceRanges }}
  {{- end }}
  selector:
    {{- include "millrace.selector" (list $ "broker") | nindent 4 }}
    {{- if $place }}
    statefulset.kubernetes.io/pod-name: {{ include "millrace.name" $ }}-broker-{{ $id }}
    {{- end }}
  ports:
    - name: tcp-external
      {{- if $isRouted }}
      # A broker advertises the port of its Service, so that must be the Gateway's.
      port: {{ int $external.tlsRoute.port }}
      targetPort: 9094
      {{- else }}
      port: 9094
      {{- end }}
      {{- if and (eq $external.type "NodePort") $external.firstNodePort }}
      nodePort: {{ add $external.firstNodePort $place }}
      {{- end }}
{{- end }}
{{- end }}
