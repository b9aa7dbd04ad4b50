//! What happened in a run, in order, and in which state of the cluster. Regression tests look for their situation here.
//!
//! Nothing in a run may depend on its timeline.

use std::fmt;
use std::time::Duration;

use ids::{BrokerId, PartitionId};

use crate::coverage::Mark;
use crate::plan::FaultKind;

/// An event, with the broker and the partition that it concerns.
#[derive(Clone, Debug)]
pub struct TimelineEntry {
    pub at: Duration,
    pub event: TimelineEvent,
    pub broker: Option<BrokerId>,
    pub partition: Option<PartitionId>,
    /// What was true when the process had finished the step with this event.
    pub conditions: Vec<Condition>,
}

/// Something that happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TimelineEvent {
    Fact(Fact),
    /// A process reached a rare branch.
    Mark(Mark),
    /// A fault took effect.
    Fault(FaultKind),
    /// A broker logged this message. That of a disk fault includes the operation and the error.
    Logged(String),
    /// The status named this cause for a client that kept failing.
    Status(String),
}

/// A step towards a hazard. Unlike a [`Mark`], it may be common, and no search has to reach it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fact {
    /// A broker process started.
    Started,
    /// A registration was committed.
    Registered,
    /// A broker exited after a graceful shutdown.
    Stopped,
    /// A broker exited with an error.
    Failed,
    /// A broker's disks lost what was not synced.
    PowerLost,
    /// A broker was killed while a consumer waited for its response.
    KilledDuringFetch,
    /// The plan wants to give a broker an empty disk, which the guarantee may forbid.
    WipeAttempted,
    /// A full disk got its space back.
    SpaceFreed,
    /// A broker's wall clock jumped back.
    ClockJumpedBack,
    /// A broker began to close its logs while a sync job waited.
    ClosedWithQueuedSync,
    /// One event released several responses on a connection.
    ResponsesSentTogether,
    /// One image showed a broker both the deletion of a topic and its successor of the same name.
    TopicReplacedAtOnce,
    /// A new partition got a replica on an unfenced broker that has no log directory.
    CreatedOnBrokerWithoutDirectory,
    /// A replica was elected.
    Elected,
    /// A replica was elected from the ELR.
    ElectedAsEligible,
    /// A replica was elected from outside the ISR and the ELR.
    ElectedByItsLog,
    /// An operator asked for the election of a partition that has no candidate.
    UncleanElectionRequested,
    /// The `min.insync.replicas` of a partition was raised.
    MinIsrRaised,
    /// An operator reassigned a partition to a broker on which its replica is offline.
    OfflineReplicaRequested,
    /// The reassignment of a leaderless partition was cancelled.
    CancelledWithoutLeader,
    /// A broker opened a log.
    Opened,
    /// A log was opened with a lower log start offset than it had before.
    LogStartLost,
    /// A replica began to lead.
    BecameLeader,
    /// A broker received a batch from a client.
    ProduceArrived,
    /// A broker held a batch for at least 100 ms, and then responded with an error.
    ProduceFailedAfterWait,
    /// A leader appended a batch.
    Appended,
    /// A lane appended a batch after its broker had learned of the end of that leader epoch.
    AppendedAfterEpochEnd,
    /// A leader appended to a log of which everything was synced.
    AppendedAtRecoveryPoint,
    /// A leader recognised a retried batch.
    DuplicateFound,
    /// A follower received batches.
    Replicated,
    /// A follower received an abort marker.
    AbortReplicated,
    /// A follower or a mirror received a batch that starts after a gap.
    GapCopied,
    /// A follower or a mirror received a batch whose records compaction had removed.
    EmptyBatchCopied,
    /// A follower received a higher high watermark.
    HighWatermarkFetched,
    /// A follower began to truncate records.
    Truncated,
    /// A follower began to truncate its whole log.
    RestartedAtLogStart,
    /// A background sync of a log succeeded.
    LogSynced,
    /// A sync of a log failed.
    LogSyncFailed,
    /// The cleaner asked a lane for its cleanable logs.
    CleanerChecked,
    /// A leader learned of its topic's deletion while its last batch was not synced.
    RemovedBeforeSync,
    /// A lane reported the offsets of its open logs for a checkpoint.
    CheckpointCollected,
    /// A coordinator appended a change to the members of the consumer group.
    MemberStored,
    /// That change removed a member.
    MemberRemoved,
    /// A group coordinator asked the share coordinators to initialise or delete partitions.
    ShareStateRequested,
    /// A share group's heartbeat failed, because the coordinator could not write.
    ShareHeartbeatFailed,
    /// A streams group's heartbeat waited until the commit timeout.
    StreamsHeartbeatTimedOut,
    /// A transaction below version 2 ended.
    OldTransactionEnded,
    /// A producer of transaction version 2 was fenced when it ended its transaction.
    EndTxnFenced,
    /// A consumer postponed an idle partition, because another one had a backlog.
    IdlePartitionPostponed,
    /// The controllers lost their newest metadata.
    RolledBack,
    /// A rollback brought back the registration of an older release.
    OlderReleaseRestored,
    /// A rollback lost a reassignment that this earlier replica had never seen.
    LostReassignmentMissed,
    /// A rollback lost the record of an unclean election.
    UncleanElectionLost,
    /// A rollback lost every pointer to a remote log.
    EveryPointerLost,
    /// The controllers raised their counters above those of a lost history.
    EpochsRaised,
    /// A broker that has metadata was told to rejoin.
    RejoinRequiredWithMetadata,
    /// A broker asked to rejoin, and could not read all of its logs.
    IncompleteLogsReported,
    /// The operator got an inventory with the log of a deleted topic.
    LeftoverLogReported,
    /// The operator did not accept a rollback, because this broker's disk may hide topics.
    AcceptancePostponed,
    /// The acceptance of a rollback was committed.
    RollbackAccepted,
    /// A partition that only the brokers knew was added to the metadata.
    Adopted,
    /// An operator turned tiering off for a partition with remote records.
    TieringTurnedOff,
    /// A leader expired remote records that are above its own high watermark.
    ExpiredAboveHighWatermark,
    /// The log start offset passed a batch that was damaged on disk before its commit.
    DamagedBatchExpired,
    /// A leader listed its objects, to find its remote log after a rollback.
    RecoveryStarted,
}

/// A state of the cluster, or of an event's broker or partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// The run has `flush.messages=1`.
    SyncsEveryBatch,
    /// Two producers with different transaction versions have the same ID.
    SharedTransactionalId,
    /// An operator has yet to accept a rollback.
    UnacceptedRollback,
    /// No broker runs.
    AllBrokersDown,
    /// Another broker counts as killed, and is not back in every ISR.
    AnotherBrokerKilled,
    /// Another broker has a disk fault that can make it exit.
    AnotherBrokerMayExit,
    /// The broker runs, and has never learned its epoch.
    Unregistered,
    /// The broker is paused.
    Paused,
    /// The log's disk has no free byte. Without an open log, any disk of the broker counts.
    DiskWithoutSpace,
    /// The same disk fails every operation.
    DiskUnresponsive,
    /// A disk of the broker takes no new file name.
    DiskWithoutInodes,
    /// The broker knows that one of its log directories has failed.
    OfflineDirectory,
    /// The topic is tiered, and not diskless.
    Tiered,
    /// The topic is diskless.
    Diskless,
    /// The topic is compacted.
    Compacted,
    /// The topic belongs to the mirror.
    Mirrored,
    /// The topic is that of the transactional producers.
    Transactional,
    /// The partition is the last of several of `__consumer_offsets`.
    LastOffsetsPartition,
    /// The partition has no leader.
    WithoutLeader,
    /// The election waits for the replicas' logs after a rollback.
    DeferredElection,
    /// The controllers count the broker as the leader.
    Leader,
    /// The replica acts as the leader of an epoch that has ended.
    LeadsInEndedEpoch,
    /// The log ends at offset 0.
    NeverWritten,
    /// Retention has deleted every record of the log.
    Emptied,
    /// Some records of the log are only in the object store.
    PartlyRemote,
    /// All records of the log are only in the object store.
    OnlyRemote,
    /// A segment starts at the log's recovery point.
    SegmentAtRecoveryPoint,
    /// Another replica's log ended earlier when it was last seen.
    AnotherLogShorter,
    /// The store has segments of the partition, but no manifest. This and the following conditions are noted
    /// only for [`Fact::RecoveryStarted`].
    SegmentsWithoutManifest,
    /// The store has segments that an empty pointer has dropped.
    DroppedSegments,
    /// The newest manifest cannot be read.
    DamagedManifest,
    /// The newest manifest has only a producer snapshot, and ends above the pointer's log start offset.
    OnlyProducersInManifest,
    /// A pack has a manifest that is newer than the pointer and was never committed.
    UncommittedPackedManifest,
}

impl From<Fact> for TimelineEvent {
    fn from(fact: Fact) -> Self {
        Self::Fact(fact)
    }
}

impl From<Mark> for TimelineEvent {
    fn from(mark: Mark) -> Self {
        Self::Mark(mark)
    }
}

impl From<FaultKind> for TimelineEvent {
    fn from(kind: FaultKind) -> Self {
        Self::Fault(kind)
    }
}

impl fmt::Display for TimelineEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:>12.6}s  {:?}", self.at.as_secs_f64(), self.event)?;
        if let Some(broker) = self.broker {
            write!(f, " broker={broker}")?;
        }
        if let Some(partition) = self.partition {
            write!(f, " partition={partition}")?;
        }
        write!(f, " {:?}", self.conditions)
    }
}
