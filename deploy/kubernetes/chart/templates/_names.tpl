{{/* Names and labels. Templates for one component take (list $ "broker"). */}}

{{/* The name of the cluster, which prefixes the name of every object. */}}
{{- define "millrace.name" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{- define "millrace.selector" -}}
app.kubernetes.io/name: {{ (first .).Values.nameOverride | default "millrace" | quote }}
app.kubernetes.io/instance: {{ include "millrace.name" (first .) | quote }}
{{- with last . }}
app.kubernetes.io/component: {{ . }}
{{- end }}
{{- end }}

{{/* Name and labels of an object: (list $ "NAME SUFFIX" "COMPONENT"). */}}
{{- define "millrace.metadata" -}}
{{- $root := first . -}}
name: {{ list (include "millrace.name" $root) (index . 1) | compact | join "-" | quote }}
namespace: {{ $root.Release.Namespace | quote }}
{{ include "millrace.podMetadata" . }}
{{- end }}

{{/* The same with more annotations: (list ANNOTATIONS $ "NAME SUFFIX" "COMPONENT"). */}}
{{- define "millrace.annotated" -}}
{{- $metadata := include "millrace.metadata" (rest .) | fromYaml }}
{{- with first . }}{{ $_ := mergeOverwrite $metadata (dict "annotations" (include "millrace.texts" . | fromYaml)) }}{{ end }}
{{- toYaml $metadata }}
{{- end }}

{{/* Labels and annotations of a pod or an object. */}}
{{- define "millrace.podMetadata" -}}
{{- $values := (first .).Values -}}
labels:
  {{- include "millrace.texts" (merge (include "millrace.selector" . | fromYaml) $values.commonLabels) | nindent 2 }}
{{- with $values.commonAnnotations }}
annotations:
  {{- include "millrace.texts" . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Formats a map with every value as text, as labels and annotations require. */}}
{{- define "millrace.texts" -}}
{{- $texts := dict }}
{{- range $key, $value := . }}{{ $_ := set $texts $key (include "millrace.text" $value) }}{{ end }}
{{- toYaml $texts }}
{{- end }}

{{/* The list of users, with the defaults for their Secret and their passwordSecret. */}}
{{- define "millrace.users" -}}
{{- range .Values.provisioning.users }}
{{- $user := merge (deepCopy .) (dict "namespace" $.Release.Namespace "secret" (print (include "millrace.name" $) "-user-" (lower .name | replace "_" "-"))) }}
{{- with $user.passwordSecret }}{{ $_ := merge . (dict "namespace" $user.namespace "key" "password") }}{{ end }}
- {{ toJson $user }}
{{- end }}
{{- end }}

{{/* The name suffixes of a role's volumes, as a list: "", "-1", "-2". */}}
{{- define "millrace.volumeSuffixes" -}}
{{- range until ((get (first .).Values (last .)).volume.count | default 1 | int) }}
- "{{ if . }}-{{ . }}{{ end }}"
{{- end }}
{{- end }}

{{/* The DNS domain of a role's pods. Kubernetes expands the namespace, so the plain manifests work in any namespace. */}}
{{- define "millrace.domain" -}}
{{ include "millrace.name" (first .) }}-{{ last . }}.$(NAMESPACE).svc.{{ (first .).Values.clusterDomain }}
{{- end }}

{{/* The host name of the bootstrap Service. */}}
{{- define "millrace.bootstrap" -}}
{{ include "millrace.name" . }}.$(NAMESPACE).svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* host:port of a controller: (list $ ORDINAL). */}}
{{- define "millrace.controller" -}}
{{ include "millrace.name" (first .) }}-controller-{{ last . }}.{{ include "millrace.domain" (list (first .) "controller") }}:9093
{{- end }}

{{/* Comma-separated bootstrap controllers. Every majority includes one of them. The list is the same for 3 and 5 replicas, so
     scaling between those sizes restarts no pod. All of them must exist: a broker follows a restored quorum only if that responds
     at a majority of these addresses. */}}
{{- define "millrace.controllers" -}}
{{- $root := . }}
{{- $replicas := int $root.Values.controller.replicas }}
{{- range $ordinal := until (max (min 3 $replicas) (div $replicas 2 | add1) | int) -}}
{{ if $ordinal }},{{ end }}{{ include "millrace.controller" (list $root $ordinal) }}
{{- end }}
{{- end }}

{{/* The number of brokers that external clients must reach. It includes draining brokers until the next upgrade. */}}
{{- define "millrace.reachedBrokers" -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (print (include "millrace.name" .) "-broker") }}
{{- max .Values.broker.replicas (dig "status" "replicas" 0 $running) }}
{{- end }}

{{/* The host name that external clients use: (list $ ID), where ID is a broker's or "bootstrap". */}}
{{- define "millrace.externalHost" -}}
{{- $external := (first .).Values.external }}
{{- $id := toString (last .) }}
{{- and (eq $id "bootstrap") $external.tlsRoute.bootstrapHost | default (replace "{id}" $id $external.host) }}
{{- end }}

{{/* The name suffix of an external Service and of its route: ID, which is a broker's or "bootstrap". */}}
{{- define "millrace.externalSuffix" -}}
{{ eq (toString .) "bootstrap" | ternary "external" (printf "broker-%v-external" .) }}
{{- end }}

{{/* Annotations with {id} replaced in their values: (list ANNOTATIONS ID). */}}
{{- define "millrace.annotationsFor" -}}
{{- $annotations := dict }}
{{- range $key, $value := first . }}
  {{- $_ := set $annotations $key (include "millrace.text" $value | replace "{id}" (toString (last $))) }}
{{- end }}
{{- toYaml $annotations }}
{{- end }}

{{/* The names in the certificate of a role, separated by commas. */}}
{{- define "millrace.certifiedNames" -}}
{{- $root := first . }}
{{- $names := list (printf "*.%s" (include "millrace.domain" .)) }}
{{- if eq (last .) "broker" }}
  {{- range list "" ".$(NAMESPACE)" ".$(NAMESPACE).svc" (print ".$(NAMESPACE).svc." $root.Values.clusterDomain) }}
    {{- $names = append $names (print (include "millrace.name" $root) .) }}
  {{- end }}
  {{- if and $root.Values.external.type $root.Values.external.host (not $root.Values.external.tlsSecret) }}
    {{- range append (until (include "millrace.reachedBrokers" $root | int)) "bootstrap" }}
      {{- $names = append $names (include "millrace.externalHost" (list $root .)) }}
    {{- end }}
  {{- end }}
  {{- $names = concat $names $root.Values.tls.extraNames }}
{{- end }}
{{- $names | uniq | join "," }}
{{- end }}

{{- define "millrace.tlsSecret" -}}
{{- $tls := (first .).Values.tls }}
{{- eq $tls.source "existing" | ternary (get $tls.existing (last .)).secret (printf "%s-%s-tls" (include "millrace.name" (first .)) (last .)) }}
{{- end }}

{{- define "millrace.adminSecret" -}}
{{ .Values.admin.existingSecret | default (print (include "millrace.name" .) "-admin") }}
{{- end }}

{{/* Non-empty if external addresses are discovered at run time and added to the generated certificates. */}}
{{- define "millrace.certifiesAddresses" -}}
{{- if and .Values.external.type (not .Values.external.host) (not .Values.external.tlsSecret) (eq .Values.tls.source "generated") }}true{{ end }}
{{- end }}

{{/* The Secret whose certificate must include a broker's external address before that broker starts, if any. After a scale-up,
     a new broker can be faster than the issuer of its name. */}}
{{- define "millrace.awaitedCertificate" -}}
{{- if or (include "millrace.certifiesAddresses" .) (eq (toString .Values.external.type) "TLSRoute") }}
{{- .Values.external.tlsSecret | default (include "millrace.tlsSecret" (list . "broker")) }}
{{- end }}
{{- end }}

{{/* Non-empty if the secrets pod sets passwords in the cluster. */}}
{{- define "millrace.setsPasswords" -}}
{{- if or .Values.provisioning.users (not .Values.admin.existingSecret) }}true{{ end }}
{{- end }}

{{/* Non-empty if the release generates any Secret. */}}
{{- define "millrace.keepsSecrets" -}}
{{- if or (eq .Values.tls.source "generated") (include "millrace.setsPasswords" .) }}true{{ end }}
{{- end }}

{{/* Formats a YAML value as text. By default Helm would write a large number as 1e+09. */}}
{{- define "millrace.text" -}}
{{- if kindIs "string" . }}{{ . }}{{ else if kindIs "slice" . }}{{ join "," . }}{{ else }}{{ toJson . }}{{ end }}
{{- end }}

{{/* Fields common to all containers. */}}
{{- define "millrace.container" -}}
{{- $tag := include "millrace.text" (.Values.image.tag | default .Chart.AppVersion) -}}
image: {{ list (print .Values.image.repository ":" $tag) .Values.image.digest | compact | join "@" | quote }}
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
