//! The kinds of fault, and their names on the command line.

use super::feature::Feature;
use crate::named_enum::named_enum;

named_enum! {
    /// A kind of fault. Plans depend on the order, so a new kind goes last. It must belong to a new [`Feature`].
    FaultKind {
        /// A process is killed while its host stays up.
        Crash = "crash",
        /// A host loses power: unsynced data is lost or torn.
        PowerLoss = "power-loss",
        /// A broker shuts down gracefully.
        CleanShutdown = "clean-stop",
        /// A broker comes back with an empty disk.
        Wipe = "wipe",
        /// A process is paused.
        Pause = "pause",
        /// A wall clock jumps.
        ClockJump = "clock-jump",
        /// Messages go one way only.
        PartitionOneWay = "cut-one-way",
        /// A node is partitioned from all others.
        Isolate = "isolate",
        /// A broker is partitioned from the controllers.
        PartitionControllers = "cut-controllers",
        /// Two brokers are partitioned from each other.
        PartitionBrokers = "cut-brokers",
        /// The quorum leader transfers leadership.
        TransferLeadership = "hand-over",
        /// The quorum core of the leader is rebuilt in its process.
        RestartInPlace = "restart-in-place",
        /// A controller is briefly partitioned from the others, so a leader's lease expires.
        ExpireLease = "lapse-lease",
        /// Proposals are briefly rejected.
        RefuseProposals = "refuse-proposals",
        /// A disk is slow.
        SlowDisk = "slow-disk",
        /// A disk is full.
        FullDisk = "full-disk",
        /// All brokers restart gracefully, one at a time.
        RollingRestart = "roll",
        /// A topic is deleted, and another one created under its name.
        DeleteTopic = "delete-topic",
        /// A bit of a batch flips, or a page of a segment is zeroed.
        BitRot = "bit-rot",
        /// A topic's configuration changes.
        AlterConfigs = "alter-configs",
        /// A disk fails a writeback and reports the error once.
        FailedSync = "failed-sync",
        /// A disk has little free space left and then fills up.
        NearlyFullDisk = "cramped-disk",
        /// The disk of one log directory fails.
        BrokenDisk = "broken-disk",
        /// All brokers shut down gracefully at the same time.
        StopAll = "stop-all",
        /// Partitions are reassigned. Some reassignments still in progress are later cancelled or redirected.
        Reassign = "reassign",
        /// A broker crashes, with a power loss if allowed, at a write, sync or rename of a compaction pass.
        CleanerCrash = "cleaner-crash",
        /// Brokers are upgraded and rolled back while the newer feature level is finalized, used and lowered.
        Upgrade = "upgrade",
        /// A partition loses its followers and then its leader, and has an unclean election.
        LoseIsr = "lose-in-sync",
        /// Two hosts, each with its broker and controller, are partitioned from each other.
        PartitionHosts = "cut-hosts",
        /// The active controller's driver stalls while its quorum member keeps running.
        BusyController = "busy-controller",
        /// Half of the brokers are restarted at once.
        RestartHalf = "restart-half",
        /// The controllers continue from an earlier point of the metadata log.
        Rollback = "rollback",
        /// A broker is killed, and restarts without the `txnindex-checkpoint` files of its logs.
        LoseCheckpoints = "lose-checkpoints",
        /// A broker moves its logs to other log directories, and may crash at any write, sync or rename of a move.
        MoveLogs = "move-logs",
        /// A member of the consumer group restarts without revoking its partitions or leaving.
        MemberCrash = "member-crash",
        /// A worker of the share group restarts without acknowledging its records or leaving.
        WorkerCrash = "worker-crash",
        /// The object store serves no request of one broker or of all.
        StoreOutage = "store-outage",
        /// Half of the requests to the object store are throttled, lost, late or repeated.
        FlakyStore = "flaky-store",
        /// Objects are damaged or missing until an operator restores them.
        DamageObjects = "damage-objects",
        /// A topic stops copying or turns tiering off, and usually resumes later.
        AlterTiering = "alter-tiering",
        /// All brokers are killed at once and come back with empty disks, if every topic is diskless.
        WipeAll = "wipe-all",
        /// A diskless leader is paused until its successor has flushed its records and its write-ahead log is deleted.
        PauseLeader = "pause-leader",
        /// All disks are lost, and the controllers continue from the newest metadata copy in the object store.
        Restore = "restore",
        /// A member of the streams group restarts without revoking its tasks or leaving.
        ThreadCrash = "thread-crash",
        /// All brokers are killed at once. One of them may lose power, and another may crash again while it starts.
        CrashAll = "crash-all",
        /// A sync of a log fails once for lack of space, and its broker keeps running.
        NoSpaceAtSync = "no-space-at-sync",
        /// A client deletes the first records of a plain topic's partition.
        DeleteRecords = "delete-records",
        /// A producer writes to the topic of a running mirror.
        WriteToMirror = "write-to-mirror",
        /// Like `Restore`, for tiered topics. They lose the records that are not copied yet.
        RestoreTiered = "restore-tiered",
        /// Selects a last fault of more than half a minute. The plan has that fault under its own kind.
        LongOutage = "long-outage",
        /// All brokers lose power at once, if every batch is synced before its acknowledgement.
        PowerLossAll = "power-loss-all",
        /// A reassignment gets stuck while its new replica counts towards `min.insync.replicas`. It is cancelled, and
        /// the leader loses power.
        CancelStuckMove = "cancel-stuck-move",
        /// More brokers lose power than the guarantee of `acks=all` allows.
        ExcessPowerLoss = "excess-power-loss",
        /// A broker stops or is killed, and starts again with one file missing or damaged.
        DamageFile = "damage-file",
        /// The quorum is recovered while one broker is behind, one is down, and one has lost its power or its disk.
        LossyRecovery = "lossy-recovery",
        /// Two or all replicas of a partition get bit rot, each at other offsets.
        RotReplicas = "rot-replicas",
        /// A replica gets bit rot, and its broker crashes, with a power loss if allowed, during the repair.
        RepairCrash = "repair-crash",
    }
}

impl FaultKind {
    /// Returns true for an operator's action. These are selected from their own random stream.
    pub(super) fn is_operator_action(self) -> bool {
        self == Self::DeleteTopic
    }

    /// Returns the feature that enables this kind, if it belongs to one.
    pub(crate) fn feature(self) -> Option<Feature> {
        match self {
            Self::BitRot => Some(Feature::BitRot),
            Self::AlterConfigs => Some(Feature::Configs),
            Self::FailedSync => Some(Feature::FailedSyncs),
            Self::NoSpaceAtSync => Some(Feature::NoSpaceAtSync),
            Self::DeleteRecords => Some(Feature::Deletions),
            Self::WriteToMirror => Some(Feature::WriteToMirror),
            Self::NearlyFullDisk => Some(Feature::NearlyFullDisks),
            Self::BrokenDisk => Some(Feature::Directories),
            Self::LongOutage => Some(Feature::LongOutages),
            Self::StopAll => Some(Feature::StopAll),
            Self::CrashAll => Some(Feature::CrashAll),
            Self::PowerLossAll => Some(Feature::PowerLossAll),
            Self::ExcessPowerLoss => Some(Feature::ExcessPowerLoss),
            Self::Reassign => Some(Feature::Reassign),
            Self::CancelStuckMove => Some(Feature::CancelStuckMove),
            Self::CleanerCrash => Some(Feature::Compaction),
            Self::Upgrade => Some(Feature::Upgrades),
            Self::DamageFile => Some(Feature::FileDamage),
            Self::RotReplicas => Some(Feature::RotReplicas),
            Self::RepairCrash => Some(Feature::RepairCrash),
            Self::Rollback => Some(Feature::Rollback),
            Self::LossyRecovery => Some(Feature::LossyRecovery),
            Self::LoseCheckpoints => Some(Feature::Retention),
            Self::MoveLogs => Some(Feature::Moves),
            Self::MemberCrash => Some(Feature::ConsumerProtocol),
            Self::WorkerCrash => Some(Feature::ShareGroups),
            Self::ThreadCrash => Some(Feature::StreamsGroups),
            Self::StoreOutage | Self::FlakyStore | Self::DamageObjects | Self::AlterTiering => {
                Some(Feature::Tiering)
            }
            Self::RestoreTiered => Some(Feature::RestoreTiered),
            Self::WipeAll | Self::PauseLeader | Self::Restore => Some(Feature::Diskless),
            Self::LoseIsr => Some(Feature::Unclean),
            Self::PartitionHosts | Self::BusyController | Self::RestartHalf => Some(Feature::Witnesses),
            _ => None,
        }
    }
}
