{{/* RBAC for `millrace kubernetes locate`, `scale` and `secrets`, limited to what the chosen values require. */}}
{{- $certifies := include "millrace.certifiesAddresses" . }}
{{- $findsMachines := and (eq .Values.external.type "NodePort") (not .Values.external.host) }}
{{- $readsNodes := dict "controller" false "broker" (or .Values.placement.rackFromZone $findsMachines) }}
{{- if include "millrace.keepsSecrets" . }}{{ $_ := set $readsNodes "secrets" (and $certifies $findsMachines) }}{{ end }}
{{- range $who, $reads := $readsNodes }}
{{- $name := print (include "millrace.name" $) "-" $who }}
{{- $metadata := include "millrace.metadata" (list $ $who) }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "millrace.annotated" (list (get $.Values $who | default dict).serviceAccountAnnotations $ $who) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- $metadata | nindent 2 }}
rules:
  {{- if $reads }}
  - {apiGroups: [""], resources: [pods], verbs: [get]}
  {{- end }}
  {{- if ne $who "secrets" }}
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: [{{ $name }}]}
  - {apiGroups: [""], resources: [events], verbs: [create]}
  {{- end }}
  {{- if eq $who "secrets" }}
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, update]
    resourceNames:
      {{- range list "admin" "authority" "trust" "controller-tls" "broker-tls" }}
      - {{ include "millrace.name" $ }}-{{ . }}
      {{- end }}
  {{- if eq $.Values.tls.source "existing" }}
  - {apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: [{{ quote $.Values.tls.existing.broker.secret }}]}
  {{- end }}
  {{- if $certifies }}
  - {apiGroups: [""], resources: [services], verbs: [list]}
  {{- end }}
  {{- else if and (eq $who "broker") $.Values.external.type }}
  - {apiGroups: [""], resources: [services], verbs: [get]}
  {{- with include "millrace.awaitedCertificate" $ }}
  - {apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: [{{ quote . }}]}
  {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote $.Release.Namespace }}}]
{{- if $reads }}
{{- $everywhere := print $.Release.Namespace ":" $name }}
{{- $metadata = set (omit (fromYaml $metadata) "namespace") "name" $everywhere | toYaml }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- $metadata | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  {{- $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $everywhere }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote $.Release.Namespace }}}]
{{- end }}
{{- end }}
