//! The optional parts of a plan, and their names on the command line.

/// A later addition to plans. Each has its own random stream, so without it a seed behaves as it did before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Extension {
    /// Consumer groups, and the topic of their coordinators.
    Groups,
    /// Disks that corrupt written data.
    BitRot,
    /// Topic configuration changes.
    Configs,
    /// Syncs that fail.
    FailedSyncs,
    /// Disks that fill at any moment.
    NearlyFullDisks,
    /// Several log directories, of which one may fail.
    Directories,
    /// All brokers stopped at the same moment.
    StopAll,
    /// Partition reassignments.
    Reassign,
    /// Topics that are compacted, and records with keys.
    Compaction,
    /// Transactions, and the topic of their coordinators.
    Transactions,
    /// A cluster that begins with an older release.
    Upgrades,
    /// Topics that allow unclean elections.
    Unclean,
    /// Brokers that probe each other and leave a controller that has been replaced.
    Witnesses,
    /// Metadata rollbacks.
    Rollback,
    /// Offset commits of fenced producers that skip the verification.
    Unverified,
    /// Retention of the transactions' topic, and expiry of committed offsets.
    Retention,
    /// Moves of logs between log directories.
    Moves,
    /// Restart leases and maintenance mode.
    Leases,
    /// A group with the consumer rebalance protocol.
    ConsumerProtocol,
    /// A share group.
    ShareGroups,
    /// Tiered topics and their object store.
    Tiering,
    /// Diskless topics. They need [`Self::Tiering`].
    Diskless,
    /// A mirror and its source.
    Mirror,
    /// A streams group.
    StreamsGroups,
    /// All brokers killed at the same moment.
    CrashAll,
    /// A producer with `acks=1`.
    AcksOne,
    /// Retention by time and DeleteRecords for the plain topics.
    Deletions,
    /// Transactional producers that commit their offsets as members of a consumer group.
    TxnMembers,
}

impl Extension {
    /// Every extension.
    pub const ALL: &[Self] = &[
        Self::Groups,
        Self::BitRot,
        Self::Configs,
        Self::FailedSyncs,
        Self::NearlyFullDisks,
        Self::Directories,
        Self::StopAll,
        Self::Reassign,
        Self::Compaction,
        Self::Transactions,
        Self::Upgrades,
        Self::Unclean,
        Self::Witnesses,
        Self::Rollback,
        Self::Unverified,
        Self::Retention,
        Self::Moves,
        Self::Leases,
        Self::ConsumerProtocol,
        Self::ShareGroups,
        Self::Tiering,
        Self::Diskless,
        Self::Mirror,
        Self::StreamsGroups,
        Self::CrashAll,
        Self::AcksOne,
        Self::Deletions,
        Self::TxnMembers,
    ];

    /// The name on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Groups => "groups",
            Self::BitRot => "bit-rot",
            Self::Configs => "configs",
            Self::FailedSyncs => "failed-syncs",
            Self::NearlyFullDisks => "cramped-disks",
            Self::Directories => "directories",
            Self::StopAll => "stop-all",
            Self::Reassign => "reassign",
            Self::Compaction => "compaction",
            Self::Transactions => "transactions",
            Self::Upgrades => "upgrades",
            Self::Unclean => "unclean",
            Self::Witnesses => "witnesses",
            Self::Rollback => "rollback",
            Self::Unverified => "unverified",
            Self::Retention => "retention",
            Self::Moves => "moves",
            Self::Leases => "leases",
            Self::ConsumerProtocol => "consumer-protocol",
            Self::ShareGroups => "share-groups",
            Self::Tiering => "tiering",
            Self::Diskless => "diskless",
            Self::Mirror => "mirror",
            Self::StreamsGroups => "streams-groups",
            Self::CrashAll => "crash-all",
            Self::AcksOne => "acks-one",
            Self::Deletions => "deletions",
            Self::TxnMembers => "txn-members",
        }
    }

    /// Parses a command-line name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|extra| extra.name() == name)
    }
}
