{{/* A hook that validates the configuration keys with the new image, before Helm changes anything. */}}
{{- define "millrace.checkPod" -}}
containers:
  {{- range list "broker" "controller" }}
  - name: {{ . }}
    {{- include "millrace.container" $ | nindent 4 }}
    command: [millrace, kubernetes, check]
    args:
      {{- include "millrace.arguments" (list $ .) | trim | nindent 6 }}
    env: [{name: NAMESPACE, value: check}, {name: POD, value: check}, {name: ORDINAL, value: "0"}, {name: ADMIN, value: check}]
    resources: {{ toJson $.Values.jobResources }}
  {{- end }}
{{- end }}

{{- $added := omit .Values.config "default.replication.factor" "offsets.topic.replication.factor" "min.insync.replicas" "auto.create.topics.enable" }}
{{- if and .Values.checkConfig (or $added .Values.broker.config .Values.controller.config) }}
{{- $hook := dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" "helm.sh/hook-output-log-policy" "hook-failed" }}
{{ include "millrace.job" (list . "check" (dict "backoffLimit" 0 "activeDeadlineSeconds" 280 "ttlSecondsAfterFinished" 3600) $hook) }}
{{- end }}
