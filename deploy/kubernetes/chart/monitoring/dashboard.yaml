# Dashboard panels: one row of six stats, then graphs, three per row. OURS is the label selector of this cluster.
stat:
  - title: Active controllers
    shows: sum(kafka_controller_kafkacontroller_activecontrollercount{OURS})
  - title: Active brokers
    shows: max(kafka_controller_kafkacontroller_activebrokercount{OURS})
  - title: Nodes not ready
    shows: sum(1 - millrace_ready{OURS})
    redFrom: 1
  - title: Offline partitions
    shows: max(kafka_controller_kafkacontroller_offlinepartitionscount{OURS})
    redFrom: 1
  - title: Under min ISR
    shows: sum(kafka_server_replicamanager_underminisrpartitioncount{OURS})
    redFrom: 1
  - title: Under-replicated
    shows: sum(kafka_server_replicamanager_underreplicatedpartitions{OURS})
    redFrom: 1
timeseries:
  - title: Records in
    shows: rate(kafka_server_brokertopicmetrics_messagesin_total{OURS,topic=""}[$__rate_interval])
    unit: cps
  - title: Bytes in
    shows: rate(kafka_server_brokertopicmetrics_bytesin_total{OURS,topic=""}[$__rate_interval])
    unit: Bps
  - title: Bytes out
    shows: rate(kafka_server_brokertopicmetrics_bytesout_total{OURS,topic=""}[$__rate_interval])
    unit: Bps
  - title: Produce latency, p99
    shows: kafka_network_requestmetrics_totaltimems{OURS,request="Produce",quantile="0.99"}
    unit: ms
  - title: Errors
    shows: sum by (error) (rate(kafka_network_requestmetrics_errors_total{OURS,error!="NONE"}[$__rate_interval]))
    legend: "{{error}}"
    unit: cps
  - title: Connections
    shows: kafka_server_socket_server_metrics_connection_count{OURS}
  - title: Leaders
    shows: kafka_server_replicamanager_leadercount{OURS}
  - title: Replicas out of sync
    shows: millrace_replicas_out_of_sync{OURS}
  - title: Maximum follower lag, records
    shows: kafka_server_replicafetchermanager_maxlag{OURS}
  - title: Consumer lag, records
    shows: topk(20, max by (group, topic) (millrace_consumer_group_lag{OURS}))
    legend: "{{group}}: {{topic}}"
  - title: Consumer lag, time
    shows: topk(20, max by (group, topic) (millrace_consumer_group_lag_seconds{OURS}))
    legend: "{{group}}: {{topic}}"
    unit: s
  - title: Share group lag, records
    shows: topk(20, max by (group, topic) (millrace_share_group_lag{OURS}))
    legend: "{{group}}: {{topic}}"
  - title: Partitions at min ISR
    shows: kafka_server_replicamanager_atminisrpartitioncount{OURS}
  - title: Quorum epoch
    shows: kafka_server_raftmetrics_current_epoch{OURS}
  - title: Metadata commit latency
    shows: kafka_server_raftmetrics_commit_latency_avg{OURS}
    unit: ms
  - title: Time until certificate expiry
    shows: min by (pod) (millrace_certificate_expiry_timestamp_seconds{OURS}) - time()
    unit: s
  - title: CPU usage, cores
    shows: rate(process_cpu_seconds_total{OURS}[$__rate_interval])
  - title: Memory
    shows: process_resident_memory_bytes{OURS}
    unit: bytes
  - title: Disk used
    shows: 1 - millrace_log_directory_usable_bytes{OURS} / millrace_log_directory_total_bytes{OURS}
    unit: percentunit
