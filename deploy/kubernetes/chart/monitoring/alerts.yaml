# The alert rules. OURS selects this cluster's series; `command` follows `kubectl -n NAMESPACE` and explains the alert.
# RENEWAL_OVERDUE is a sixth of a certificate's time, in seconds: it is renewed when a third is left.
alerts:
  - name: NoActiveController
    when: (sum(kafka_controller_kafkacontroller_activecontrollercount{OURS}) or vector(0)) != 1
    for: 1m
    severity: critical
    summary: Not exactly one controller is active, so no failed broker is replaced.
    command: exec statefulset/RELEASE-controller -- millrace status --check
  - name: OfflinePartitions
    when: max(kafka_controller_kafkacontroller_offlinepartitionscount{OURS}) > 0
    for: 1m
    severity: critical
    summary: "{{ $value }} partitions have no leader."
    command: exec statefulset/RELEASE-controller -- millrace explain
  - name: UnderMinIsr
    when: sum(kafka_server_replicamanager_underminisrpartitioncount{OURS}) > 0
    for: 1m
    severity: critical
    summary: "{{ $value }} partitions take no writes with acks=all."
    command: exec statefulset/RELEASE-controller -- millrace explain
  - name: UnderReplicated
    when: sum(kafka_server_replicamanager_underreplicatedpartitions{OURS}) > 0
    for: 15m
    severity: warning
    summary: "{{ $value }} partitions lack a replica."
    command: exec statefulset/RELEASE-controller -- millrace explain
  - name: UncleanElection
    when: increase(kafka_controller_controllerstats_uncleanleaderelections_total{OURS}[10m]) > 0
    for: 0m
    severity: critical
    summary: A replica that was not in sync became a leader; records may be lost.
    command: logs POD --since=1h
  - name: NodeDown
    when: up{OURS} == 0
    for: 5m
    severity: warning
    summary: POD does not answer.
    command: describe pod POD
  - name: NodeNotReady
    when: millrace_ready{OURS} == 0
    for: 15m
    severity: warning
    summary: POD is not ready, and holds up rollouts and drains.
    command: exec POD -- millrace ready
  - name: ControllerMissing
    when: count(kafka_server_raftmetrics_number_of_voters{OURS}) < max(kafka_server_raftmetrics_number_of_voters{OURS})
    for: 10m
    severity: warning
    summary: Fewer controllers run than have a vote.
    command: exec statefulset/RELEASE-controller -- millrace status --check
  - name: LogDirectoryOffline
    when: kafka_log_logmanager_offlinelogdirectorycount{OURS} > 0
    for: 0m
    severity: critical
    summary: A disk of POD has failed.
    command: exec POD -- millrace status --check
  - name: BrokerDiskFilling
    when: millrace_log_directory_usable_bytes{OURS} / millrace_log_directory_total_bytes{OURS} < 0.15
    for: 5m
    severity: warning
    summary: Less than 15 % of the volume of POD are free.
    command: exec POD -- millrace status
  - name: LogUncleanable
    when: sum by (pod) (kafka_log_logcleanermanager_uncleanable_partitions_count{OURS}) > 0
    for: 15m
    severity: warning
    summary: A compacted log of POD cannot be cleaned, and grows.
    command: exec POD -- millrace status --check
  - name: TransactionLate
    when: sum by (pod) (kafka_server_replicamanager_partitionswithlatetransactionscount{OURS}) > 0
    for: 1m
    severity: warning
    summary: A transaction at POD is open for longer than any timeout, and readers of committed records wait for it.
    command: exec POD -- millrace status
  - name: ControllerDiskFull
    when: millrace_controller_metadata_disk_state{OURS} > 0
    for: 1m
    severity: critical
    summary: The volume of POD is full, or nearly.
    command: exec POD -- millrace ready
  - name: CertificateEnds
    when: min by (pod) (millrace_certificate_expiry_timestamp_seconds{OURS}) - time() < RENEWAL_OVERDUE
    for: 10m
    severity: warning
    summary: A certificate that POD uses ends soon, and was not renewed.
    command: exec POD -- millrace status --check
  - name: CertificateRefused
    when: millrace_certificate_replacement_refused{OURS} > 0
    for: 5m
    severity: warning
    summary: POD does not take its new certificate.
    command: logs POD --since=1h
