//! The state of one partition, as records say it and the image keeps it. Holds facts only.

use crate::ids::{BrokerId, DirectoryId, LeaderEpoch, PartitionEpoch};

/// A partition. `in_sync` and `eligible` never overlap, and every member is a replica or was one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Partition {
    /// Preferred leader first.
    pub replicas: Vec<BrokerId>,
    /// One per replica.
    pub directories: Vec<DirectoryId>,
    /// In sync.
    pub in_sync: Vec<BrokerId>,
    /// Eligible leader replicas: not in sync, yet known to hold all committed data (R3.30).
    pub eligible: Vec<BrokerId>,
    /// Kept while there is no leader (R3.16).
    pub last_known_leader: Option<BrokerId>,
    /// Being added by a reassignment.
    pub adding: Vec<BrokerId>,
    /// Being removed by a reassignment.
    pub removing: Vec<BrokerId>,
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
        !self.adding.is_empty() || !self.removing.is_empty()
    }

    /// The directory that holds the replica on this broker; nothing where it has none.
    #[must_use]
    pub fn directory_on(&self, broker: BrokerId) -> Option<DirectoryId> {
        let place = self.replicas.iter().position(|replica| *replica == broker)?;
        self.directories.get(place).copied()
    }
}

/// Whether a leader was elected with all committed data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LeaderRecovery {
    /// The leader had everything.
    #[default]
    Recovered,
    /// The leader may lack committed data: it was elected uncleanly (R3.14).
    Recovering,
}
