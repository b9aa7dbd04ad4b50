//! Rare branches that the corpus must reach: a run that never gets near a hazard proves nothing.

use std::collections::BTreeMap;

use crate::named_enum::named_enum;

named_enum! {
    /// A rare branch.
    Mark {
        /// Two voters believe that they lead at the same time.
        TwoQuorumLeaders = "two_quorum_leaders",
        /// A committed batch did not follow from the state before it and was skipped on every node.
        BatchSkipped = "batch_skipped",
        /// The quorum rejected a proposal.
        ProposalRefused = "proposal_refused",
        /// A controller stopped being active.
        ControllerDeposed = "controller_deposed",
        /// A controller started from a snapshot.
        SnapshotInstalled = "snapshot_installed",
        /// A broker was given a snapshot of the metadata.
        SnapshotSent = "snapshot_sent",
        /// A broker was fenced.
        BrokerFenced = "broker_fenced",
        /// The metadata was rolled back by a recovery or a restore.
        QuorumRecovered = "quorum_recovered",
        /// The metadata was rolled back without the controllers' knowledge.
        VolumeRestored = "volume_restored",
        /// A partition that only the brokers knew was added to the metadata.
        TopicAdopted = "topic_adopted",
        /// An ISR shrank.
        IsrShrank = "isr_shrank",
        /// An ISR grew.
        IsrExpanded = "isr_expanded",
        /// An ISR change was rejected.
        IsrRefused = "isr_refused",
        /// A follower truncated its log to match its leader.
        FollowerTruncated = "follower_truncated",
        /// A follower's truncation removed records.
        RecordsTruncated = "records_truncated",
        /// A follower truncated its whole log and restarted at the leader's log start offset.
        LogFullyTruncated = "log_fully_truncated",
        /// A restarted broker's log had lost its tail.
        TailLost = "tail_lost",
        /// A partition had no leader.
        Leaderless = "leaderless",
        /// A duplicate idempotent batch was detected.
        DuplicateRecognised = "duplicate_recognised",
        /// A batch was rejected for a sequence gap.
        SequenceRefused = "sequence_refused",
        /// A batch was rejected because the ISR was too small.
        NotEnoughReplicas = "not_enough_replicas",
        /// A producer's wait ended because the leadership moved.
        WaitEndedByLeaderChange = "wait_ended_by_leader_change",
        /// A follower's fetch was rejected for its leader epoch.
        EpochRefused = "epoch_refused",
        /// The disk was full for an append.
        DiskFull = "disk_full",
        /// A broker completed a controlled shutdown.
        CleanShutdown = "clean_shutdown",
        /// A leader was elected from the ELR.
        ElectedFromElr = "elected_from_elr",
        /// A connection held a request back behind another.
        PipelineHeld = "pipeline_held",
        /// A topic was deleted.
        TopicDeleted = "topic_deleted",
        /// A broker found a log that is not assigned to it.
        StrayFound = "stray_found",
        /// A broker was given a whole new disk.
        DiskWiped = "disk_wiped",
        /// A broker started with a file missing or damaged.
        FileDamaged = "file_damaged",
        /// A replica filled the gap of a segment that was missing or cut short.
        GapFilled = "gap_filled",
        /// A bit flipped in a part of a batch that its checksum does not cover.
        HeaderDamaged = "header_damaged",
        /// A page of a segment was zeroed.
        PageZeroed = "page_zeroed",
        /// Several replicas of a partition were damaged at once.
        ReplicasDamaged = "replicas_damaged",
        /// A consumer's fetch failed at a damaged batch.
        DamagedReadFailed = "damaged_read_failed",
        /// A repair swapped new segments in.
        SegmentRepaired = "segment_repaired",
        /// A broker crashed during a repair, or just after it.
        CrashDuringRepair = "crash_during_repair",
        /// Recovery truncated a log at a corrupt batch.
        CorruptionTruncated = "corruption_truncated",
        /// A topic's `min.insync.replicas` was changed while it was used.
        MinIsrAltered = "min_isr_altered",
        /// A log's configuration changed while it was in use.
        LogConfigured = "log_configured",
        /// A committed offset was read back from another broker than the one that had written it.
        OffsetReadBackElsewhere = "offset_read_back_elsewhere",
        /// A coordinator's write timed out, and committed later or never.
        OffsetWriteOverdue = "offset_write_overdue",
        /// A sync failed, or a disk reported an earlier failed write.
        SyncFailed = "sync_failed",
        /// A log directory went offline, and the broker continued with the others or stopped.
        DirectoryFailed = "directory_failed",
        /// All of several brokers were down, and the last one had exited by itself.
        AllStopped = "all_stopped",
        /// A reassignment ended with new replicas.
        Reassigned = "reassigned",
        /// A reassignment in progress was cancelled.
        ReassignmentCancelled = "reassignment_cancelled",
        /// A compaction pass finished.
        LogCleaned = "log_cleaned",
        /// A broker crashed as its cleaner was about to create or write a file.
        CrashAtCleanerWrite = "crash_at_cleaner_write",
        /// A broker crashed as its cleaner was about to sync.
        CrashAtCleanerSync = "crash_at_cleaner_sync",
        /// A broker crashed as its cleaner was about to rename or remove a file.
        CrashAtCleanerRename = "crash_at_cleaner_rename",
        /// Retention deleted segments.
        SegmentsExpired = "segments_expired",
        /// A committed offset expired.
        OffsetExpired = "offset_expired",
        /// A log moved to another log directory.
        LogMoved = "log_moved",
        /// A graceful shutdown waited for the restart lease.
        RestartLeaseDenied = "restart_lease_denied",
        /// A transaction was aborted because it was open for too long.
        TransactionTimedOut = "transaction_timed_out",
        /// A transactional producer got a fatal error.
        ProducerFenced = "producer_fenced",
        /// A coordinator failed a partition's verification.
        NotInTransaction = "not_in_transaction",
        /// A request with markers got no response, so their outcome is unknown.
        MarkerUnanswered = "marker_unanswered",
        /// A coordinator sent a marker again.
        MarkerRetried = "marker_retried",
        /// A `read_committed` consumer skipped an aborted batch.
        AbortedSkipped = "aborted_skipped",
        /// An offset fetch found an offset that an open transaction may change.
        OffsetUnstable = "offset_unstable",
        /// An unclean election passed over a replica for one with a better log.
        BetterLogElected = "better_log_elected",
        /// The feature level of a newer release was finalized.
        LevelRaised = "level_raised",
        /// A feature level was lowered.
        LevelLowered = "level_lowered",
        /// Something was written that only the newer release reads.
        NewRecordWritten = "new_record_written",
        /// A broker was fenced because witnesses found its port closed.
        FencedForClosedPort = "fenced_for_closed_port",
        /// A broker was fenced because it responded to neither witnesses nor the controller.
        FencedAsUnresponsive = "fenced_as_unresponsive",
        /// A serving broker was isolated from the controller until its session expired.
        IsolatedUntilTimeout = "isolated_until_timeout",
        /// A classic group with members became a consumer group.
        GroupUpgraded = "group_upgraded",
        /// A consumer group with members became a classic group.
        GroupDowngraded = "group_downgraded",
        /// A consumer group removed a member after its session timeout or rebalance timeout.
        MemberFenced = "member_fenced",
        /// A member with the consumer protocol revoked partitions that its assignment no longer had.
        PartitionsRevoked = "partitions_revoked",
        /// A fenced member with the consumer protocol gave up its partitions.
        PartitionsLost = "partitions_lost",
        /// A stream thread revoked active tasks.
        TasksRevoked = "tasks_revoked",
        /// A warm-up task became an active task.
        WarmupPromoted = "warmup_promoted",
        /// A static member left with epoch -2.
        StaticMemberLeft = "static_member_left",
        /// A target assignment was computed in a task of its own.
        AssignmentOffloaded = "assignment_offloaded",
        /// The topics of a regular expression were looked up.
        RegexResolved = "regex_resolved",
        /// A broker rejected the consumer protocol, because `group.version` was 0.
        ConsumerProtocolDisabled = "consumer_protocol_disabled",
        /// A worker of the share group got a record that had been delivered before.
        ShareRedelivered = "share_redelivered",
        /// A partition leader wrote a dead letter.
        DeadLetterWritten = "dead_letter_written",
        /// The share coordinator fenced a deposed partition leader.
        ShareLeaderFenced = "share_leader_fenced",
        /// A share coordinator deleted the start of its log.
        ShareStatePruned = "share_state_pruned",
        /// A consumer got batches from the object store.
        RemoteRead = "remote_read",
        /// A consumer got remote batches that overlap an aborted transaction.
        RemoteAbortRead = "remote_abort_read",
        /// A download found its object damaged or missing.
        ObjectUnreadable = "object_unreadable",
        /// A write or a deletion took effect after its timeout.
        StoreChangedLate = "store_changed_late",
        /// The controller rejected a pointer.
        RemoteCommitRejected = "remote_commit_rejected",
        /// Retention raised the start of a remote log.
        RemoteLogTrimmed = "remote_log_trimmed",
        /// Retention emptied a remote log.
        RemoteLogExpired = "remote_log_expired",
        /// A page of a manifest was deleted.
        PageDeleted = "page_deleted",
        /// Tiering was turned off for a partition with remote records.
        TieringDisabled = "tiering_disabled",
        /// A topic with remote records was deleted.
        TieredTopicDeleted = "tiered_topic_deleted",
        /// A follower continued the remote log without copying its records.
        FollowerRestartedFromRemote = "follower_restarted_from_remote",
        /// An elected replica lacked remote records, and restarted at the remote end.
        LeaderRestartedFromRemote = "leader_restarted_from_remote",
        /// A leader restored its leader epochs from the manifest.
        RemoteEpochsRestored = "remote_epochs_restored",
        /// A leader found its remote log again after a metadata rollback.
        RemoteLogRecovered = "remote_log_recovered",
        /// A takeover sealed a write-ahead log (WAL).
        WalSealed = "wal_sealed",
        /// The upload of a WAL object met a seal.
        WalWriterFenced = "wal_writer_fenced",
        /// The writer of a WAL was faster than a seal.
        WalSealRaceLost = "wal_seal_race_lost",
        /// A takeover appended records from a WAL.
        WalReplayed = "wal_replayed",
        /// A diskless partition was handed over, so its takeover needed no seal.
        HandedOver = "handed_over",
        /// Flushed WAL objects were deleted.
        WalDeleted = "wal_deleted",
        /// An append was rejected, because too many bytes waited for the store.
        WalBacklogged = "wal_backlogged",
        /// The store rejected a conditional write with status 409.
        StoreConflict = "store_conflict",
        /// A leader committed a compacted remote log.
        RemoteLogCompacted = "remote_log_compacted",
        /// A merge read a packed segment from the local log.
        MergedFromLocalLog = "merged_from_local_log",
        /// Packs below the pack cutoff were deleted.
        PackDeleted = "pack_deleted",
        /// A leader found packed segments again after a metadata rollback.
        PacksRecovered = "packs_recovered",
        /// A coordinator loaded records from the object store.
        CoordinatorReadRemote = "coordinator_read_remote",
        /// All brokers lost their disks at once.
        AllDisksWiped = "all_disks_wiped",
        /// The cluster continued from the object store alone.
        ClusterRestored = "cluster_restored",
        /// A diskless partition stored its producers after all of its records were deleted.
        ProducersKept = "producers_kept",
        /// An operator rebuilt a manifest that a leader could not recover.
        ManifestRebuilt = "manifest_rebuilt",
        /// An operator resumed retention after a rollback.
        RetentionResumed = "retention_resumed",
        /// A broker reported the partition on which a client kept failing.
        OutageReported = "outage_reported",
        /// The replicas that had all committed records had crashed, and their logs were compared.
        ElectedAfterCrashes = "elected_after_crashes",
        /// A follower kept a copy of the committed records that it truncated.
        TruncatedRecordsKept = "truncated_records_kept",
        /// A run ended early, because a rollback lost both the creation and the configuration of a diskless topic.
        DisklessTopicLost = "diskless_topic_lost",
        /// A mirror stopped a partition that its source had truncated.
        MirrorFoundTruncation = "mirror_found_truncation",
        /// A mirror stopped a partition whose topic its source had created again.
        MirrorFoundNewTopic = "mirror_found_new_topic",
        /// A mirror stopped a partition, because its source had deleted a marker too early.
        MirrorMissedMarker = "mirror_missed_marker",
        /// A mirror marked a partition that may have missed a tombstone.
        MirrorMarkedStale = "mirror_marked_stale",
        /// An operator had a partition copied again.
        MirrorRecopied = "mirror_recopied",
        /// A broker opened a log from before its partition was copied again.
        DiscardedLogFound = "discarded_log_found",
        /// A mirror of a compacted topic was promoted without force.
        MirrorPromotedWithoutForce = "mirror_promoted_without_force",
        /// A log start offset followed the source's.
        MirrorLogStartMoved = "mirror_log_start_moved",
        /// A leader aborted a transaction that was open at a promotion.
        MirroredTransactionAborted = "mirrored_transaction_aborted",
        /// A producer sent a batch to the leader of a mirrored partition.
        WriteSentToMirror = "write_sent_to_mirror",
        /// A leader accepted a client's DeleteRecords request.
        RecordsDeletedByClient = "records_deleted_by_client",
        /// A member of a consumer group committed an offset in a transaction.
        TxnOffsetOfMember = "txn_offset_of_member",
        /// A cluster with tiered topics continued from the object store alone.
        TieredTopicsRestored = "tiered_topics_restored",
        /// The balancer began to replace a replica of a lost broker.
        BalancerRepaired = "balancer_repaired",
        /// The balancer began to move a replica to an unused rack.
        BalancerSpreadRacks = "balancer_spread_racks",
        /// The balancer began to move a replica off a disk above its limit.
        BalancerRelievedDisk = "balancer_relieved_disk",
        /// The balancer began a move for a new broker, or for even bytes and counts.
        BalancerEvenedStorage = "balancer_evened_storage",
        /// The balancer moved a leader.
        BalancerMovedLeader = "balancer_moved_leader",
        /// The balancer cancelled its move.
        BalancerCancelled = "balancer_cancelled",
        /// The balancer had a move that completed, or that an operator ended.
        BalancerMoveEnded = "balancer_move_ended",
    }
}

/// Hit counts per mark.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Coverage(BTreeMap<Mark, u64>);

impl Coverage {
    /// Records a hit.
    pub fn hit(&mut self, mark: Mark) {
        *self.0.entry(mark).or_default() += 1;
    }

    /// Returns the hit count of a mark.
    #[must_use]
    pub fn count(&self, mark: Mark) -> u64 {
        self.0.get(&mark).copied().unwrap_or(0)
    }

    /// Adds the counts of another run.
    pub fn merge(&mut self, other: &Self) {
        for (mark, count) in &other.0 {
            *self.0.entry(*mark).or_default() += count;
        }
    }

    /// Returns the marks that were never hit.
    pub fn missing(&self) -> impl Iterator<Item = Mark> + '_ {
        Mark::ALL.iter().copied().filter(|mark| self.count(*mark) == 0)
    }
}
