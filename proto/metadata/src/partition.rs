//! The state of one partition, as records say it and the image keeps it. Holds facts only.

use ids::{BrokerId, DirectoryId, LeaderEpoch, PartitionEpoch};

/// A partition. `in_sync` and `eligible` never overlap, and every member is a replica or was one.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "PartitionRegistration")]
pub struct Partition {
    /// Preferred leader first.
    pub replicas: Vec<BrokerId>,
    /// One per replica.
    pub directories: Vec<DirectoryId>,
    /// In sync.
    pub isr: Vec<BrokerId>,
    /// Eligible leader replicas: not in sync, yet known to hold all committed data (R3.30).
    pub elr: Vec<BrokerId>,
    /// Kept while there is no leader (R3.16).
    pub last_known_leader: Option<BrokerId>,
    /// Being added by a reassignment.
    pub adding_replicas: Vec<BrokerId>,
    /// Being removed by a reassignment.
    pub removing_replicas: Vec<BrokerId>,
    /// Who leads, if anybody.
    pub leader: Option<BrokerId>,
    /// Whether the leader is recovering from an unclean election.
    pub recovery: LeaderRecovery,
    /// Counts leaderships.
    pub leader_epoch: LeaderEpoch,
    /// Counts changes.
    pub epoch: PartitionEpoch,
}

impl Partition {
    /// Whether a reassignment is in progress.
    #[must_use]
    pub fn is_reassigning(&self) -> bool {
        !self.adding_replicas.is_empty() || !self.removing_replicas.is_empty()
    }

    /// Whether a replica is known to hold all that is committed: it is in sync or eligible.
    #[must_use]
    pub fn is_in_isr_or_elr(&self, broker: BrokerId) -> bool {
        self.isr.contains(&broker) || self.elr.contains(&broker)
    }

    /// Whether the change from `before` elected a leader that may lack committed records (R3.14).
    #[must_use]
    pub fn was_elected_uncleanly(&self, before: &Self) -> bool {
        self.recovery == LeaderRecovery::Recovering
            && self.leader.is_some_and(|leader| !before.is_in_isr_or_elr(leader))
    }

    /// The directory that holds the replica on this broker; nothing where it has none.
    #[must_use]
    pub fn directory_on(&self, broker: BrokerId) -> Option<DirectoryId> {
        let index = self.replicas.iter().position(|replica| *replica == broker)?;
        self.directories.get(index).copied()
    }
}

/// Whether a leader was elected with all committed data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[doc(alias = "LeaderRecoveryState")]
pub enum LeaderRecovery {
    /// The leader had everything.
    #[default]
    Recovered,
    /// The leader may lack committed data: it was elected uncleanly (R3.14).
    Recovering,
}

/// Where the log of a replica ends. Of two, the greater one has what a later leader wrote, or more of the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogEndPosition {
    /// In which leadership its last record was written; `None` without records.
    pub last_epoch: Option<LeaderEpoch>,
    /// Behind its last record.
    pub end_offset: i64,
}

/// What a broker says of its replica of a partition that has no leader, or is about to depend on it alone. It is never in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogReport {
    /// The leader epoch of the partition when it looked.
    pub leader_epoch: LeaderEpoch,
    /// Where its log ends.
    pub log_end: LogEndPosition,
    /// It knows that everything below was committed, whether it has it or not.
    pub committed_end: i64,
}
