//! Seeds that every build must pass, and the rare branches that they must reach.

use crate::coverage::{Coverage, Mark};

/// The seeds of the corpus.
pub const SEEDS: std::ops::Range<u64> = 1..47;

/// Marks for corrupt batches. The corpus hits corruption too rarely, so dedicated runs must reach these.
pub const BIT_ROT_MARKS: &[Mark] = &[
    Mark::HeaderDamaged,
    Mark::PageZeroed,
    Mark::DamagedReadFailed,
    Mark::SegmentRepaired,
    Mark::CorruptionTruncated,
];

/// Marks for repairs under further faults, which dedicated runs must reach.
pub const REPAIR_MARKS: &[Mark] = &[Mark::ReplicasDamaged, Mark::CrashDuringRepair];

/// Marks for files that are missing or damaged, which dedicated runs must reach.
pub const FILE_DAMAGE_MARKS: &[Mark] = &[Mark::FileDamaged, Mark::GapFilled];

/// Marks for a crash during compaction, which dedicated runs must reach.
pub const CLEANER_MARKS: &[Mark] = &[
    Mark::CrashAtCleanerWrite,
    Mark::CrashAtCleanerSync,
    Mark::CrashAtCleanerRename,
];

/// Marks for upgrades and unclean elections, which dedicated runs must reach.
pub const VERSION_MARKS: &[Mark] = &[
    Mark::BetterLogElected,
    Mark::TruncatedRecordsKept,
    Mark::LevelRaised,
    Mark::LevelLowered,
    Mark::NewRecordWritten,
];

/// Marks for metadata rollbacks, which dedicated runs must reach.
pub const ROLLBACK_MARKS: &[Mark] = &[
    Mark::QuorumRecovered,
    Mark::VolumeRestored,
    Mark::TopicAdopted,
    Mark::RetentionResumed,
];

/// Marks for the consumer rebalance protocol, which dedicated runs must reach.
pub const CONSUMER_GROUP_MARKS: &[Mark] = &[
    Mark::GroupUpgraded,
    Mark::GroupDowngraded,
    Mark::MemberFenced,
    Mark::PartitionsRevoked,
    Mark::PartitionsLost,
    Mark::StaticMemberLeft,
    Mark::AssignmentOffloaded,
    Mark::RegexResolved,
    Mark::ConsumerProtocolDisabled,
];

/// Marks for share groups, which dedicated runs must reach.
pub const SHARE_GROUP_MARKS: &[Mark] = &[
    Mark::ShareRedelivered,
    Mark::DeadLetterWritten,
    Mark::ShareLeaderFenced,
    Mark::ShareStatePruned,
];

/// Marks for streams groups, which dedicated runs must reach.
pub const STREAMS_GROUP_MARKS: &[Mark] = &[Mark::TasksRevoked, Mark::WarmupPromoted];

/// Marks for tiered topics, which dedicated runs must reach.
pub const TIERING_MARKS: &[Mark] = &[
    Mark::RemoteRead,
    Mark::RemoteAbortRead,
    Mark::ObjectUnreadable,
    Mark::StoreChangedLate,
    Mark::RemoteCommitRejected,
    Mark::RemoteLogTrimmed,
    Mark::RemoteLogExpired,
    Mark::PageDeleted,
    Mark::TieringDisabled,
    Mark::TieredTopicDeleted,
    Mark::FollowerRestartedFromRemote,
    Mark::LeaderRestartedFromRemote,
    Mark::RemoteEpochsRestored,
    Mark::RemoteLogRecovered,
];

/// Marks for diskless topics, which dedicated runs must reach.
pub const DISKLESS_MARKS: &[Mark] = &[
    Mark::WalSealed,
    Mark::WalWriterFenced,
    Mark::WalSealRaceLost,
    Mark::WalReplayed,
    Mark::HandedOver,
    Mark::WalDeleted,
    Mark::WalBacklogged,
    Mark::StoreConflict,
    Mark::RemoteLogCompacted,
    Mark::MergedFromLocalLog,
    Mark::PackDeleted,
    Mark::PacksRecovered,
    Mark::CoordinatorReadRemote,
    Mark::AllDisksWiped,
    Mark::ClusterRestored,
    Mark::ProducersKept,
];

/// Marks for mirrors, which dedicated runs must reach.
pub const MIRROR_MARKS: &[Mark] = &[
    Mark::MirrorFoundTruncation,
    Mark::MirrorFoundNewTopic,
    Mark::MirrorMissedMarker,
    Mark::MirrorMarkedStale,
    Mark::MirrorRecopied,
    Mark::DiscardedLogFound,
    Mark::MirrorPromotedWithoutForce,
    Mark::MirrorLogStartMoved,
    Mark::MirroredTransactionAborted,
];

/// Marks for the workloads that lower seeds do not have, which dedicated runs must reach.
pub const CLIENT_REQUEST_MARKS: &[Mark] = &[
    Mark::WriteSentToMirror,
    Mark::RecordsDeletedByClient,
    Mark::TxnOffsetOfMember,
    Mark::TieredTopicsRestored,
];

/// Marks for faults that last longer than clients may fail unreported, which dedicated runs must reach.
pub const OUTAGE_MARKS: &[Mark] = &[Mark::OutageReported];

/// Marks for the balancer, which dedicated runs must reach.
pub const BALANCER_MARKS: &[Mark] = &[
    Mark::BalancerRepaired,
    Mark::BalancerSpreadRacks,
    Mark::BalancerRelievedDisk,
    Mark::BalancerEvenedStorage,
    Mark::BalancerMovedLeader,
    Mark::BalancerCancelled,
    Mark::BalancerMoveEnded,
];

/// How often a long search with all faults must reach these marks, per 1,000 seeds.
pub const MIN_RATES: &[(&[Mark], u64)] = &[
    (
        &[Mark::Reassigned, Mark::ReassignmentCancelled, Mark::DiskWiped],
        20,
    ),
    (&[Mark::LogCleaned], 4),
    (CLEANER_MARKS, 4),
    (VERSION_MARKS, 17),
    (TRANSACTION_MARKS, 334),
];

const TRANSACTION_MARKS: &[Mark] = &[
    Mark::TransactionTimedOut,
    Mark::ProducerFenced,
    Mark::NotInTransaction,
    Mark::MarkerRetried,
    Mark::AbortedSkipped,
    Mark::OffsetUnstable,
];

/// Marks too rare for the corpus, listed so that they are not mistaken for covered.
pub const NOT_REQUIRED: &[Mark] = &[
    Mark::TwoQuorumLeaders,
    Mark::TailLost,
    Mark::LogFullyTruncated,
    Mark::IsolatedUntilTimeout,
    Mark::DisklessTopicLost,
    Mark::ManifestRebuilt,
];

/// Returns the marks that the seeds of the corpus must reach: all that no list above has.
#[must_use]
pub fn required() -> Vec<Mark> {
    let is_required = |mark: &Mark| {
        ![
            NOT_REQUIRED,
            BIT_ROT_MARKS,
            REPAIR_MARKS,
            FILE_DAMAGE_MARKS,
            CLEANER_MARKS,
            VERSION_MARKS,
            ROLLBACK_MARKS,
            CONSUMER_GROUP_MARKS,
            SHARE_GROUP_MARKS,
            STREAMS_GROUP_MARKS,
            TIERING_MARKS,
            DISKLESS_MARKS,
            MIRROR_MARKS,
            CLIENT_REQUEST_MARKS,
            OUTAGE_MARKS,
            BALANCER_MARKS,
        ]
        .concat()
        .contains(mark)
    };
    Mark::ALL.iter().copied().filter(is_required).collect()
}

/// The names of the required marks that were not reached.
#[must_use]
pub fn missing(coverage: &Coverage) -> Vec<&'static str> {
    let required = required();
    let missing = coverage.missing().filter(|mark| required.contains(mark));
    missing.map(Mark::name).collect()
}
