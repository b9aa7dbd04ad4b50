{{/* Tiered storage. After `helm upgrade --reuse-values`, `tieredStorage` or any of its keys may be missing. */}}

{{- define "millrace.checkTieredStorage" -}}
{{- $broker := .Values.broker }}
{{- if and .Values.diskless (not (.Values.tieredStorage).url) }}
  {{- fail "diskless=true needs a bucket: set tieredStorage.url to s3://BUCKET/PREFIX" }}
{{- end }}
{{- if and .Values.diskless (or $broker.volume.storageClass (gt (int $broker.volume.count) 1)) }}
  {{- fail "with diskless=true, a broker has one emptyDir: remove broker.volume.count and broker.volume.storageClass" }}
{{- end }}
{{- with .Values.tieredStorage }}
  {{- $mode := .credentials | default "" }}
  {{- if not .url }}
    {{- if or .endpoint .region $mode .existingSecret }}
      {{- fail "tieredStorage.url is required with the other tieredStorage values: set it to s3://BUCKET/PREFIX" }}
    {{- end }}
  {{- else if not (regexMatch "^s3://[A-Za-z0-9._-]{3,}(/[^?#]*)?$" .url) }}
    {{- fail "tieredStorage.url must be s3://BUCKET or s3://BUCKET/PREFIX; a server's address belongs in tieredStorage.endpoint" }}
  {{- else if and .endpoint (not (regexMatch "^https?://[^@?#\\s]+$" (toString .endpoint))) }}
    {{- fail "tieredStorage.endpoint must be https://HOST or http://HOST, with an optional :PORT and without credentials" }}
  {{- else if not (or .region .endpoint) }}
    {{- fail "tieredStorage.region is required for Amazon S3; for another server, set tieredStorage.endpoint" }}
  {{- else if not $mode }}
    {{- fail "tieredStorage.credentials is required: set it to static, web-identity, container or instance" }}
  {{- else if and (eq $mode "static") (not .existingSecret) }}
    {{- fail "tieredStorage.existingSecret is required with static credentials: name a Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY" }}
  {{- else if and (ne $mode "static") .existingSecret }}
    {{- fail "tieredStorage.existingSecret needs tieredStorage.credentials=static; remove it for the other modes" }}
  {{- else if and (eq $mode "web-identity") (not (or $broker.serviceAccountAnnotations $broker.envFrom (contains "AWS_ROLE_ARN" (toJson $broker.env)))) }}
    {{- fail "tieredStorage.credentials=web-identity needs a role: set eks.amazonaws.com/role-arn in broker.serviceAccountAnnotations, or AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE in broker.env" }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The store's keys are variables instead of arguments, so that `kubectl exec POD -- millrace store check` sees them too. */}}
{{- define "millrace.storeEnvironment" -}}
{{- range $key, $value := pick . "url" "endpoint" "region" "credentials" }}
{{- if $value }}
- {name: MILLRACE_CONF_OBJECT_STORE_{{ upper $key }}, value: {{ replace "$" "$$" $value | quote }}}
{{- end }}
{{- end }}
{{- with .existingSecret }}
- {name: MILLRACE_CONF_OBJECT_STORE_ACCESS_KEY_ID, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: AWS_ACCESS_KEY_ID}}}
- {name: MILLRACE_CONF_OBJECT_STORE_SECRET_ACCESS_KEY, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: AWS_SECRET_ACCESS_KEY}}}
- {name: MILLRACE_CONF_OBJECT_STORE_SESSION_TOKEN, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: AWS_SESSION_TOKEN, optional: true}}}
{{- end }}
{{- end }}
