{{/* Broker and controller configuration. It is passed as arguments, so a change triggers a rolling restart with or without Helm. */}}

{{- define "millrace.advertised" -}}
{{- $host := print "$(POD)." (include "millrace.domain" (list . "broker")) -}}
BROKERS://{{ $host }}:9091,CLIENTS://{{ $host }}:9092
{{- end }}

{{- define "millrace.keys" -}}
{{- $root := first . }}
{{- $values := $root.Values }}
{{- $users := list "User:$(ADMIN)" }}
{{- range list "broker" "controller" }}
  {{- $given := eq $values.tls.source "existing" | ternary (get $values.tls.existing .).subject "" }}
  {{- $users = append $users (print "User:" ($given | replace "$" "$$" | default (printf "CN=%s-%s" (include "millrace.name" $root) .))) }}
{{- end }}
{{- range $values.clients.superUsers }}
  {{- $users = append $users (print "User:" (trimPrefix "User:" . | replace "$" "$$")) }}
{{- end }}
process.roles: {{ last . }}
log.dirs: {{ range include "millrace.volumeSuffixes" . | fromYamlArray }}{{ if . }},{{ end }}/var/lib/millrace{{ . }}/data{{ end }}
metrics.listener: "[::]:9404"
restart.lease.wait.ms: {{ mul $values.restartLeaseWaitSeconds 1000 | quote }}
controller.listener.names: CONTROLLER
super.users: {{ uniq $users | join ";" | quote }}
ssl.keystore.type: PEM
ssl.keystore.location: /etc/millrace/tls
ssl.truststore.type: PEM
ssl.truststore.location: /etc/millrace/tls/ca.crt
# External addresses in the certificate can change.
ssl.allow.san.changes: "true"
{{- if eq $values.logFormat "json" }}
logging.format: json
{{- end }}
{{- if $values.clients.authorization }}
authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
{{- end }}
{{- if $values.diskless }}
{{ eq (last .) "controller" | ternary "log.diskless.enable" "log.dirs.ephemeral" }}: "true"
{{- end }}
{{- if eq (last .) "controller" }}
node.id: 900$(ORDINAL)
listeners: CONTROLLER://:9093
# `locate` supplies the voters. Auto-join is for a pod that returns with a new volume after a scale-down.
controller.quorum.auto.join.enable: "true"
listener.security.protocol.map: CONTROLLER:SSL
# A restarted broker gets its leaderships back within seconds instead of five minutes.
leader.imbalance.check.interval.seconds: "10"
{{- /* Defaults are left out, because an older image does not know these keys. YAML reads an unquoted `off` as false. */}}
{{- with $values.balancer }}
{{- if ne (toString .mode) "advise" }}
balancer.mode: {{ .mode | default "off" | quote }}
{{- end }}
{{- if ne (int .repairDelaySeconds) 900 }}
balancer.repair.delay.ms: {{ mul .repairDelaySeconds 1000 | quote }}
{{- end }}
{{- if ne (int .diskLimitPercent) 80 }}
balancer.disk.limit.percent: {{ int .diskLimitPercent | quote }}
{{- end }}
{{- if ne (int .throttle) 50000000 }}
balancer.throttle.bytes.per.second: {{ int .throttle | quote }}
{{- end }}
{{- end }}
{{- if $values.diskless }}
# The pods of one scale-up start some seconds apart, and should get their partitions in one step.
diskless.balance.delay.ms: "10000"
{{- end }}
{{- else }}
{{- $protocols := print "CONTROLLER:SSL,BROKERS:SSL,CLIENTS:" $values.clients.protocol }}
node.id: $(ORDINAL)
controller.quorum.bootstrap.servers: {{ include "millrace.controllers" $root }}
inter.broker.listener.name: BROKERS
ssl.client.auth: required
{{- $overrides := toJson (list $values.config $values.broker) }}
{{- if contains "SASL_" (print $protocols (and $values.external.type $values.external.protocol) $overrides) }}
sasl.enabled.mechanisms: SCRAM-SHA-512
{{- end }}
# Retry forever: a broker that exited would stay in CrashLoopBackOff for minutes after the controllers return.
initial.broker.registration.timeout.ms: "2147483647"
{{- if ($values.tieredStorage).url }}
remote.log.storage.system.enable: "true"
# A broker with a new volume copies only the records that are not in the store yet.
follower.fetch.last.tiered.offset.enable: "true"
{{- end }}
{{- if $values.schemaRegistry.enabled }}
schema.registry.listener: CLIENTS://:8081
{{- end }}
{{- if $values.external.type }}
listeners: BROKERS://:9091,CLIENTS://:9092,EXTERNAL://:9094
listener.security.protocol.map: {{ $protocols }},EXTERNAL:{{ $values.external.protocol }}
{{- if $values.external.tlsSecret }}
listener.name.external.ssl.keystore.location: /etc/millrace/external-tls
{{- end }}
{{- else }}
listeners: BROKERS://:9091,CLIENTS://:9092
listener.security.protocol.map: {{ $protocols }}
advertised.listeners: {{ include "millrace.advertised" $root }}
{{- end }}
{{- end }}
{{- end }}

{{/* Flattens the user's keys into a dict: (list DICT "PREFIX" VALUES). `--set config.a.b=1` creates nested maps, which override
     the default `a.b`. `$` is escaped because Kubernetes would expand $(…) as a variable. */}}
{{- define "millrace.takeKeys" -}}
{{- $keys := first . }}
{{- $prefix := index . 1 }}
{{- range $key, $value := last . }}
  {{- if not (or (kindIs "map" $value) (kindIs "invalid" $value)) }}
    {{- $_ := set $keys (print $prefix $key) (include "millrace.text" $value | replace "$" "$$") }}
  {{- end }}
{{- end }}
{{- range $key, $value := last . }}
  {{- if kindIs "map" $value }}{{ include "millrace.takeKeys" (list $keys (print $prefix $key ".") $value) }}{{ end }}
{{- end }}
{{- end }}

{{- define "millrace.arguments" -}}
{{- $root := first . }}
{{- $given := dict }}
{{- include "millrace.takeKeys" (list $given "" $root.Values.config) }}
{{- include "millrace.takeKeys" (list $given "" (get $root.Values (last .)).config) }}
{{- include "millrace.checkKeys" (list $root $given) }}
{{- /* A cluster too small for three replicas of the offsets topic is also too small for the transaction topic. */}}
{{- $replicas := get $given "offsets.topic.replication.factor" | default 3 | int }}
{{- if lt $replicas 3 }}
  {{- $given = merge $given (dict "transaction.state.log.replication.factor" (toString $replicas) "transaction.state.log.min.isr" "1") }}
{{- end }}
{{- /* `locate` sets the selector with a zone's rack, in a file that every setting of the user overrides. An argument would override
       a variable, so the user's own rack gets the selector only if no variable can set it. */}}
{{- $variables := toJson $root.Values.broker.env }}
{{- $hasOwnRack := or (get $given "broker.rack") (contains "MILLRACE_CONF_BROKER_RACK" $variables) }}
{{- $mayBeSet := or (hasKey $given "replica.selector.class") $root.Values.broker.envFrom (contains "MILLRACE_CONF_REPLICA_SELECTOR_CLASS" $variables) }}
{{- if and (eq (last .) "broker") $hasOwnRack (not $mayBeSet) }}
  {{- $_ := set $given "replica.selector.class" "org.apache.kafka.common.replica.RackAwareReplicaSelector" }}
{{- end }}
{{- /* Only brokers use these keys, and a controller would warn about them. */}}
{{- if eq (last .) "controller" }}
  {{- $given = omit $given "offsets.topic.replication.factor" "transaction.state.log.replication.factor" "transaction.state.log.min.isr" }}
{{- end }}
{{- range $key, $value := mergeOverwrite (include "millrace.keys" . | fromYaml) $given }}
- {{ printf "--set=%s=%s" $key $value | quote }}
{{- end }}
{{- end }}

{{- define "millrace.identity" -}}
- {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
- {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
- {name: ORDINAL, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}
- {name: MILLRACE_SUPERVISOR, value: "kubernetes:$(NAMESPACE)/$(POD)"}
{{- end }}

{{/* Connection settings for the `millrace` CLI inside a pod. */}}
{{- define "millrace.client" -}}
{{ include "millrace.clientOf" (list . 9091 "SSL") }}
- {name: MILLRACE_CONTROLLERS, value: {{ include "millrace.controllers" . | quote }}}
- {name: MILLRACE_SCALE_PORT, value: "9406"}
{{- end }}

{{/* The settings for one listener of the brokers: (list $ PORT PROTOCOL). */}}
{{- define "millrace.clientOf" -}}
- {name: MILLRACE_BOOTSTRAP, value: "{{ include "millrace.bootstrap" (first .) }}:{{ index . 1 }}"}
- {name: MILLRACE_CLIENT_SECURITY_PROTOCOL, value: {{ last . }}}
{{- if hasSuffix "SSL" (last .) }}
- {name: MILLRACE_CLIENT_SSL_KEYSTORE_TYPE, value: PEM}
- {name: MILLRACE_CLIENT_SSL_KEYSTORE_LOCATION, value: /etc/millrace/tls}
- {name: MILLRACE_CLIENT_SSL_TRUSTSTORE_TYPE, value: PEM}
- {name: MILLRACE_CLIENT_SSL_TRUSTSTORE_LOCATION, value: /etc/millrace/tls/ca.crt}
{{- end }}
{{- end }}

{{- define "millrace.admin" -}}
{{- $secret := include "millrace.adminSecret" . | quote -}}
- {name: ADMIN, valueFrom: {secretKeyRef: {name: {{ $secret }}, key: username}}}
- {name: ADMIN_PASSWORD, valueFrom: {secretKeyRef: {name: {{ $secret }}, key: password}}}
{{- end }}

{{- define "millrace.environment" -}}
{{- $root := first . }}
{{- $admin := include "millrace.adminSecret" $root | quote }}
{{- include "millrace.identity" . }}
- {name: ADMIN, valueFrom: {secretKeyRef: {name: {{ $admin }}, key: username}}}
# With these variables, `kubectl exec POD -- millrace …` needs no options.
{{ include "millrace.client" $root }}
{{- if and (eq (last .) "broker") ($root.Values.tieredStorage).url }}
{{- include "millrace.storeEnvironment" $root.Values.tieredStorage }}
{{- end }}
{{- with (get $root.Values (last .)).env }}
{{ toYaml . }}
{{- end }}
{{- end }}
