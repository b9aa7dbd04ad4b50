//! What brokers report after a metadata rollback. Reports are never written to the metadata log.

use ids::{DirectoryId, PartitionId};

use super::{Counters, Lineage, LogReport, ReplicaLog};

/// The metadata history that a broker's logs belong to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BrokerLineage {
    pub lineage: Lineage,
    /// The highest values that the broker has ever seen.
    pub seen: Counters,
    /// The broker followed a quorum with another founding ID. The receiving controller sets this.
    pub is_from_other_quorum: bool,
    /// The broker may rejoin without `millrace metadata restore`: it has no logs, or an operator deleted its lineage file.
    pub is_discarded: bool,
}

/// A partition directory on a broker's disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredLog {
    pub topic_name: String,
    pub partition: PartitionId,
    pub directory: DirectoryId,
    /// The broker has set the log aside, because the metadata did not assign it to the broker.
    pub is_stray: bool,
    /// The log continues in the object store, so its topic was tiered.
    pub has_remote_records: bool,
    /// The size of the directory's segments. Zero from an older release.
    pub size_bytes: u64,
    pub log: ReplicaLog,
}

/// The partition directories on all of a broker's disks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoredLogs {
    pub found: Vec<StoredLog>,
    /// A log or a log directory could not be read, so the broker may have logs that are not listed.
    pub is_incomplete: bool,
}

impl StoredLogs {
    /// Returns the report on a partition whose log is not listed.
    #[must_use]
    pub fn report_for_unlisted(&self) -> LogReport {
        if self.is_incomplete {
            LogReport::Unreadable
        } else {
            LogReport::Missing
        }
    }
}

impl BrokerLineage {
    /// Returns the highest values that the broker has seen, including the leader epochs in its logs.
    #[must_use]
    pub fn seen_with(&self, logs: &[StoredLog]) -> Counters {
        let in_logs = logs.iter().filter_map(|stored| stored.log.last_epoch).max();
        self.seen.max(Counters {
            next_offset: self.lineage.next_offset,
            term: self.lineage.last_term,
            leader_epoch: in_logs.unwrap_or_default(),
            ..Counters::default()
        })
    }
}
