{{- if .Values.monitoring.enabled }}
{{- $metadata := merge (include "millrace.metadata" (list $ "" "monitoring") | fromYaml) (dict "labels" (include "millrace.texts" .Values.monitoring.labels | fromYaml)) }}
{{- $ours := printf "namespace=%q,millrace_cluster=%q" .Release.Namespace (include "millrace.name" .) }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- toYaml $metadata | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "millrace.selector" (list $ "") | nindent 6 }}
  endpoints:
    - port: metrics
      interval: {{ quote .Values.monitoring.interval }}
      relabelings:
        - {action: replace, targetLabel: millrace_cluster, replacement: {{ quote (include "millrace.name" .) }}}
        # The labels that Strimzi's dashboards select on.
        - {action: replace, targetLabel: strimzi_io_cluster, replacement: {{ quote (include "millrace.name" .) }}}
        - {action: replace, targetLabel: strimzi_io_name, replacement: {{ include "millrace.name" . }}-kafka}
        - {action: replace, targetLabel: kubernetes_pod_name, sourceLabels: [__meta_kubernetes_pod_name]}
    - port: scale
      interval: {{ quote .Values.monitoring.interval }}
      relabelings:
        - {action: replace, targetLabel: millrace_cluster, replacement: {{ quote (include "millrace.name" .) }}}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- toYaml $metadata | nindent 2 }}
spec:
  groups:
    - name: millrace
      rules:
        {{- $overdue := eq .Values.tls.source "existing" | ternary (mul 14 86400) (mul .Values.tls.validDays 14400) }}
        {{- $overdue = mul .Values.monitoring.certificateDays 86400 | default $overdue }}
        {{- $alerts := (.Files.Get "monitoring/alerts.yaml" | fromYaml).alerts }}
        {{- $covered := list }}
        {{- range $alerts }}{{ $covered = concat $covered (.findings | default list) }}{{ end }}
        {{- $covered = without $covered "CODE" | uniq | join "|" }}
        {{- range $alerts }}
        {{- if not (or (eq (.only | default "") "servers") (has (print "Millrace" .name) $.Values.monitoring.disabledAlerts)) }}
        - alert: Millrace{{ .name }}
          expr: {{ replace "COVERED" $covered .when | replace "OURS" $ours | replace "BACKUP_AGE_MAX" "26 * 3600" | replace "RENEWAL_OVERDUE" (toString $overdue) | replace "LAG_MAX" (int64 $.Values.monitoring.consumerLag | toString) | replace "LAG_SECONDS_MAX" (int64 $.Values.monitoring.consumerLagSeconds | toString) | replace "BACKLOG_MAX" (int64 $.Values.monitoring.shareGroupLag | toString) | squote }}
          for: {{ replace "HALF_LEASE_WAIT" (print (div $.Values.restartLeaseWaitSeconds 2) "s") .for }}
          labels: {severity: {{ .severity }}, namespace: {{ quote $.Release.Namespace }}, millrace_cluster: {{ quote (include "millrace.name" $) }}}
          {{- $command := print "kubectl -n " $.Release.Namespace " " .command | replace "RELEASE" (include "millrace.name" $) | replace "POD" "{{ $labels.pod }}" }}
          annotations:
            summary: {{ replace "POD" "{{ $labels.pod }}" .summary | replace "CODE" "{{ $labels.code }}" | quote }}
            description: {{ print "To diagnose, run: " $command | quote }}
            {{- with .findings }}
            manual: {{ print "operate/findings.md#" (join ", operate/findings.md#" .) | replace "CODE" "{{ $labels.code }}" | quote }}
            {{- else }}
            manual: {{ quote .manual }}
            {{- end }}
        {{- end }}
        {{- end }}
{{- $panels := list }}
{{- $source := dict "type" "prometheus" "uid" "${source}" }}
{{- $layout := .Files.Get "monitoring/dashboard.yaml" | fromYaml }}
{{- range $kind, $grid := dict "stat" (dict "w" 4 "h" 4 "y" 0) "timeseries" (dict "w" 8 "h" 8 "y" 4) }}
  {{- range $index, $panel := get $layout $kind }}
    {{- $left := mul $index $grid.w }}
    {{- $place := dict "w" $grid.w "h" $grid.h "x" (mod $left 24) "y" (div $left 24 | mul $grid.h | add $grid.y) }}
    {{- $target := dict "refId" "A" "expr" (replace "OURS" $ours $panel.shows) "legendFormat" ($panel.legend | default "{{pod}}") }}
    {{- $steps := list (dict "color" "green" "value" nil) }}
    {{- with $panel.redFrom }}{{ $steps = append $steps (dict "color" "red" "value" .) }}{{ end }}
    {{- $fields := dict "defaults" (dict "unit" ($panel.unit | default "short") "thresholds" (dict "mode" "absolute" "steps" $steps)) }}
    {{- $panels = append $panels (dict "id" (len $panels | add1) "type" $kind "title" $panel.title "datasource" $source "gridPos" $place "targets" (list $target) "fieldConfig" $fields) }}
  {{- end }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- merge (include "millrace.metadata" (list $ "dashboard" "monitoring") | fromYaml) (dict "labels" (include "millrace.texts" .Values.monitoring.dashboardLabels | fromYaml)) | toYaml | nindent 2 }}
data:
  {{ .Release.Namespace }}-{{ include "millrace.name" . }}.json: |
    {
      "title": "Millrace: {{ .Release.Namespace }}/{{ include "millrace.name" . }}",
      "uid": "millrace-{{ sha256sum $ours | trunc 12 }}",
      "schemaVersion": 39,
      "refresh": "30s",
      "time": {"from": "now-1h", "to": "now"},
      "templating": {"list": [{"name": "source", "label": "Data source", "type": "datasource", "query": "prometheus"}]},
      "panels": [
        {{- range $index, $panel := $panels }}{{ if $index }},{{ end }}
        {{ toRawJson $panel }}
        {{- end }}
      ]
    }
{{- end }}
