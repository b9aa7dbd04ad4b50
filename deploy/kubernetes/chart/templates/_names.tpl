{{/* Names and labels. Templates for one component take (list $ "broker"). */}}

{{- define "millrace.selector" -}}
app.kubernetes.io/name: millrace
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
{{- with last . }}
app.kubernetes.io/component: {{ . }}
{{- end }}
{{- end }}

{{/* Name and labels of an object: (list $ "NAME SUFFIX" "COMPONENT"). */}}
{{- define "millrace.metadata" -}}
{{- $root := first . -}}
name: {{ list $root.Release.Name (index . 1) | compact | join "-" | quote }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "millrace.selector" . | nindent 2 }}
{{- end }}

{{/* The DNS domain of a role's pods. Kubernetes expands the namespace, so the plain manifests work in any namespace. */}}
{{- define "millrace.domain" -}}
{{ (first .).Release.Name }}-{{ last . }}.$(NAMESPACE).svc.{{ (first .).Values.clusterDomain }}
{{- end }}

{{/* host:port of a controller: (list $ ORDINAL). */}}
{{- define "millrace.controller" -}}
{{ (first .).Release.Name }}-controller-{{ last . }}.{{ include "millrace.domain" (list (first .) "controller") }}:9093
{{- end }}

{{/* Comma-separated bootstrap controllers: (list $ MINIMUM). Every majority includes one of them. The list is the same for 3 and
     5 replicas, so scaling between those sizes restarts no pod. */}}
{{- define "millrace.controllers" -}}
{{- $root := first . }}
{{- $replicas := int $root.Values.controller.replicas }}
{{- range $ordinal := until (max (last .) (min 3 $replicas) (div $replicas 2 | add1) | int) -}}
{{ if $ordinal }},{{ end }}{{ include "millrace.controller" (list $root $ordinal) }}
{{- end }}
{{- end }}

{{/* The number of brokers that external clients must reach. It includes draining brokers until the next upgrade. */}}
{{- define "millrace.reachedBrokers" -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (print .Release.Name "-broker") }}
{{- max .Values.broker.replicas (dig "status" "replicas" 0 $running) }}
{{- end }}

{{/* The names in the certificate of a role, separated by commas. */}}
{{- define "millrace.certifiedNames" -}}
{{- $root := first . }}
{{- $names := list (printf "*.%s" (include "millrace.domain" .)) }}
{{- if eq (last .) "broker" }}
  {{- range list "" ".$(NAMESPACE)" ".$(NAMESPACE).svc" (print ".$(NAMESPACE).svc." $root.Values.clusterDomain) }}
    {{- $names = append $names (print $root.Release.Name .) }}
  {{- end }}
  {{- if and $root.Values.external.type $root.Values.external.host }}
    {{- range append (until (include "millrace.reachedBrokers" $root | int)) "bootstrap" }}
      {{- $names = append $names (replace "{id}" (toString .) $root.Values.external.host) }}
    {{- end }}
  {{- end }}
  {{- $names = concat $names $root.Values.tls.extraNames }}
{{- end }}
{{- $names | uniq | join "," }}
{{- end }}

{{- define "millrace.tlsSecret" -}}
{{- $tls := (first .).Values.tls }}
{{- eq $tls.source "existing" | ternary (get $tls.existing (last .)).secret (printf "%s-%s-tls" (first .).Release.Name (last .)) }}
{{- end }}

{{- define "millrace.adminSecret" -}}
{{ .Values.admin.existingSecret | default (print .Release.Name "-admin") }}
{{- end }}

{{/* Non-empty if external addresses are discovered at run time and added to the generated certificates. */}}
{{- define "millrace.certifiesAddresses" -}}
{{- if and .Values.external.type (not .Values.external.host) (eq .Values.tls.source "generated") }}true{{ end }}
{{- end }}

{{/* Non-empty if a broker queries the Kubernetes API before it starts. */}}
{{- define "millrace.locates" -}}
{{- if or .Values.placement.rackFromZone .Values.external.type }}true{{ end }}
{{- end }}

{{/* Non-empty if the release generates any Secret. */}}
{{- define "millrace.keepsSecrets" -}}
{{- if or (eq .Values.tls.source "generated") (not .Values.admin.existingSecret) }}true{{ end }}
{{- end }}

{{/* Formats a YAML value as text. By default Helm would write a large number as 1e+09. */}}
{{- define "millrace.text" -}}
{{- if kindIs "string" . }}{{ . }}{{ else if kindIs "slice" . }}{{ join "," . }}{{ else }}{{ toJson . }}{{ end }}
{{- end }}

{{/* Fields common to all containers. */}}
{{- define "millrace.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (include "millrace.text" (.Values.image.tag | default .Chart.AppVersion)) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* Fields common to all pods. Service links are disabled because their variables would start with MILLRACE_. */}}
{{- define "millrace.pod" -}}
{{- $root := first . -}}
enableServiceLinks: false
securityContext:
  {{- toYaml $root.Values.podSecurityContext | nindent 2 }}
{{- with $root.Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $key, $value := pick (get $root.Values (last .)) "nodeSelector" "tolerations" "priorityClassName" }}
{{- with $value }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}
