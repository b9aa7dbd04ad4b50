{{/* `helm test` produces and consumes a record through the client listener, as the admin user if that listener uses SASL. */}}
{{- define "millrace.testPod" -}}
{{- $protocol := .Values.clients.protocol }}
{{- /* An anonymous client may have no permissions, so the test then uses the brokers' listener. */}}
{{- $isAnonymous := and (eq $protocol "PLAINTEXT") .Values.clients.authorization -}}
{{ include "millrace.afterBrokers" . }}
activeDeadlineSeconds: 280
containers:
  - name: test
    {{- include "millrace.container" . | nindent 4 }}
    command: [millrace, kubernetes, test]
    {{- if hasPrefix "SASL" $protocol }}
    args: [--admin=$(ADMIN)]
    {{- end }}
    env:
      - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
      {{- include "millrace.admin" . | nindent 6 }}
      {{- include "millrace.clientOf" ($isAnonymous | ternary (list . 9091 "SSL") (list . 9092 $protocol)) | nindent 6 }}
    resources: {{ toJson .Values.jobResources }}
    volumeMounts:
      - {name: tls, mountPath: /etc/millrace/tls, readOnly: true}
{{- end }}

{{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" "helm.sh/hook-output-log-policy" "hook-failed" }}
{{ include "millrace.job" (list . "test" (dict "backoffLimit" 0 "ttlSecondsAfterFinished" 3600) $hook) }}
