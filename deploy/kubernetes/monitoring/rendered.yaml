# Written by deploy/kubernetes/render: change the chart, not this.
---
# Source: millrace/templates/monitoring.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  labels:
    app.kubernetes.io/component: monitoring
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/name: millrace
    grafana_dashboard: "1"
  name: millrace-dashboard
  namespace: millrace
data:
  millrace-millrace.json: |
    {
      "title": "Millrace: millrace/millrace",
      "uid": "millrace-b280d82db917",
      "schemaVersion": 39,
      "refresh": "30s",
      "time": {"from": "now-1h", "to": "now"},
      "templating": {"list": [{"name": "source", "label": "Data source", "type": "datasource", "query": "prometheus"}]},
      "panels": [
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null}]},"unit":"short"}},"gridPos":{"h":4,"w":4,"x":0,"y":0},"id":1,"targets":[{"expr":"sum(kafka_controller_kafkacontroller_activecontrollercount{namespace=\"millrace\",millrace_cluster=\"millrace\"})","legendFormat":"{{pod}}","refId":"A"}],"title":"Active controllers","type":"stat"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null}]},"unit":"short"}},"gridPos":{"h":4,"w":4,"x":4,"y":0},"id":2,"targets":[{"expr":"max(kafka_controller_kafkacontroller_activebrokercount{namespace=\"millrace\",millrace_cluster=\"millrace\"})","legendFormat":"{{pod}}","refId":"A"}],"title":"Active brokers","type":"stat"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null},{"color":"red","value":1}]},"unit":"short"}},"gridPos":{"h":4,"w":4,"x":8,"y":0},"id":3,"targets":[{"expr":"sum(1 - millrace_ready{namespace=\"millrace\",millrace_cluster=\"millrace\"})","legendFormat":"{{pod}}","refId":"A"}],"title":"Nodes not ready","type":"stat"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null},{"color":"red","value":1}]},"unit":"short"}},"gridPos":{"h":4,"w":4,"x":12,"y":0},"id":4,"targets":[{"expr":"max(kafka_controller_kafkacontroller_offlinepartitionscount{namespace=\"millrace\",millrace_cluster=\"millrace\"})","legendFormat":"{{pod}}","refId":"A"}],"title":"Offline partitions","type":"stat"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null},{"color":"red","value":1}]},"unit":"short"}},"gridPos":{"h":4,"w":4,"x":16,"y":0},"id":5,"targets":[{"expr":"sum(kafka_server_replicamanager_underminisrpartitioncount{namespace=\"millrace\",millrace_cluster=\"millrace\"})","legendFormat":"{{pod}}","refId":"A"}],"title":"Under min ISR","type":"stat"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null},{"color":"red","value":1}]},"unit":"short"}},"gridPos":{"h":4,"w":4,"x":20,"y":0},"id":6,"targets":[{"expr":"sum(kafka_server_replicamanager_underreplicatedpartitions{namespace=\"millrace\",millrace_cluster=\"millrace\"})","legendFormat":"{{pod}}","refId":"A"}],"title":"Under-replicated","type":"stat"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null}]},"unit":"cps"}},"gridPos":{"h":8,"w":8,"x":0,"y":4},"id":7,"targets":[{"expr":"rate(kafka_server_brokertopicmetrics_messagesin_total{namespace=\"millrace\",millrace_cluster=\"millrace\",topic=\"\"}[$__rate_interval])","legendFormat":"{{pod}}","refId":"A"}],"title":"Records in","type":"timeseries"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null}]},"unit":"Bps"}},"gridPos":{"h":8,"w":8,"x":8,"y":4},"id":8,"targets":[{"expr":"rate(kafka_server_brokertopicmetrics_bytesin_total{namespace=\"millrace\",millrace_cluster=\"millrace\",topic=\"\"}[$__rate_interval])","legendFormat":"{{pod}}","refId":"A"}],"title":"Bytes in","type":"timeseries"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null}]},"unit":"Bps"}},"gridPos":{"h":8,"w":8,"x":16,"y":4},"id":9,"targets":[{"expr":"rate(kafka_server_brokertopicmetrics_bytesout_total{namespace=\"millrace\",millrace_cluster=\"millrace\",topic=\"\"}[$__rate_interval])","legendFormat":"{{pod}}","refId":"A"}],"title":"Bytes out","type":"timeseries"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null}]},"unit":"ms"}},"gridPos":{"h":8,"w":8,"x":0,"y":12},"id":10,"targets":[{"expr":"kafka_network_requestmetrics_totaltimems{namespace=\"millrace\",millrace_cluster=\"millrace\",request=\"Produce\",quantile=\"0.99\"}","legendFormat":"{{pod}}","refId":"A"}],"title":"Produce, p99","type":"timeseries"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null}]},"unit":"cps"}},"gridPos":{"h":8,"w":8,"x":8,"y":12},"id":11,"targets":[{"expr":"sum by (error) (rate(kafka_network_requestmetrics_errors_total{namespace=\"millrace\",millrace_cluster=\"millrace\",error!=\"NONE\"}[$__rate_interval]))","legendFormat":"{{error}}","refId":"A"}],"title":"Errors","type":"timeseries"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null}]},"unit":"short"}},"gridPos":{"h":8,"w":8,"x":16,"y":12},"id":12,"targets":[{"expr":"kafka_server_socket_server_metrics_connection_count{namespace=\"millrace\",millrace_cluster=\"millrace\"}","legendFormat":"{{pod}}","refId":"A"}],"title":"Connections","type":"timeseries"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null}]},"unit":"short"}},"gridPos":{"h":8,"w":8,"x":0,"y":20},"id":13,"targets":[{"expr":"kafka_server_replicamanager_leadercount{namespace=\"millrace\",millrace_cluster=\"millrace\"}","legendFormat":"{{pod}}","refId":"A"}],"title":"Leaders","type":"timeseries"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null}]},"unit":"short"}},"gridPos":{"h":8,"w":8,"x":8,"y":20},"id":14,"targets":[{"expr":"millrace_replicas_out_of_sync{namespace=\"millrace\",millrace_cluster=\"millrace\"}","legendFormat":"{{pod}}","refId":"A"}],"title":"Replicas out of sync","type":"timeseries"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null}]},"unit":"short"}},"gridPos":{"h":8,"w":8,"x":16,"y":20},"id":15,"targets":[{"expr":"kafka_server_replicafetchermanager_maxlag{namespace=\"millrace\",millrace_cluster=\"millrace\"}","legendFormat":"{{pod}}","refId":"A"}],"title":"Largest lag of a follower, records","type":"timeseries"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null}]},"unit":"short"}},"gridPos":{"h":8,"w":8,"x":0,"y":28},"id":16,"targets":[{"expr":"kafka_server_raftmetrics_current_epoch{namespace=\"millrace\",millrace_cluster=\"millrace\"}","legendFormat":"{{pod}}","refId":"A"}],"title":"Quorum epoch","type":"timeseries"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null}]},"unit":"ms"}},"gridPos":{"h":8,"w":8,"x":8,"y":28},"id":17,"targets":[{"expr":"kafka_server_raftmetrics_commit_latency_avg{namespace=\"millrace\",millrace_cluster=\"millrace\"}","legendFormat":"{{pod}}","refId":"A"}],"title":"Metadata commit latency","type":"timeseries"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null}]},"unit":"s"}},"gridPos":{"h":8,"w":8,"x":16,"y":28},"id":18,"targets":[{"expr":"min by (pod) (millrace_certificate_expiry_timestamp_seconds{namespace=\"millrace\",millrace_cluster=\"millrace\"}) - time()","legendFormat":"{{pod}}","refId":"A"}],"title":"Time until a certificate ends","type":"timeseries"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null}]},"unit":"short"}},"gridPos":{"h":8,"w":8,"x":0,"y":36},"id":19,"targets":[{"expr":"rate(process_cpu_seconds_total{namespace=\"millrace\",millrace_cluster=\"millrace\"}[$__rate_interval])","legendFormat":"{{pod}}","refId":"A"}],"title":"Processors","type":"timeseries"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null}]},"unit":"bytes"}},"gridPos":{"h":8,"w":8,"x":8,"y":36},"id":20,"targets":[{"expr":"process_resident_memory_bytes{namespace=\"millrace\",millrace_cluster=\"millrace\"}","legendFormat":"{{pod}}","refId":"A"}],"title":"Memory","type":"timeseries"},
        {"datasource":{"type":"prometheus","uid":"${source}"},"fieldConfig":{"defaults":{"thresholds":{"mode":"absolute","steps":[{"color":"green","value":null}]},"unit":"percentunit"}},"gridPos":{"h":8,"w":8,"x":16,"y":36},"id":21,"targets":[{"expr":"1 - millrace_log_directory_usable_bytes{namespace=\"millrace\",millrace_cluster=\"millrace\"} / millrace_log_directory_total_bytes{namespace=\"millrace\",millrace_cluster=\"millrace\"}","legendFormat":"{{pod}}","refId":"A"}],"title":"Disk used","type":"timeseries"}
      ]
    }
---
# Source: millrace/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  labels:
    app.kubernetes.io/component: monitoring
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/name: millrace
  name: millrace
  namespace: millrace
spec:
  groups:
    - name: millrace
      rules:
        - alert: MillraceNoActiveController
          expr: '(sum(kafka_controller_kafkacontroller_activecontrollercount{namespace="millrace",millrace_cluster="millrace"}) or vector(0)) != 1'
          for: 1m
          labels: {severity: critical, namespace: "millrace", millrace_cluster: "millrace"}
          annotations:
            summary: "Not exactly one controller is active, so no failed broker is replaced."
            description: "Explained by: kubectl -n millrace exec statefulset/millrace-controller -- millrace status --check"
        - alert: MillraceOfflinePartitions
          expr: 'max(kafka_controller_kafkacontroller_offlinepartitionscount{namespace="millrace",millrace_cluster="millrace"}) > 0'
          for: 1m
          labels: {severity: critical, namespace: "millrace", millrace_cluster: "millrace"}
          annotations:
            summary: "{{ $value }} partitions have no leader."
            description: "Explained by: kubectl -n millrace exec statefulset/millrace-controller -- millrace explain"
        - alert: MillraceUnderMinIsr
          expr: 'sum(kafka_server_replicamanager_underminisrpartitioncount{namespace="millrace",millrace_cluster="millrace"}) > 0'
          for: 1m
          labels: {severity: critical, namespace: "millrace", millrace_cluster: "millrace"}
          annotations:
            summary: "{{ $value }} partitions take no writes with acks=all."
            description: "Explained by: kubectl -n millrace exec statefulset/millrace-controller -- millrace explain"
        - alert: MillraceUnderReplicated
          expr: 'sum(kafka_server_replicamanager_underreplicatedpartitions{namespace="millrace",millrace_cluster="millrace"}) > 0'
          for: 15m
          labels: {severity: warning, namespace: "millrace", millrace_cluster: "millrace"}
          annotations:
            summary: "{{ $value }} partitions lack a replica."
            description: "Explained by: kubectl -n millrace exec statefulset/millrace-controller -- millrace explain"
        - alert: MillraceUncleanElection
          expr: 'increase(kafka_controller_controllerstats_uncleanleaderelections_total{namespace="millrace",millrace_cluster="millrace"}[10m]) > 0'
          for: 0m
          labels: {severity: critical, namespace: "millrace", millrace_cluster: "millrace"}
          annotations:
            summary: "A replica that was not in sync became a leader; records may be lost."
            description: "Explained by: kubectl -n millrace logs {{ $labels.pod }} --since=1h"
        - alert: MillraceNodeDown
          expr: 'up{namespace="millrace",millrace_cluster="millrace"} == 0'
          for: 5m
          labels: {severity: warning, namespace: "millrace", millrace_cluster: "millrace"}
          annotations:
            summary: "{{ $labels.pod }} does not answer."
            description: "Explained by: kubectl -n millrace describe pod {{ $labels.pod }}"
        - alert: MillraceNodeNotReady
          expr: 'millrace_ready{namespace="millrace",millrace_cluster="millrace"} == 0'
          for: 15m
          labels: {severity: warning, namespace: "millrace", millrace_cluster: "millrace"}
          annotations:
            summary: "{{ $labels.pod }} is not ready, and holds up rollouts and drains."
            description: "Explained by: kubectl -n millrace exec {{ $labels.pod }} -- millrace ready"
        - alert: MillraceControllerMissing
          expr: 'count(kafka_server_raftmetrics_number_of_voters{namespace="millrace",millrace_cluster="millrace"}) < max(kafka_server_raftmetrics_number_of_voters{namespace="millrace",millrace_cluster="millrace"})'
          for: 10m
          labels: {severity: warning, namespace: "millrace", millrace_cluster: "millrace"}
          annotations:
            summary: "Fewer controllers run than have a vote."
            description: "Explained by: kubectl -n millrace exec statefulset/millrace-controller -- millrace status --check"
        - alert: MillraceLogDirectoryOffline
          expr: 'kafka_log_logmanager_offlinelogdirectorycount{namespace="millrace",millrace_cluster="millrace"} > 0'
          for: 0m
          labels: {severity: critical, namespace: "millrace", millrace_cluster: "millrace"}
          annotations:
            summary: "A disk of {{ $labels.pod }} has failed."
            description: "Explained by: kubectl -n millrace exec {{ $labels.pod }} -- millrace status --check"
        - alert: MillraceBrokerDiskFilling
          expr: 'millrace_log_directory_usable_bytes{namespace="millrace",millrace_cluster="millrace"} / millrace_log_directory_total_bytes{namespace="millrace",millrace_cluster="millrace"} < 0.15'
          for: 5m
          labels: {severity: warning, namespace: "millrace", millrace_cluster: "millrace"}
          annotations:
            summary: "Less than 15 % of the volume of {{ $labels.pod }} are free."
            description: "Explained by: kubectl -n millrace exec {{ $labels.pod }} -- millrace status"
        - alert: MillraceLogUncleanable
          expr: 'sum by (pod) (kafka_log_logcleanermanager_uncleanable_partitions_count{namespace="millrace",millrace_cluster="millrace"}) > 0'
          for: 15m
          labels: {severity: warning, namespace: "millrace", millrace_cluster: "millrace"}
          annotations:
            summary: "A compacted log of {{ $labels.pod }} cannot be cleaned, and grows."
            description: "Explained by: kubectl -n millrace exec {{ $labels.pod }} -- millrace status --check"
        - alert: MillraceTransactionLate
          expr: 'sum by (pod) (kafka_server_replicamanager_partitionswithlatetransactionscount{namespace="millrace",millrace_cluster="millrace"}) > 0'
          for: 1m
          labels: {severity: warning, namespace: "millrace", millrace_cluster: "millrace"}
          annotations:
            summary: "A transaction at {{ $labels.pod }} is open for longer than any timeout, and readers of committed records wait for it."
            description: "Explained by: kubectl -n millrace exec {{ $labels.pod }} -- millrace status"
        - alert: MillraceControllerDiskFull
          expr: 'millrace_controller_metadata_disk_state{namespace="millrace",millrace_cluster="millrace"} > 0'
          for: 1m
          labels: {severity: critical, namespace: "millrace", millrace_cluster: "millrace"}
          annotations:
            summary: "The volume of {{ $labels.pod }} is full, or nearly."
            description: "Explained by: kubectl -n millrace exec {{ $labels.pod }} -- millrace ready"
        - alert: MillraceCertificateEnds
          expr: 'min by (pod) (millrace_certificate_expiry_timestamp_seconds{namespace="millrace",millrace_cluster="millrace"}) - time() < 5256000'
          for: 10m
          labels: {severity: warning, namespace: "millrace", millrace_cluster: "millrace"}
          annotations:
            summary: "A certificate that {{ $labels.pod }} uses ends soon, and was not renewed."
            description: "Explained by: kubectl -n millrace exec {{ $labels.pod }} -- millrace status --check"
        - alert: MillraceCertificateRefused
          expr: 'millrace_certificate_replacement_refused{namespace="millrace",millrace_cluster="millrace"} > 0'
          for: 5m
          labels: {severity: warning, namespace: "millrace", millrace_cluster: "millrace"}
          annotations:
            summary: "{{ $labels.pod }} does not take its new certificate."
            description: "Explained by: kubectl -n millrace logs {{ $labels.pod }} --since=1h"
---
# Source: millrace/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  labels:
    app.kubernetes.io/component: monitoring
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/name: millrace
  name: millrace
  namespace: millrace
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: millrace
      app.kubernetes.io/instance: "millrace"
  endpoints:
    - port: metrics
      interval: "30s"
      relabelings:
        - {action: replace, targetLabel: millrace_cluster, replacement: "millrace"}
        # What Strimzi's dashboards select by.
        - {action: replace, targetLabel: strimzi_io_cluster, replacement: "millrace"}
        - {action: replace, targetLabel: strimzi_io_name, replacement: millrace-kafka}
        - {action: replace, targetLabel: kubernetes_pod_name, sourceLabels: [__meta_kubernetes_pod_name]}
