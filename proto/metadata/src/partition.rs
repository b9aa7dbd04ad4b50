//! The state of one partition, as stored in records and in the image. This module makes no decisions.

use ids::{BrokerId, DirectoryId, LeaderEpoch, PartitionEpoch};

/// A partition. `isr` and `elr` never overlap, and every member is or was a replica.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "PartitionRegistration")]
pub struct Partition {
    /// Preferred leader first.
    pub replicas: Vec<BrokerId>,
    /// One per replica.
    pub directories: Vec<DirectoryId>,
    pub isr: Vec<BrokerId>,
    /// Eligible leader replicas: outside the ISR, but known to hold all committed data (R3.30).
    pub elr: Vec<BrokerId>,
    /// The replicas that had all committed data until an unclean shutdown removed them from the ISR or the ELR. Each
    /// still has that data unless it lost power. Empty while the ISR is large enough to commit more.
    pub last_known_elr: Vec<BrokerId>,
    /// Kept while there is no leader (R3.16).
    pub last_known_leader: Option<BrokerId>,
    /// Being added by a reassignment.
    pub adding_replicas: Vec<BrokerId>,
    /// Being removed by a reassignment.
    pub removing_replicas: Vec<BrokerId>,
    pub leader: Option<BrokerId>,
    pub recovery: LeaderRecovery,
    pub leader_epoch: LeaderEpoch,
    pub epoch: PartitionEpoch,
    /// The leader epoch that began with the latest unclean election. Replay derives it, and snapshots keep it.
    pub last_unclean_epoch: Option<LeaderEpoch>,
    /// The `min.insync.replicas` from before it was lowered. It stays in force until the ISR has synced the records that
    /// were acknowledged under it.
    pub retained_min_isr: Option<u32>,
}

impl Partition {
    /// Returns true if a reassignment is in progress.
    #[must_use]
    pub fn is_reassigning(&self) -> bool {
        !self.adding_replicas.is_empty() || !self.removing_replicas.is_empty()
    }

    /// Returns the replicas that remain once the reassignment in progress has completed.
    pub fn target_replicas(&self) -> impl Iterator<Item = BrokerId> + Clone + '_ {
        let replicas = self.replicas.iter().copied();
        replicas.filter(|id| !self.removing_replicas.contains(id))
    }

    /// Returns the replicas that remain if the reassignment in progress is cancelled.
    pub fn original_replicas(&self) -> impl Iterator<Item = BrokerId> + Clone + '_ {
        let replicas = self.replicas.iter().copied();
        replicas.filter(|id| !self.adding_replicas.contains(id))
    }

    /// Returns the intended number of replicas. During a reassignment, `replicas` lists more.
    #[must_use]
    pub fn replication_factor(&self) -> usize {
        self.target_replicas().count()
    }

    /// Returns true if this ISR has the replicas that the reassignment in progress needs to complete (R3.62).
    #[must_use]
    pub fn is_reassignment_copied(&self) -> bool {
        let is_in_isr = |id: &BrokerId| self.isr.contains(id);
        let mut staying = self
            .replicas
            .iter()
            .filter(|id| !self.removing_replicas.contains(id));
        let shrinks = self.adding_replicas.len() < self.removing_replicas.len();
        self.is_reassigning()
            && self.adding_replicas.iter().all(is_in_isr)
            && staying.clone().any(is_in_isr)
            && (!shrinks || staying.all(is_in_isr))
    }

    /// Returns the replicas that must sync their logs before the controller removes others, or applies a lower
    /// `min.insync.replicas`. Either change would otherwise let fewer power losses take an acknowledged record.
    pub fn replicas_to_sync(&self) -> impl Iterator<Item = BrokerId> + '_ {
        let awaits_removal = !self.removing_replicas.is_empty() && self.is_reassignment_copied();
        self.isr.iter().copied().filter(move |id| {
            let replaces_others = awaits_removal && !self.removing_replicas.contains(id);
            self.leader.is_some() && (replaces_others || self.retained_min_isr.is_some())
        })
    }

    /// Returns true if a replica is in the ISR or the ELR, and so is known to hold all committed data.
    #[must_use]
    pub fn is_in_isr_or_elr(&self, broker: BrokerId) -> bool {
        self.isr.contains(&broker) || self.elr.contains(&broker)
    }

    /// Returns true if a replica has all committed records, unless it has lost power.
    #[must_use]
    pub fn has_committed_records(&self, broker: BrokerId) -> bool {
        self.is_in_isr_or_elr(broker) || self.last_known_elr.contains(&broker)
    }

    /// Returns true if the change from `before` elected a leader that may lack committed records (R3.14).
    #[must_use]
    pub fn was_elected_uncleanly(&self, before: &Self) -> bool {
        self.recovery == LeaderRecovery::Recovering
            && self.leader.is_some_and(|leader| !before.is_in_isr_or_elr(leader))
    }

    /// Returns the directory of this broker's replica, or `None` if it has no replica.
    #[must_use]
    pub fn directory_on(&self, broker: BrokerId) -> Option<DirectoryId> {
        let index = self.replicas.iter().position(|replica| *replica == broker)?;
        self.directories.get(index).copied()
    }
}

/// The recovery state of a leader after its election.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[doc(alias = "LeaderRecoveryState")]
pub enum LeaderRecovery {
    /// The leader had all committed data.
    #[default]
    Recovered,
    /// The leader may lack committed data: it was elected uncleanly (R3.14).
    Recovering,
}

/// The end of a replica's log. Positions order by last epoch, then by end offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogEndPosition {
    /// The leader epoch of the last record. `None` for an empty log.
    pub last_epoch: Option<LeaderEpoch>,
    /// The log end offset.
    pub end_offset: i64,
}

/// A broker's report on its replica of a partition that has no leader, depends on this replica alone, or must not rely on it.
/// Reports are never written to the metadata log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogReport {
    /// The partition's leader epoch at the time of the report.
    pub leader_epoch: LeaderEpoch,
    pub log_end: LogEndPosition,
    /// The end of the log without its last leader epoch. `None` if the log has no epoch, or the broker runs an older
    /// release.
    pub before_last_epoch: Option<LogEndPosition>,
    /// The offset below which the broker knows that all records were committed, whether or not it has them.
    pub committed_end: i64,
    /// The leader epoch of the record before `committed_end`, if the log has lost that record.
    pub missing_epoch: Option<LeaderEpoch>,
    /// The log is new or has lost records, and has not been in the ISR since.
    pub is_incomplete: bool,
    /// The end of its last gap, if it lacks records below its end.
    pub gap_end: Option<i64>,
}

impl LogReport {
    /// The report on a log that is too damaged to open. Its leader epoch keeps it out of every comparison.
    pub const UNREADABLE: Self = Self {
        leader_epoch: LeaderEpoch(-2),
        log_end: LogEndPosition {
            last_epoch: None,
            end_offset: 0,
        },
        before_last_epoch: None,
        committed_end: 0,
        missing_epoch: None,
        is_incomplete: true,
        gap_end: None,
    };

    /// Returns true if the log may be elected only after a comparison with the others.
    #[must_use]
    pub fn lacks_records(&self) -> bool {
        // An older release reports only the offsets.
        self.is_incomplete || self.log_end.end_offset < self.committed_end
    }
}
