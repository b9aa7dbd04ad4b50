{{/* Values that would give a cluster that does not work, or loses data, are refused with the next step. */}}

{{- define "millrace.checkValues" -}}
{{- $values := .Values }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" .Release.Name) }}
  {{- fail "the release's name begins those of Services and pods: up to 40 small letters, digits and '-', a letter first" }}
{{- end }}
{{- if not (has (int $values.controller.replicas) (list 1 3 5 7 9)) }}
  {{- fail "controller.replicas: 1, 3, 5, 7 or 9; an even number bears no more losses than one less" }}
{{- end }}
{{- if and (eq $values.tls.source "certManager") (not $values.tls.certManager.issuerRef.name) }}
  {{- fail "tls.certManager.issuerRef.name: name the issuer that signs the nodes' certificates" }}
{{- end }}
{{- if and (eq $values.tls.source "existing") (not (and $values.tls.existing.broker.secret $values.tls.existing.controller.secret)) }}
  {{- fail "tls.existing.broker.secret, tls.existing.controller.secret: name the Secrets; one may serve both" }}
{{- end }}
{{- with $values.external }}
  {{- if and (eq .type "ClusterIP") (not .host) }}
    {{- fail "external.host: say what clients dial to reach a Service of the type ClusterIP" }}
  {{- end }}
  {{- if and .type (not .host) (eq $values.tls.source "certManager") (hasSuffix "SSL" .protocol) }}
    {{- fail "external.host: cert-manager must know the brokers' names beforehand, such as kafka-{id}.example.com" }}
  {{- end }}
  {{- if and .type .host (ne .type "NodePort") (gt (int $values.broker.replicas) 1) (not (contains "{id}" .host)) }}
    {{- fail "external.host: all brokers would have one address; put {id} into it" }}
  {{- end }}
{{- end }}
{{- range list "controller" "broker" }}
  {{- $running := (lookup "apps/v1" "StatefulSet" $.Release.Namespace (print $.Release.Name "-" .)).spec | default dict }}
  {{- $isAttended := dig "template" "spec" "containers" list $running | toJson | contains "\"name\":\"scale\"" }}
  {{- $wanted := int (get $values .).replicas }}
  {{- $now := int $running.replicas }}
  {{- if and $now (not $isAttended) (or (lt $wanted $now) (and (eq . "controller") (ne $wanted $now))) }}
    {{- fail (printf "%s.replicas: the %d that run are of a chart that cannot scale them; upgrade with that number first" . $now) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* (list $ KEYS), those that a user gave. */}}
{{- define "millrace.checkKeys" -}}
{{- $brokers := int (first .).Values.broker.replicas }}
{{- $keys := last . }}
{{- range list "default.replication.factor" "offsets.topic.replication.factor" "transaction.state.log.replication.factor" }}
  {{- if gt (get $keys . | int) $brokers }}
    {{- fail (printf "config: %s is %s, and broker.replicas is %d; lower it, or begin with laptop.yaml" . (get $keys .) $brokers) }}
  {{- end }}
{{- end }}
{{- range $key, $instead := dict "super.users" "use clients.superUsers" "node.id" "it comes from the pod's ordinal" "controller.quorum.voters" "use controller.replicas" }}
  {{- if hasKey $keys $key }}{{ fail (printf "config: %s is the chart's; %s" $key $instead) }}{{ end }}
{{- end }}
{{- end }}
