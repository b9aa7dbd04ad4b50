{{/* Rejects values that would break the cluster or lose data. Each message says how to fix the value. */}}

{{- define "millrace.checkValues" -}}
{{- $values := .Values }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" .Release.Name) }}
  {{- fail "invalid release name: it prefixes Service and pod names, so use at most 40 lowercase letters, digits and '-', starting with a letter" }}
{{- end }}
{{- if not (has (int $values.controller.replicas) (list 1 3 5 7 9)) }}
  {{- fail "controller.replicas must be 1, 3, 5, 7 or 9; an even number tolerates no more failures than the odd number below it" }}
{{- end }}
{{- if and (eq $values.tls.source "certManager") (not $values.tls.certManager.issuerRef.name) }}
  {{- fail "tls.certManager.issuerRef.name is required with tls.source=certManager: set it to the issuer that signs the certificates" }}
{{- end }}
{{- if and (eq $values.tls.source "existing") (not (and $values.tls.existing.broker.secret $values.tls.existing.controller.secret)) }}
  {{- fail "tls.existing.broker.secret and tls.existing.controller.secret are required with tls.source=existing; both may name the same Secret" }}
{{- end }}
{{- with $values.external }}
  {{- if and (eq .type "ClusterIP") (not .host) }}
    {{- fail "external.host is required with external.type=ClusterIP: set it to the host name that clients connect to" }}
  {{- end }}
  {{- if and .type (not .host) (eq $values.tls.source "certManager") (hasSuffix "SSL" .protocol) }}
    {{- fail "external.host is required with tls.source=certManager, which needs the brokers' host names in advance; for example kafka-{id}.example.com" }}
  {{- end }}
  {{- if and .type .host (ne .type "NodePort") (gt (int $values.broker.replicas) 1) (not (contains "{id}" .host)) }}
    {{- fail "external.host must contain {id}; otherwise all brokers advertise the same address" }}
  {{- end }}
{{- end }}
{{- range list "controller" "broker" }}
  {{- $running := (lookup "apps/v1" "StatefulSet" $.Release.Namespace (print $.Release.Name "-" .)).spec | default dict }}
  {{- $isAttended := dig "template" "spec" "containers" list $running | toJson | contains "\"name\":\"scale\"" }}
  {{- $wanted := int (get $values .).replicas }}
  {{- $now := int $running.replicas }}
  {{- if and $now (not $isAttended) (or (lt $wanted $now) (and (eq . "controller") (ne $wanted $now))) }}
    {{- fail (printf "cannot change %s.replicas: the %d running pods come from an older chart without scaling support; upgrade with the current replica count first, then scale" . $now) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Validates the configuration keys set by the user: (list $ KEYS). */}}
{{- define "millrace.checkKeys" -}}
{{- $brokers := int (first .).Values.broker.replicas }}
{{- $keys := last . }}
{{- range list "default.replication.factor" "offsets.topic.replication.factor" "transaction.state.log.replication.factor" }}
  {{- if gt (get $keys . | int) $brokers }}
    {{- fail (printf "config: %s is %s, but broker.replicas is only %d; lower the replication factor, or start from laptop.yaml" . (get $keys .) $brokers) }}
  {{- end }}
{{- end }}
{{- range $key, $instead := dict "super.users" "use clients.superUsers" "node.id" "it is derived from the pod's ordinal" "controller.quorum.voters" "use controller.replicas" }}
  {{- if hasKey $keys $key }}{{ fail (printf "config: %s is managed by the chart and cannot be set; %s" $key $instead) }}{{ end }}
{{- end }}
{{- end }}
