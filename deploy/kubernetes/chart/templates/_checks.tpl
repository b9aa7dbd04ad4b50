{{/* Rejects values that would break the cluster or lose data. Each message says how to fix the value. */}}

{{- define "millrace.checkValues" -}}
{{- $values := .Values }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" (include "millrace.name" .)) }}
  {{- fail "invalid release name or fullnameOverride: it prefixes Service and pod names, so use at most 40 lowercase letters, digits and '-', starting with a letter" }}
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
  {{- if and .type (not .host) (not .tlsSecret) (eq $values.tls.source "certManager") (hasSuffix "SSL" .protocol) }}
    {{- fail "external.host is required with tls.source=certManager, which needs the brokers' host names in advance; for example kafka-{id}.example.com" }}
  {{- end }}
  {{- if and .tlsSecret (not (and .type (hasSuffix "SSL" .protocol))) }}
    {{- fail "external.tlsSecret needs external.type, and SSL or SASL_SSL as external.protocol" }}
  {{- end }}
  {{- if and .type .host (ne .type "NodePort") (gt (int $values.broker.replicas) 1) (not (contains "{id}" .host)) }}
    {{- fail "external.host must contain {id}; otherwise all brokers advertise the same address" }}
  {{- end }}
{{- end }}
{{- with $values.console }}
  {{- if ne (empty .tlsSecret) (empty .hosts) }}
    {{- fail "console.tlsSecret and console.hosts need each other: set both for a Service, or neither for kubectl port-forward" }}
  {{- end }}
  {{- if and (ne .serviceType "ClusterIP") (not .tlsSecret) }}
    {{- fail "console.serviceType needs console.tlsSecret: without TLS, the console has no Service" }}
  {{- end }}
  {{- if and .tlsSecret (ne $values.clients.protocol "SASL_SSL") }}
    {{- fail "console.tlsSecret needs clients.protocol=SASL_SSL, because users sign in with their SASL credentials; otherwise use kubectl port-forward" }}
  {{- end }}
{{- end }}
{{- if $values.controller.volume.count }}
  {{- fail "controller.volume.count cannot be set: a controller has one volume" }}
{{- end }}
{{- if and $values.provisioning.acls (not $values.clients.authorization) }}
  {{- fail "provisioning.acls needs clients.authorization=true" }}
{{- end }}
{{- end }}

{{- define "millrace.checkUsers" -}}
{{- $taken := list "admin" (print (include "millrace.name" .) "-broker") (print (include "millrace.name" .) "-controller") }}
{{- range include "millrace.users" . | fromYamlArray }}
  {{- range list .name (print .namespace "/" .secret) }}
    {{- if has . $taken }}{{ fail (printf "provisioning.users: %s is used twice, or is the name of a super user" .) }}{{ end }}
    {{- $taken = append $taken . }}
  {{- end }}
{{- end }}
{{- range list "admin" "authority" "trust" "controller-tls" "broker-tls" }}
  {{- $taken = append $taken (printf "%s/%s-%s" $.Release.Namespace (include "millrace.name" $) .) }}
{{- end }}
{{- range $user := include "millrace.users" . | fromYamlArray }}
  {{- with .passwordSecret }}
    {{- if has (print .namespace "/" .name) $taken }}
      {{- fail (printf "provisioning.users: the passwordSecret of %s is %s/%s, which the chart writes itself; give one of the two Secrets another name" $user.name .namespace .name) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "millrace.checkSubjects" -}}
{{- $files := .Values.provisioning.schemaFiles }}
{{- $overrides := toJson (list .Values.config .Values.broker.config .Values.broker.env) | lower }}
{{- if and .Values.provisioning.subjects (not .Values.schemaRegistry.enabled) (not (regexMatch "schema\\W+registry|schema_registry" $overrides)) }}
  {{- fail "provisioning.subjects needs schemaRegistry.enabled=true" }}
{{- end }}
{{- range $name, $_ := $files }}
  {{- if or (not (regexMatch "^\\w[\\w.-]*$" $name)) (has $name (list "policies.yaml" "topics.yaml" "access.yaml")) }}
    {{- fail (printf "provisioning.schemaFiles: %q cannot be the name of a file; use letters, digits, '.', '_' and '-', and none of policies.yaml, topics.yaml and access.yaml" $name) }}
  {{- end }}
{{- end }}
{{- range $subject := .Values.provisioning.subjects }}
  {{- range prepend (get $subject "earlier-versions" | default list) $subject }}
    {{- $name := get . "schema-file" | toString }}
    {{- if and $name (not (hasKey $files $name)) }}
      {{- fail (printf "provisioning.subjects: the schema-file %s of %v is not in provisioning.schemaFiles; add its text there, or use `schema`" $name $subject.name) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "millrace.checkRoutes" -}}
{{- $external := .Values.external }}
{{- $route := $external.tlsRoute }}
{{- if ne (toString $external.type) "TLSRoute" }}
  {{- if or $route.parentRefs $route.bootstrapHost }}
    {{- fail "external.tlsRoute needs external.type=TLSRoute" }}
  {{- end }}
{{- else }}
  {{- if not $route.parentRefs }}
    {{- fail "external.tlsRoute.parentRefs is required with external.type=TLSRoute: name the Gateway, as in [{name: edge, namespace: gateways}]" }}
  {{- end }}
  {{- if not (hasSuffix "SSL" $external.protocol) }}
    {{- fail "external.type=TLSRoute needs SSL or SASL_SSL as external.protocol, because the Gateway routes by the host name in the TLS handshake" }}
  {{- end }}
  {{- if not (contains "{id}" ($external.host | default "")) }}
    {{- fail "external.host must contain {id} with external.type=TLSRoute, because each broker needs its own host name; for example kafka-{id}.example.com" }}
  {{- end }}
  {{- range list "firstNodePort" "loadBalancerSourceRanges" "loadBalancerClass" "externalTrafficPolicy" }}
    {{- if get $external . }}
      {{- fail (printf "external.%s has no effect with external.type=TLSRoute; remove it, and configure the Gateway instead" .) }}
    {{- end }}
  {{- end }}
  {{- $bootstrap := include "millrace.externalHost" (list . "bootstrap") }}
  {{- range list (include "millrace.externalHost" (list . 0)) $bootstrap }}
    {{- if or (not (regexMatch "^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)+$" .)) (regexMatch "\\.[0-9]+$" .) }}
      {{- fail (printf "external.host or external.tlsRoute.bootstrapHost gives %q, but a TLSRoute needs a lowercase host name with a domain and without a port" .) }}
    {{- end }}
  {{- end }}
  {{- if regexMatch (printf "^%s$" (replace "." "\\." $external.host | replace "{id}" "[0-9]+")) $bootstrap }}
    {{- fail (printf "external.tlsRoute.bootstrapHost is %s, which external.host gives to a broker; choose another name" $bootstrap) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Compares a role's values with its running StatefulSet, so that an upgrade does not fail halfway: (list $ ROLE). */}}
{{- define "millrace.checkChange" -}}
{{- $root := first . }}
{{- $role := last . }}
{{- $own := get $root.Values $role }}
{{- with lookup "apps/v1" "StatefulSet" $root.Release.Namespace (print (include "millrace.name" $root) "-" $role) }}
  {{- $isAttended := toJson .spec.template.spec.containers | contains "\"name\":\"scale\"" }}
  {{- $wanted := int $own.replicas }}
  {{- $now := int .spec.replicas }}
  {{- if and $now (not $isAttended) (or (lt $wanted $now) (and (eq $role "controller") (ne $wanted $now))) }}
    {{- fail (printf "cannot change %s.replicas: the %d running pods come from an older chart without scaling support; upgrade with the current replica count first, then scale" $role $now) }}
  {{- end }}
  {{- if and (lt $wanted $now) (eq $wanted (dig "annotations" "millrace/replicas" 0 .metadata | int)) }}
    {{- fail (printf "%s was scaled to %d outside Helm, and this upgrade would scale it down to %d; set %s.replicas=%d" .metadata.name $now $wanted $role $now) }}
  {{- end }}
  {{- if and (lt $now $wanted) (not $root.Values.placement.onePerMachine) }}
    {{- $pods := list }}
    {{- $set := .metadata }}
    {{- range until $now }}{{ $pods = append $pods (lookup "v1" "Pod" $set.namespace (print $set.name "-" .)) }}{{ end }}
    {{- include "millrace.checkScaleUp" (list $root $role $pods) }}
  {{- end }}
  {{- $count := $own.volume.count | default 1 | int }}
  {{- $claims := .spec.volumeClaimTemplates }}
  {{- if and (eq $role "broker") (eq (empty $claims) (empty $root.Values.diskless)) }}
    {{- fail (printf "diskless cannot be changed after the install; set diskless=%t, or install a new release" (empty $claims)) }}
  {{- end }}
  {{- if $claims }}
    {{- $size := (first $claims).spec.resources.requests.storage }}
    {{- $class := (first $claims).spec.storageClassName | default "" }}
    {{- if lt $count (len $claims) }}
      {{- fail (printf "%s.volume.count cannot be lowered from %d: the replicas on the removed volumes would be lost" $role (len $claims)) }}
    {{- end }}
    {{- if or (ne $count (len $claims)) (ne $class ($own.volume.storageClass | default "")) (ne (include "millrace.bytes" $size) (include "millrace.bytes" $own.volume.size)) }}
      {{- fail (printf "%s.volume differs from the StatefulSet (count %d, size %s, storageClass %q), which Kubernetes cannot change. For a larger size, expand the PersistentVolumeClaims first. Then run `kubectl -n %s delete statefulset %s --cascade=orphan`, and upgrade again" $role (len $claims) $size $class .metadata.namespace .metadata.name) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/*
Rejects a scale-up with onePerMachine=false while a running pod still has the required anti-affinity: (list $ ROLE PODS). That rule
also keeps new pods off its worker node, and Kubernetes replaces no old pod while a new one is Pending.
*/}}
{{- define "millrace.checkScaleUp" -}}
{{- $root := index . 0 }}
{{- $role := index . 1 }}
{{- $pods := index . 2 }}
{{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $fellows := dict "matchLabels" (include "millrace.selector" (list $root $role) | fromYaml) }}
{{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $fellows }}
{{- $isWanted := (get $root.Values $role).affinity | default dict | dig "podAntiAffinity" $required list | has $apart }}
{{- range $pods }}
  {{- if and (not $isWanted) (dig "spec" "affinity" "podAntiAffinity" $required list . | has $apart) }}
    {{- fail (printf "cannot raise %s.replicas yet: pod %s still requires a worker node of its own, so a new pod could stay Pending and block the rollout. First upgrade with placement.onePerMachine=false and %s.replicas=%d, and wait for `kubectl -n %s rollout status statefulset/%s-%s`. Then raise %s.replicas" $role .metadata.name $role (len $pods) $root.Release.Namespace (include "millrace.name" $root) $role $role) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Converts a quantity to bytes, because Kubernetes stores 1.5Gi as 1536Mi. */}}
{{- define "millrace.bytes" -}}
{{- $unit := regexFind "[a-zA-Z]*$" . }}
{{- $factors := dict "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 }}
{{- mulf (trimSuffix $unit .) (get $factors $unit | default 1) | int64 }}
{{- end }}

{{/* Validates the configuration keys set by the user: (list $ KEYS). */}}
{{- define "millrace.checkKeys" -}}
{{- $brokers := int (first .).Values.broker.replicas }}
{{- $keys := last . }}
{{- $isDiskless := (first .).Values.diskless }}
{{- range list "log.dirs.ephemeral" "log.diskless.enable" }}
  {{- if and $isDiskless (hasKey $keys .) }}{{ fail (printf "config: %s is managed by the chart with diskless=true; remove it" .) }}{{ end }}
{{- end }}
{{- range list "default.replication.factor" "offsets.topic.replication.factor" "transaction.state.log.replication.factor" }}
  {{- if and (not $isDiskless) (gt (get $keys . | int) $brokers) }}
    {{- fail (printf "config: %s is %s, but broker.replicas is only %d; lower the replication factor, or start from laptop.yaml" . (get $keys .) $brokers) }}
  {{- end }}
{{- end }}
{{- if ((first .).Values.tieredStorage).url }}
  {{- range list "url" "endpoint" "region" "credentials" "access.key.id" "secret.access.key" "session.token" "azure.account" "azure.account.key" "azure.sas.token" "gcs.service.account.key" "s3.addressing" "s3.checksum" "s3.encryption" "s3.kms.key.id" }}
    {{- if hasKey $keys (print "object.store." .) }}{{ fail (printf "config: object.store.%s is managed by the chart and cannot be set; use tieredStorage" .) }}{{ end }}
  {{- end }}
{{- end }}
{{- range $key, $instead := dict "super.users" "use clients.superUsers" "node.id" "it is derived from the pod's ordinal" "controller.quorum.voters" "use controller.replicas" "restart.lease.wait.ms" "use restartLeaseWaitSeconds" }}
  {{- if hasKey $keys $key }}{{ fail (printf "config: %s is managed by the chart and cannot be set; %s" $key $instead) }}{{ end }}
{{- end }}
{{- end }}
