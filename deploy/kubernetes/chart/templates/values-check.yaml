{{/* Helm renders templates in reverse alphabetical order, so these checks run before a bad value breaks another template. */}}
{{- if not .Values.provisioning }}
  {{- include "millrace.addDefaults" (list .Values (.Files.Get "defaults.yaml" | fromYaml)) }}
{{- end }}
{{- include "millrace.checkValues" . }}
{{- include "millrace.checkUsers" . }}
{{- include "millrace.checkTieredStorage" . }}
{{- range list "controller" "broker" }}{{ include "millrace.checkChange" (list $ .) }}{{ end }}
