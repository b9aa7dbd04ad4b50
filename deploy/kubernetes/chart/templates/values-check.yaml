{{/* Helm renders templates in reverse alphabetical order, so these checks run before a bad value breaks another template. */}}
{{- $defaults := .Files.Get "defaults.yaml" | fromYaml }}
{{- if not .Values.provisioning }}
  {{- include "millrace.addDefaults" (list .Values $defaults) }}
{{- end }}
{{- /* The values of a chart that had `provisioning` lack only these. Any other missing key was removed by the user. */}}
{{- include "millrace.addDefaults" (list .Values.external (pick $defaults.external "tlsRoute")) }}
{{- include "millrace.addDefaults" (list .Values.monitoring (pick $defaults.monitoring "consumerLagSeconds" "shareGroupLag")) }}
{{- include "millrace.addDefaults" (list .Values.provisioning (pick $defaults.provisioning "policies" "subjects" "schemaFiles")) }}
{{- include "millrace.checkRoutes" . }}
{{- include "millrace.checkValues" . }}
{{- include "millrace.checkUsers" . }}
{{- include "millrace.checkSubjects" . }}
{{- include "millrace.checkTieredStorage" . }}
{{- range list "controller" "broker" }}{{ include "millrace.checkChange" (list $ .) }}{{ end }}
