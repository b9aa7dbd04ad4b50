{{- define "millrace.rebalancePod" -}}
{{ include "millrace.afterBrokers" . }}
containers:
  {{- $throttle := print "--throttle=" (int64 .Values.scaleUp.throttle) }}
  {{- include "millrace.step" (list . "rebalance" "kubernetes" "rebalance" "--execute" $throttle) | nindent 2 }}
{{- end }}

{{- if .Values.scaleUp.rebalance }}
{{ include "millrace.job" (list . "rebalance" (dict "backoffLimit" 6) dict) }}
{{- end }}
