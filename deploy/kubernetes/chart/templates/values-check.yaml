{{/* Helm renders templates in reverse alphabetical order, so these checks run before a bad value breaks another template. */}}
{{- if not .Values.provisioning }}
  {{- fail "the defaults of this chart version are missing; upgrade with --reset-then-reuse-values instead of --reuse-values" }}
{{- end }}
{{- include "millrace.checkValues" . }}
{{- include "millrace.checkUsers" . }}
{{- range list "controller" "broker" }}{{ include "millrace.checkChange" (list $ .) }}{{ end }}
