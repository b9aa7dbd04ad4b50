{{/* What things are called. Templates that are about one part take (list $ "broker"). */}}

{{- define "millrace.selector" -}}
app.kubernetes.io/name: millrace
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
{{- with last . }}
app.kubernetes.io/component: {{ . }}
{{- end }}
{{- end }}

{{/* Name and labels of an object: (list $ "NAME AFTER THE RELEASE'S" "PART"). */}}
{{- define "millrace.metadata" -}}
{{- $root := first . -}}
name: {{ list $root.Release.Name (index . 1) | compact | join "-" | quote }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "millrace.selector" . | nindent 2 }}
{{- end }}

{{/* Below which the pods of a role are found. Kubernetes puts in the namespace, so plain manifests fit any. */}}
{{- define "millrace.domain" -}}
{{ (first .).Release.Name }}-{{ last . }}.$(NAMESPACE).svc.{{ (first .).Values.clusterDomain }}
{{- end }}

{{/* host:port of a controller: (list $ ORDINAL). */}}
{{- define "millrace.controller" -}}
{{ (first .).Release.Name }}-controller-{{ last . }}.{{ include "millrace.domain" (list (first .) "controller") }}:9093
{{- end }}

{{/* Where to begin to ask for the quorum, separated by commas: (list $ AT LEAST). Every majority has one of them, and 3 or 5
     replicas give the same, so that scaling between them replaces no pod. */}}
{{- define "millrace.controllers" -}}
{{- $root := first . }}
{{- $replicas := int $root.Values.controller.replicas }}
{{- range $ordinal := until (max (last .) (min 3 $replicas) (div $replicas 2 | add1) | int) -}}
{{ if $ordinal }},{{ end }}{{ include "millrace.controller" (list $root $ordinal) }}
{{- end }}
{{- end }}

{{/* How many brokers clients outside must reach: also those that are being drained, until the next upgrade. */}}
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

{{/* Not empty where addresses for clients outside are found out, and put into generated certificates. */}}
{{- define "millrace.certifiesAddresses" -}}
{{- if and .Values.external.type (not .Values.external.host) (eq .Values.tls.source "generated") }}true{{ end }}
{{- end }}

{{/* Not empty where a broker asks Kubernetes something before it starts. */}}
{{- define "millrace.locates" -}}
{{- if or .Values.placement.rackFromZone .Values.external.type }}true{{ end }}
{{- end }}

{{/* Not empty where any Secret is made here. */}}
{{- define "millrace.keepsSecrets" -}}
{{- if or (eq .Values.tls.source "generated") (not .Values.admin.existingSecret) }}true{{ end }}
{{- end }}

{{/* A value of YAML as text: Helm would write a large number as 1e+09. */}}
{{- define "millrace.text" -}}
{{- if kindIs "string" . }}{{ . }}{{ else if kindIs "slice" . }}{{ join "," . }}{{ else }}{{ toJson . }}{{ end }}
{{- end }}

{{/* What every container has. */}}
{{- define "millrace.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (include "millrace.text" (.Values.image.tag | default .Chart.AppVersion)) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* What every pod has. Links to Services would be variables that begin with MILLRACE_. */}}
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
