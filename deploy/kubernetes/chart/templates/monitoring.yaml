{{- if .Values.monitoring.enabled }}
{{- $metadata := merge (include "millrace.metadata" (list $ "" "monitoring") | fromYaml) (dict "labels" .Values.monitoring.labels) }}
{{- $ours := printf "namespace=%q,millrace_cluster=%q" .Release.Namespace .Release.Name }}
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
        - {action: replace, targetLabel: millrace_cluster, replacement: {{ quote .Release.Name }}}
        # The labels that Strimzi's dashboards select on.
        - {action: replace, targetLabel: strimzi_io_cluster, replacement: {{ quote .Release.Name }}}
        - {action: replace, targetLabel: strimzi_io_name, replacement: {{ .Release.Name }}-kafka}
        - {action: replace, targetLabel: kubernetes_pod_name, sourceLabels: [__meta_kubernetes_pod_name]}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- toYaml $metadata | nindent 2 }}
spec:
  groups:
    - name: millrace
      rules:
        {{- range (.Files.Get "monitoring/alerts.yaml" | fromYaml).alerts }}
        - alert: Millrace{{ .name }}
          expr: {{ replace "OURS" $ours .when | replace "RENEWAL_OVERDUE" (mul $.Values.tls.validDays 14400 | toString) | squote }}
          for: {{ .for }}
          labels: {severity: {{ .severity }}, namespace: {{ quote $.Release.Namespace }}, millrace_cluster: {{ quote $.Release.Name }}}
          {{- $command := print "kubectl -n " $.Release.Namespace " " .command | replace "RELEASE" $.Release.Name | replace "POD" "{{ $labels.pod }}" }}
          annotations:
            summary: {{ replace "POD" "{{ $labels.pod }}" .summary | quote }}
            description: {{ print "To diagnose, run: " $command | quote }}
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
  {{- merge (include "millrace.metadata" (list $ "dashboard" "monitoring") | fromYaml) (dict "labels" .Values.monitoring.dashboardLabels) | toYaml | nindent 2 }}
data:
  {{ .Release.Namespace }}-{{ .Release.Name }}.json: |
    {
      "title": "Millrace: {{ .Release.Namespace }}/{{ .Release.Name }}",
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
