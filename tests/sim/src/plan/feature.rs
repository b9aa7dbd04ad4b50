//! The optional parts of a plan, and their names on the command line.

use crate::named_enum::named_enum;

named_enum! {
    /// An optional part of a plan. Each has its own random stream, so it changes no plan that does not have it. A new one goes last.
    Feature {
        /// Consumer groups, and the topic of their coordinators.
        Groups = "groups",
        /// Disks that corrupt written data.
        BitRot = "bit-rot",
        /// Topic configuration changes.
        Configs = "configs",
        /// Syncs that fail.
        FailedSyncs = "failed-syncs",
        /// Disks that fill at any moment.
        NearlyFullDisks = "cramped-disks",
        /// Several log directories, of which one may fail.
        Directories = "directories",
        /// All brokers stopped at the same moment.
        StopAll = "stop-all",
        /// Partition reassignments.
        Reassign = "reassign",
        /// Topics that are compacted, and records with keys.
        Compaction = "compaction",
        /// Transactions, and the topic of their coordinators.
        Transactions = "transactions",
        /// A cluster that begins with an older release.
        Upgrades = "upgrades",
        /// Topics that allow unclean elections.
        Unclean = "unclean",
        /// Brokers that probe each other and leave a controller that has been replaced.
        Witnesses = "witnesses",
        /// Metadata rollbacks.
        Rollback = "rollback",
        /// Offset commits of fenced producers that skip the verification.
        Unverified = "unverified",
        /// Retention of the transactions' topic, and expiry of committed offsets.
        Retention = "retention",
        /// Moves of logs between log directories.
        Moves = "moves",
        /// Restart leases and maintenance mode.
        Leases = "leases",
        /// A group with the consumer rebalance protocol.
        ConsumerProtocol = "consumer-protocol",
        /// A share group.
        ShareGroups = "share-groups",
        /// Tiered topics and their object store.
        Tiering = "tiering",
        /// Diskless topics. They need [`Self::Tiering`].
        Diskless = "diskless",
        /// A mirror and its source.
        Mirror = "mirror",
        /// A streams group.
        StreamsGroups = "streams-groups",
        /// All brokers killed at the same moment.
        CrashAll = "crash-all",
        /// A producer with `acks=1`.
        AcksOne = "acks-one",
        /// Retention by time and DeleteRecords for the plain topics.
        Deletions = "deletions",
        /// Transactional producers that commit their offsets as members of a consumer group.
        TxnMembers = "txn-members",
        /// A last fault that makes clients fail for more than half a minute.
        LongOutages = "long-outages",
        /// Logs that get their directory with their first record.
        LazyLogs = "lazy-logs",
        /// Background syncs that take seconds.
        LateSyncs = "late-syncs",
        /// A balancer that acts, and brokers in racks.
        Balancer = "balancer",
        /// No grace period for a broker whose port has closed.
        FastFencing = "fast-fencing",
        /// A producer that counts a batch as written when a later one is acknowledged, and often restarts.
        Librdkafka = "librdkafka",
        /// A power loss beyond the guarantee of `acks=all`.
        ExcessPowerLoss = "excess-power-loss",
        /// Files that are missing or damaged.
        FileDamage = "file-damage",
        /// A mirror whose source compacts by key.
        CompactedMirror = "compacted-mirror",
        /// Cleaner crashes that wait for a sync, because few of its changes are syncs.
        CleanerSyncs = "cleaner-syncs",
        // Each of these is the kind of fault with the same name.
        NoSpaceAtSync = "no-space-at-sync",
        WriteToMirror = "write-to-mirror",
        RestoreTiered = "restore-tiered",
        PowerLossAll = "power-loss-all",
        CancelStuckMove = "cancel-stuck-move",
        LossyRecovery = "lossy-recovery",
        RotReplicas = "rot-replicas",
        RepairCrash = "repair-crash",
    }
}

impl Feature {
    /// The features from `groups` to `share-groups`, which `--features` calls `base`. Pinned runs rely on this list.
    pub const BASE: &[Self] = Self::ALL.split_at(Self::Tiering as usize).0;

    /// Returns the name of the random stream that decides whether a run has this feature.
    pub(super) fn stream(self) -> String {
        match self {
            // Another name would change the plans of pinned runs.
            Self::Leases => "leases".to_owned(),
            Self::Mirror => "with a mirror".to_owned(),
            Self::CompactedMirror => "a compacted source".to_owned(),
            Self::RestoreTiered => "with unclean".to_owned(),
            _ => format!("with {}", self.name()),
        }
    }
}
