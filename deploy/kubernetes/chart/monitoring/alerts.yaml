# Alert rules, for the chart and for `millrace cluster init`, which has values of its own for the placeholders. `only` limits one to either.
# OURS is the label selector of this cluster. `command` is appended to `kubectl -n NAMESPACE` to diagnose the alert. On servers, the
# command is `onServers`, or else the part after `--`.
# RENEWAL_OVERDUE is monitoring.certificateDays in seconds, and LAG_MAX is monitoring.consumerLag.
# LAG_SECONDS_MAX is monitoring.consumerLagSeconds, and BACKLOG_MAX is monitoring.shareGroupLag.
# HALF_LEASE_WAIT is half of restartLeaseWaitSeconds. BACKUP_AGE_MAX is 26 hours, as in `millrace cluster check`.
# `findings` has the codes that an alert stands for, and links it to their sections of operate/findings.md. CODE is the label `code`.
# An alert without `findings` names its section of the manual in `manual`.
# COVERED matches all codes in those lists, so that a problem raises one alert and disabling that alert silences it.
alerts:
  - name: NoActiveController
    findings: [quorum-leaderless]
    when: (sum(kafka_controller_kafkacontroller_activecontrollercount{OURS}) or vector(0)) != 1
    for: 1m
    severity: critical
    summary: The number of active controllers is not 1, so leadership cannot move away from a failed broker.
    # Without a ready pod, kubectl may choose one on a dead node every time. The reader can change a number.
    command: exec RELEASE-controller-0 -- millrace status --check
  - name: OfflinePartitions
    findings: [partition-leaderless]
    when: max(kafka_controller_kafkacontroller_offlinepartitionscount{OURS}) > 0
    for: 1m
    severity: critical
    summary: "{{ $value }} partitions have no leader."
    command: exec statefulset/RELEASE-controller -- millrace explain
  - name: UnderMinIsr
    findings: [partition-under-min-isr]
    when: sum(kafka_server_replicamanager_underminisrpartitioncount{OURS}) > 0
    for: 1m
    severity: critical
    summary: "{{ $value }} partitions are below min.insync.replicas and reject writes with acks=all."
    command: exec statefulset/RELEASE-controller -- millrace explain
  - name: AtMinIsr
    manual: concepts/guarantees.md#durability
    # A partition with all its replicas in the ISR is as its owner has configured it. `millrace cluster check` reports those.
    when: count(kafka_cluster_partition_atminisr{OURS,topic!=""} == 1 and kafka_cluster_partition_underreplicated{OURS} == 1) > 0
    for: 5m
    severity: warning
    summary: Partitions are at min.insync.replicas, so the next failure of a replica stops their writes with acks=all.
    command: exec statefulset/RELEASE-controller -- millrace explain
  - name: UnderReplicated
    findings: [partition-under-replicated]
    when: sum(kafka_server_replicamanager_underreplicatedpartitions{OURS}) > 0
    for: 15m
    severity: warning
    summary: "{{ $value }} partitions are under-replicated."
    command: exec statefulset/RELEASE-controller -- millrace explain
  - name: UncleanElection
    manual: concepts/failover.md#election-order
    when: increase(kafka_controller_controllerstats_uncleanleaderelections_total{OURS}[10m]) > 0
    for: 0m
    severity: critical
    summary: An unclean leader election chose an out-of-sync replica; records may have been lost.
    command: logs POD --since=1h
    onServers: ssh HOST sudo journalctl -u millrace-ROLE --since=-1h
  - name: NodeDown
    manual: operate/monitoring.md#scrape-the-nodes
    when: up{OURS,endpoint!="scale"} == 0
    for: 5m
    severity: warning
    summary: POD does not respond to metrics scrapes.
    command: describe pod POD
    onServers: ssh HOST sudo journalctl -u millrace-ROLE -n 100
  - name: NodeNotReady
    findings: [broker-catching-up]
    when: millrace_ready{OURS} == 0
    for: 15m
    severity: warning
    summary: POD is not ready, which blocks rolling restarts.
    command: exec POD -- millrace ready
    onServers: millrace ready POD
  - name: ControllerMissing
    findings: [controller-down]
    when: count(kafka_server_raftmetrics_number_of_voters{OURS}) < max(kafka_server_raftmetrics_number_of_voters{OURS})
    for: 10m
    severity: warning
    summary: At least one voter of the controller quorum is not running.
    command: exec statefulset/RELEASE-controller -- millrace status --check
  - name: BrokerMissing
    findings: [broker-fenced]
    when: min by (broker) (kafka_controller_kafkacontroller_brokerregistrationstate{OURS}) == 10
    for: 5m
    severity: warning
    summary: Broker {{ $labels.broker }} is fenced. It is not running, or cannot reach the controllers.
    command: describe pod RELEASE-broker-{{ $labels.broker }}
    onServers: millrace status --check
  - name: RestartLeaseHeld
    findings: [node-restarting]
    when: max(millrace_controller_restart_leases{OURS}) > 0
    for: 30m
    severity: warning
    summary: Restart leases have been held for 30 minutes without a break. A restarted node may not have caught up.
    command: exec statefulset/RELEASE-controller -- millrace roll plan
  - name: RestartBlocked
    findings: [restart-waiting]
    when: max(millrace_controller_restart_lease_waiters{OURS}) > 0
    for: HALF_LEASE_WAIT
    severity: critical
    summary: A terminating node is waiting for the restart lease. It will stop without the lease when the wait times out.
    command: exec statefulset/RELEASE-controller -- millrace roll plan
  - name: ScaleDownBlocked
    only: kubernetes
    findings: [scale-down-blocked]
    when: millrace_scale_down_blocked{OURS} > 0
    for: 1m
    severity: critical
    summary: A scale-down cannot drain POD. Kubernetes will kill it with its replicas when its grace period ends.
    command: logs POD -c scale
  - name: ConsumerLag
    manual: operate/monitoring.md#consumer-lag
    when: max by (group, topic) (millrace_consumer_group_lag{OURS}) > LAG_MAX
    for: 15m
    severity: warning
    summary: The group {{ $labels.group }} is {{ $value }} records behind in the topic {{ $labels.topic }}.
    command: exec statefulset/RELEASE-broker -- millrace group describe GROUP
  - name: ConsumerLagSeconds
    manual: operate/monitoring.md#consumer-lag
    when: max by (group, topic) (millrace_consumer_group_lag_seconds{OURS}) > LAG_SECONDS_MAX
    for: 5m
    severity: warning
    summary: The group {{ $labels.group }} is {{ $value | humanizeDuration }} behind in the topic {{ $labels.topic }}.
    command: exec statefulset/RELEASE-broker -- millrace group describe GROUP
  - name: ShareGroupLag
    manual: develop/share-groups.md#find-out-why-a-queue-is-stuck
    when: max by (group, topic) (millrace_share_group_lag{OURS}) > BACKLOG_MAX
    for: 15m
    severity: warning
    summary: The share group {{ $labels.group }} has {{ $value }} unfinished records in the topic {{ $labels.topic }}.
    command: exec statefulset/RELEASE-broker -- millrace group describe GROUP
  - name: ShareGroupWithoutMembers
    manual: develop/share-groups.md#find-out-why-a-queue-is-stuck
    when: max by (group, topic) (millrace_share_group_lag{OURS}) > 0 and on (group) max by (group) (millrace_share_group_members{OURS}) == 0
    for: 15m
    severity: warning
    summary: The share group {{ $labels.group }} has no members, and {{ $value }} unfinished records in the topic {{ $labels.topic }}.
    command: exec statefulset/RELEASE-broker -- millrace group describe GROUP
  - name: LagUnknown
    manual: operate/monitoring.md#cost-and-limits
    when: millrace_consumer_group_lag_series_unknown{OURS} + millrace_consumer_group_lag_seconds_series_unknown{OURS} + millrace_share_group_lag_series_unknown{OURS} > 0
    for: 30m
    severity: warning
    summary: POD cannot measure the lag of some groups, so their lag alerts cannot fire.
    command: exec POD -- millrace status --check
  - name: LagOmitted
    manual: operate/monitoring.md#cost-and-limits
    # A broker omits the series without lag first, so one with lag can be missing only if every exported one has lag.
    when: (millrace_consumer_group_lag_series_omitted{OURS} > 0 and on (pod) min by (pod) (millrace_consumer_group_lag{OURS}) > 0) or (millrace_share_group_lag_series_omitted{OURS} > 0 and on (pod) min by (pod) (millrace_share_group_lag{OURS}) > 0)
    for: 30m
    severity: warning
    summary: POD has more lagging groups than it exports, so a stopped group may raise no lag alert.
    command: exec POD -- millrace group list
  - name: LogDirectoryOffline
    findings: [log-dir-offline]
    when: kafka_log_logmanager_offlinelogdirectorycount{OURS} > 0
    for: 0m
    severity: critical
    summary: A log directory of POD is offline after a disk failure.
    command: exec POD -- millrace status --check
  - name: ReplicaDamaged
    findings: [replica-damaged, replica-repairing]
    # The gauge leaves out a damaged replica that can still read all of its records.
    when: max by (pod) (millrace_broker_damaged_replicas{OURS} or millrace_findings{OURS,code=~"replica-damaged|replica-repairing"}) > 0
    for: 5m
    severity: critical
    summary: A replica on POD stays damaged, so some records have one copy less, or none.
    command: exec POD -- millrace status --check
  - name: DiskDamaging
    findings: [disk-damaging]
    when: max by (pod) (millrace_findings{OURS,code="disk-damaging"}) > 0
    for: 0m
    severity: warning
    summary: The disk of POD has damaged several files within a day, and may be failing.
    command: exec POD -- millrace status
  - name: BrokerDiskFilling
    manual: operate/disks.md#a-full-disk
    when: millrace_log_directory_usable_bytes{OURS} / millrace_log_directory_total_bytes{OURS} < 0.15
    for: 5m
    severity: warning
    summary: The disk of POD has less than 15 % free space.
    command: exec POD -- millrace status
  - name: LogUncleanable
    findings: [log-uncleanable]
    when: sum by (pod) (kafka_log_logcleanermanager_uncleanable_partitions_count{OURS}) > 0
    for: 15m
    severity: warning
    summary: A log on POD cannot be compacted and keeps growing.
    command: exec POD -- millrace status --check
  - name: CleanupStalled
    manual: operate/disks.md#stalled-cleanups
    when: max by (pod) (millrace_broker_stalls{OURS}) > 0
    for: 15m
    severity: warning
    summary: A cleanup or a move between log directories on POD makes no progress.
    command: exec POD -- millrace status --check
  - name: ObjectStoreFailing
    findings: [object-store-failing]
    when: max by (pod) (millrace_broker_object_store_failing{OURS}) > 0
    for: 5m
    severity: warning
    summary: POD cannot use the object store, so its disk fills up and old records cannot be read.
    command: exec POD -- millrace store check
  - name: RemoteLogUnusable
    findings: [object-store-failing]
    when: sum by (pod) (millrace_broker_remote_log_problems{OURS}) > 0
    for: 5m
    severity: critical
    summary: A remote log on POD cannot be read or extended.
    command: exec POD -- millrace status --check
  - name: Outage
    findings: [partition-outage, listener-failing]
    when: sum by (pod) (millrace_broker_outages{OURS}) > 0
    for: 1m
    severity: critical
    summary: POD fails to serve the clients of a partition, a coordinator or a listener.
    command: exec POD -- millrace status --check
  - name: UnacknowledgedLoss
    findings: [records-lost]
    when: max(millrace_controller_unacknowledged_losses{OURS}) > 0
    for: 0m
    severity: warning
    summary: An election, a restore or a damaged log has lost or may have lost records.
    command: exec statefulset/RELEASE-controller -- millrace loss list
  - name: MirrorNotFollowing
    findings: [mirror-failing]
    when: sum by (pod) (millrace_broker_mirror_problems{OURS}) > 0
    for: 5m
    severity: warning
    summary: A mirror on POD does not follow its source.
    command: exec POD -- millrace mirror status
  - name: MirrorLag
    manual: operate/mirrors.md#watch-the-standby
    when: max by (mirror) (millrace_broker_mirror_lag_seconds{OURS}) > 300
    for: 5m
    severity: warning
    summary: The mirror {{ $labels.mirror }} is {{ $value | humanizeDuration }} behind, and a promotion would lose those records.
    command: exec statefulset/RELEASE-broker -- millrace mirror status
  - name: TransactionLate
    manual: develop/transactions.md#blocked-consumers
    when: sum by (pod) (kafka_server_replicamanager_partitionswithlatetransactionscount{OURS}) > 0
    for: 1m
    severity: warning
    summary: A transaction on POD has been open longer than the maximum timeout and blocks read_committed consumers.
    command: exec POD -- millrace status
  - name: ControllerDiskFull
    findings: [controller-disk-full]
    when: millrace_controller_metadata_disk_state{OURS} > 0
    for: 1m
    severity: critical
    summary: The metadata disk of POD is full or nearly full.
    command: exec POD -- millrace ready
    onServers: millrace ready POD
  - name: CertificateEnds
    findings: [certificate-expiring]
    when: min by (pod) (millrace_certificate_expiry_timestamp_seconds{OURS}) - time() < RENEWAL_OVERDUE
    for: 10m
    severity: warning
    summary: A certificate of POD expires soon and has not been renewed.
    command: exec POD -- millrace status --check
  - name: CertificateRefused
    manual: production/tls.md#renew-certificates
    when: millrace_certificate_replacement_refused{OURS} > 0
    for: 5m
    severity: warning
    summary: POD rejected its new certificate.
    command: logs POD --since=1h
    onServers: ssh HOST sudo journalctl -u millrace-ROLE --since=-1h
  - name: BackupStale
    findings: [backup-missing]
    # A controller that was down has missed a backup, so the newest one counts.
    when: min(millrace_controller_backup_age_seconds{OURS}) > BACKUP_AGE_MAX
    for: 15m
    severity: warning
    summary: The last metadata backup was taken {{ $value | humanizeDuration }} ago.
    command: describe cronjob RELEASE-backup
    onServers: sudo journalctl -u millrace-backup -n 100, on a machine with a controller
  - name: BackupMissing
    only: servers
    findings: [backup-missing]
    when: count(kafka_server_raftmetrics_number_of_voters{OURS}) unless count(millrace_controller_backup_age_seconds{OURS})
    for: 15m
    severity: warning
    summary: No metadata backup has succeeded.
    onServers: sudo journalctl -u millrace-backup -n 100, on a machine with a controller
  - name: RequestsFail
    findings: [CODE]
    when: sum by (code) (millrace_findings{OURS,severity=~"unavailable|read-only",code!~"COVERED"}) > 0
    for: 1m
    severity: critical
    summary: Requests fail, with the finding CODE.
    command: exec statefulset/RELEASE-controller -- millrace status --check
  - name: Degraded
    findings: [CODE]
    when: sum by (code) (millrace_findings{OURS,severity="degraded",code!~"COVERED"}) > 0
    for: 5m
    severity: warning
    summary: A part of the cluster does not work, with the finding CODE.
    command: exec statefulset/RELEASE-controller -- millrace status --check
