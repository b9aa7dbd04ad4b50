//! The kinds of fault, and their names on the command line.

use super::extension::Extension;

/// A kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultKind {
    /// A process is killed while its host stays up.
    Crash,
    /// A host loses power: unsynced data is lost or torn.
    PowerLoss,
    /// A broker shuts down gracefully.
    CleanShutdown,
    /// A broker comes back with an empty disk.
    Wipe,
    /// A process is paused.
    Pause,
    /// A wall clock jumps.
    ClockJump,
    /// Messages go one way only.
    PartitionOneWay,
    /// A node is partitioned from all others.
    Isolate,
    /// A broker is partitioned from the controllers.
    PartitionControllers,
    /// Two brokers are partitioned from each other.
    PartitionBrokers,
    /// The quorum leader transfers leadership.
    TransferLeadership,
    /// The quorum core of the leader is rebuilt in its process.
    RestartInPlace,
    /// A controller is briefly partitioned from the others, so a leader's lease expires.
    ExpireLease,
    /// Proposals are briefly rejected.
    RefuseProposals,
    /// A disk is slow.
    SlowDisk,
    /// A disk is full.
    FullDisk,
    /// All brokers restart gracefully, one at a time.
    RollingRestart,
    /// A topic is deleted, and another one created under its name.
    DeleteTopic,
    /// A byte of a record in a log file is corrupted.
    BitRot,
    /// A topic's configuration changes.
    AlterConfigs,
    /// A disk fails a writeback and reports the error once.
    FailedSync,
    /// A disk has little free space left and then fills up.
    NearlyFullDisk,
    /// The disk of one log directory fails.
    BrokenDisk,
    /// All brokers shut down gracefully at the same time.
    StopAll,
    /// Partitions are reassigned. Some reassignments still in progress are later cancelled or redirected.
    Reassign,
    /// A broker crashes, with a power loss if allowed, at a write, sync or rename of a compaction pass.
    CleanerCrash,
    /// Brokers are upgraded and rolled back while the newer feature level is finalized, used and lowered.
    Upgrade,
    /// A partition loses its followers and then its leader, and has an unclean election.
    LoseIsr,
    /// Two hosts, each with its broker and controller, are partitioned from each other.
    PartitionHosts,
    /// The active controller's driver stalls while its quorum member keeps running.
    BusyController,
    /// Half of the brokers are restarted at once.
    RestartHalf,
    /// The controllers continue from an earlier point of the metadata log.
    Rollback,
    /// A broker is killed, and restarts without the `txnindex-checkpoint` files of its logs.
    LoseCheckpoints,
    /// A broker moves its logs to other log directories, and may crash at any write, sync or rename of a move.
    MoveLogs,
    /// A member of the consumer group restarts without revoking its partitions or leaving.
    MemberCrash,
    /// A worker of the share group restarts without acknowledging its records or leaving.
    WorkerCrash,
    /// A member of the streams group restarts without revoking its tasks or leaving.
    ThreadCrash,
    /// The object store serves no request of one broker or of all.
    StoreOutage,
    /// Half of the requests to the object store are throttled, lost, late or repeated.
    FlakyStore,
    /// Objects are damaged or missing until an operator restores them.
    DamageObjects,
    /// A topic stops copying or turns tiering off, and usually resumes later.
    AlterTiering,
    /// All brokers are killed at once and come back with empty disks, if every topic is diskless.
    WipeAll,
    /// A diskless leader is paused until its successor has flushed its records and its write-ahead log is deleted.
    PauseLeader,
    /// All disks are lost, and the controllers continue from the newest metadata copy in the object store.
    Restore,
    /// All brokers are killed at once. One of them may lose power, and another may crash again while it starts.
    CrashAll,
    /// A sync of a log fails once for lack of space, and its broker keeps running.
    NoSpaceAtSync,
    /// A client deletes the first records of a plain topic's partition.
    DeleteRecords,
    /// A producer writes to the topic of a running mirror.
    WriteToMirror,
    /// Like `Restore`, for tiered topics. They lose the records that are not copied yet.
    RestoreTiered,
}

impl FaultKind {
    /// Every kind.
    pub const ALL: &[Self] = &[
        Self::Crash,
        Self::PowerLoss,
        Self::CleanShutdown,
        Self::Wipe,
        Self::Pause,
        Self::ClockJump,
        Self::PartitionOneWay,
        Self::Isolate,
        Self::PartitionControllers,
        Self::PartitionBrokers,
        Self::TransferLeadership,
        Self::RestartInPlace,
        Self::ExpireLease,
        Self::RefuseProposals,
        Self::SlowDisk,
        Self::FullDisk,
        Self::RollingRestart,
        Self::DeleteTopic,
        Self::BitRot,
        Self::AlterConfigs,
        Self::FailedSync,
        Self::NearlyFullDisk,
        Self::BrokenDisk,
        Self::StopAll,
        Self::Reassign,
        Self::CleanerCrash,
        Self::Upgrade,
        Self::LoseIsr,
        Self::PartitionHosts,
        Self::BusyController,
        Self::RestartHalf,
        Self::Rollback,
        Self::LoseCheckpoints,
        Self::MoveLogs,
        Self::MemberCrash,
        Self::WorkerCrash,
        Self::StoreOutage,
        Self::FlakyStore,
        Self::DamageObjects,
        Self::AlterTiering,
        Self::WipeAll,
        Self::PauseLeader,
        Self::Restore,
        Self::ThreadCrash,
        Self::CrashAll,
        Self::NoSpaceAtSync,
        Self::DeleteRecords,
        Self::WriteToMirror,
        Self::RestoreTiered,
    ];

    /// Returns true for an operator's action. These are selected from their own random stream.
    pub(super) fn is_operator_action(self) -> bool {
        self == Self::DeleteTopic
    }

    /// Returns the extension that enables this kind, if it belongs to one.
    pub(super) fn extension(self) -> Option<Extension> {
        match self {
            Self::BitRot => Some(Extension::BitRot),
            Self::AlterConfigs => Some(Extension::Configs),
            Self::FailedSync | Self::NoSpaceAtSync => Some(Extension::FailedSyncs),
            Self::DeleteRecords => Some(Extension::Deletions),
            Self::WriteToMirror => Some(Extension::Mirror),
            Self::NearlyFullDisk => Some(Extension::NearlyFullDisks),
            Self::BrokenDisk => Some(Extension::Directories),
            Self::StopAll => Some(Extension::StopAll),
            Self::CrashAll => Some(Extension::CrashAll),
            Self::Reassign => Some(Extension::Reassign),
            Self::CleanerCrash => Some(Extension::Compaction),
            Self::Upgrade => Some(Extension::Upgrades),
            Self::Rollback => Some(Extension::Rollback),
            Self::LoseCheckpoints => Some(Extension::Retention),
            Self::MoveLogs => Some(Extension::Moves),
            Self::MemberCrash => Some(Extension::ConsumerProtocol),
            Self::WorkerCrash => Some(Extension::ShareGroups),
            Self::ThreadCrash => Some(Extension::StreamsGroups),
            Self::StoreOutage
            | Self::FlakyStore
            | Self::DamageObjects
            | Self::AlterTiering
            | Self::RestoreTiered => Some(Extension::Tiering),
            Self::WipeAll | Self::PauseLeader | Self::Restore => Some(Extension::Diskless),
            Self::LoseIsr => Some(Extension::Unclean),
            Self::PartitionHosts | Self::BusyController | Self::RestartHalf => Some(Extension::Witnesses),
            _ => None,
        }
    }

    /// The name on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Crash => "crash",
            Self::PowerLoss => "power-loss",
            Self::CleanShutdown => "clean-stop",
            Self::Wipe => "wipe",
            Self::Pause => "pause",
            Self::ClockJump => "clock-jump",
            Self::PartitionOneWay => "cut-one-way",
            Self::Isolate => "isolate",
            Self::PartitionControllers => "cut-controllers",
            Self::PartitionBrokers => "cut-brokers",
            Self::TransferLeadership => "hand-over",
            Self::RestartInPlace => "restart-in-place",
            Self::ExpireLease => "lapse-lease",
            Self::RefuseProposals => "refuse-proposals",
            Self::SlowDisk => "slow-disk",
            Self::FullDisk => "full-disk",
            Self::RollingRestart => "roll",
            Self::DeleteTopic => "delete-topic",
            Self::BitRot => "bit-rot",
            Self::AlterConfigs => "alter-configs",
            Self::FailedSync => "failed-sync",
            Self::NearlyFullDisk => "cramped-disk",
            Self::BrokenDisk => "broken-disk",
            Self::StopAll => "stop-all",
            Self::Reassign => "reassign",
            Self::CleanerCrash => "cleaner-crash",
            Self::Upgrade => "upgrade",
            Self::LoseIsr => "lose-in-sync",
            Self::PartitionHosts => "cut-hosts",
            Self::BusyController => "busy-controller",
            Self::RestartHalf => "restart-half",
            Self::Rollback => "rollback",
            Self::LoseCheckpoints => "lose-checkpoints",
            Self::MoveLogs => "move-logs",
            Self::MemberCrash => "member-crash",
            Self::WorkerCrash => "worker-crash",
            Self::ThreadCrash => "thread-crash",
            Self::StoreOutage => "store-outage",
            Self::FlakyStore => "flaky-store",
            Self::DamageObjects => "damage-objects",
            Self::AlterTiering => "alter-tiering",
            Self::WipeAll => "wipe-all",
            Self::PauseLeader => "pause-leader",
            Self::Restore => "restore",
            Self::CrashAll => "crash-all",
            Self::NoSpaceAtSync => "no-space-at-sync",
            Self::DeleteRecords => "delete-records",
            Self::WriteToMirror => "write-to-mirror",
            Self::RestoreTiered => "restore-tiered",
        }
    }

    /// Parses a command-line name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|kind| kind.name() == name)
    }
}
