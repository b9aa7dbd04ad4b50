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
  {{- $scheme := .url | default "" | splitList "://" | first }}
  {{- $modes := dict "s3" (list "static" "web-identity" "container" "instance") "az" (list "static" "web-identity" "instance") "gs" (list "static" "instance") }}
  {{- $secretKeys := dict "s3" "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY" "az" "AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN" "gs" "key.json" }}
  {{- $hasS3Options := or .region .addressing .checksum .encryption .kmsKeyId }}
  {{- if not .url }}
    {{- if or .endpoint $mode .existingSecret .account $hasS3Options }}
      {{- fail "tieredStorage.url is required with the other tieredStorage values: set it to s3://BUCKET/PREFIX" }}
    {{- end }}
  {{- else if not (regexMatch "^(s3|az|gs)://[A-Za-z0-9._-]{3,}(/[^?#]*)?$" .url) }}
    {{- fail "tieredStorage.url must be s3://BUCKET, az://CONTAINER or gs://BUCKET, with an optional /PREFIX; a server's address belongs in tieredStorage.endpoint" }}
  {{- else if and .endpoint (not (regexMatch "^https?://[^@?#\\s]+$" (toString .endpoint))) }}
    {{- fail "tieredStorage.endpoint must be https://HOST or http://HOST, with an optional :PORT and without credentials" }}
  {{- else if and (eq $scheme "s3") (not (or .region .endpoint)) }}
    {{- fail "tieredStorage.region is required for Amazon S3; for another server, set tieredStorage.endpoint" }}
  {{- else if and (ne $scheme "s3") $hasS3Options }}
    {{- fail "tieredStorage.region, addressing, checksum, encryption and kmsKeyId apply only to an s3:// URL; remove them" }}
  {{- else if ne (eq $scheme "az") (not (empty .account)) }}
    {{- fail "tieredStorage.account is required with an az:// URL, and applies to no other: it names the storage account" }}
  {{- else if and .kmsKeyId (not (hasPrefix "aws:kms" (.encryption | default ""))) }}
    {{- fail "tieredStorage.kmsKeyId needs tieredStorage.encryption=aws:kms" }}
  {{- else if not (has $mode (get $modes $scheme)) }}
    {{- fail (printf "tieredStorage.credentials is required: for %s://, set it to one of %s" $scheme (join ", " (get $modes $scheme))) }}
  {{- else if and (eq $mode "static") (not .existingSecret) }}
    {{- fail (print "tieredStorage.existingSecret is required with static credentials: name a Secret with " (get $secretKeys $scheme)) }}
  {{- else if and (ne $mode "static") .existingSecret }}
    {{- fail "tieredStorage.existingSecret needs tieredStorage.credentials=static; remove it for the other modes" }}
  {{- else if and (eq $mode "web-identity") (not (or $broker.serviceAccountAnnotations $broker.envFrom (regexMatch "AWS_ROLE_ARN|AZURE_CLIENT_ID" (toJson $broker.env)))) }}
    {{- fail "tieredStorage.credentials=web-identity needs a role: set eks.amazonaws.com/role-arn or azure.workload.identity/client-id in broker.serviceAccountAnnotations, or the variables of that identity in broker.env" }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The store's keys are variables instead of arguments, so that `kubectl exec POD -- millrace store check` sees them too. */}}
{{- define "millrace.storeEnvironment" -}}
{{- $store := . }}
{{- range $value, $key := dict "url" "URL" "endpoint" "ENDPOINT" "region" "REGION" "credentials" "CREDENTIALS" "account" "AZURE_ACCOUNT" "addressing" "S3_ADDRESSING" "checksum" "S3_CHECKSUM" "encryption" "S3_ENCRYPTION" "kmsKeyId" "S3_KMS_KEY_ID" }}
{{- with get $store $value }}
- {name: MILLRACE_CONF_OBJECT_STORE_{{ $key }}, value: {{ replace "$" "$$" . | quote }}}
{{- end }}
{{- end }}
{{- with .existingSecret }}
{{- if hasPrefix "az://" $store.url }}
- {name: MILLRACE_CONF_OBJECT_STORE_AZURE_ACCOUNT_KEY, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: AZURE_STORAGE_KEY, optional: true}}}
- {name: MILLRACE_CONF_OBJECT_STORE_AZURE_SAS_TOKEN, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: AZURE_STORAGE_SAS_TOKEN, optional: true}}}
{{- else if hasPrefix "gs://" $store.url }}
- {name: MILLRACE_CONF_OBJECT_STORE_GCS_SERVICE_ACCOUNT_KEY, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: key.json}}}
{{- else }}
- {name: MILLRACE_CONF_OBJECT_STORE_ACCESS_KEY_ID, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: AWS_ACCESS_KEY_ID}}}
- {name: MILLRACE_CONF_OBJECT_STORE_SECRET_ACCESS_KEY, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: AWS_SECRET_ACCESS_KEY}}}
- {name: MILLRACE_CONF_OBJECT_STORE_SESSION_TOKEN, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: AWS_SESSION_TOKEN, optional: true}}}
{{- end }}
{{- end }}
{{- end }}

{{/* Azure's webhook gives a token only to pods with this label. */}}
{{- define "millrace.storeLabels" -}}
{{- if and (hasPrefix "az://" (.url | default "")) (eq (.credentials | default "") "web-identity") }}
azure.workload.identity/use: "true"
{{- end }}
{{- end }}
