//! The metadata of the write-ahead logs (WALs) that brokers keep in the object store for their diskless partitions.
//!
//! ```text
//!  opened by its broker ─► closed when one of the broker's diskless partitions ─► removed when every partition
//!                          gets a new leader epoch                                that it led has been flushed
//! ```
//!
//! Replay closes and removes WALs by itself, so no decision of the controller can forget to.

use ids::{BrokerId, LeaderEpoch, MetadataOffset, PartitionId};
use imbl::{OrdMap, OrdSet};

/// The metadata offset at which a WAL was opened, and a random number that identifies the process that writes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WalId {
    pub opened_at: MetadataOffset,
    pub writer: u64,
}

/// A WAL that may have records which no remote segment has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wal {
    pub broker: BrokerId,
    /// The objects with lower numbers are flushed.
    pub first_live: u64,
    /// `None` while the WAL is open.
    pub closed_at: Option<MetadataOffset>,
    /// The partitions that the broker led when the WAL was closed, and that have not been flushed since.
    pub pending: OrdSet<PartitionId>,
}

/// A broker's report on whether it can write a WAL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoreReport {
    pub is_working: bool,
    /// The next offset of the broker's image when it began the check.
    pub checked_at: MetadataOffset,
}

/// A position in a WAL. All objects before it are confirmed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WalPosition {
    pub wal: WalId,
    pub number: u64,
}

/// A planned move of a diskless partition. Any other change of the partition's leader epoch removes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Handover {
    pub to: BrokerId,
    /// An operator has requested the move, so it is listed as a reassignment.
    pub is_reassignment: bool,
    pub stage: HandoverStage,
}

/// The progress of a [`Handover`]. The old leader serves until the last stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HandoverStage {
    /// The old leader flushes.
    Requested,
    /// The new leader reads the manifest, and the WAL up to this position.
    Flushed(WalPosition),
    /// The old leader stops writing the partition to its WAL, and waits until the last records are confirmed.
    Prepared,
    /// The new leader is elected. This WAL has no records of the partition from this position on, so it needs no seal.
    Done(WalPosition),
}

/// The state of all WALs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WalImage {
    pub logs: OrdMap<WalId, Wal>,
    /// A partition needs no WAL that was closed below this offset.
    pub released: OrdMap<PartitionId, MetadataOffset>,
    /// The latest report of each broker since it was unfenced.
    pub reports: OrdMap<BrokerId, StoreReport>,
    /// No pointer uses a pack that was written below this offset, and the controller rejects one that does.
    pub pack_cutoff: MetadataOffset,
    /// A finished handover stays until the partition has released its WAL.
    pub handovers: OrdMap<PartitionId, Handover>,
}

/// The content of a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WalChange {
    /// A WAL was opened, trimmed or removed.
    Set(WalId, Option<Wal>),
    /// Each partition has flushed the WALs that were closed below its offset.
    Released(Vec<(PartitionId, MetadataOffset)>),
    Reported(BrokerId, Option<StoreReport>),
    PackCutoff(MetadataOffset),
    Handovers(Vec<(PartitionId, Option<Handover>)>),
}

/// A request of a broker to the controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WalRequest {
    /// Opens a WAL, unless the broker has an open one.
    Open {
        writer: u64,
    },
    /// Raises the first live number of an open WAL.
    Trim {
        wal: WalId,
        first_live: u64,
    },
    Report(StoreReport),
    /// Raises the pack cutoff as far towards this offset as the pointers allow.
    RaisePackCutoff(MetadataOffset),
    /// The broker is ready to take over a partition that is being handed to it.
    Prepared(PartitionId),
    /// A request that only the current leader of a partition may make.
    Leader(PartitionId, LeaderEpoch, LeaderRequest),
}

/// A request of the leader of a diskless partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaderRequest {
    /// Changes nothing. It confirms to the broker that its leader epoch is current.
    CheckEpoch,
    /// The remote log has the partition's records from all WALs that were closed below this offset.
    Release(MetadataOffset),
    /// The local log has failed, so the partition needs a new leader epoch.
    Resign,
    /// The flush before a handover has ended, and the WAL has reached this position.
    Flushed(WalPosition),
    /// Like `Resign`. The leader also promises to write no record of the partition at or after this position.
    HandOver(WalPosition),
}

impl WalImage {
    /// Returns a broker's open WAL.
    #[must_use]
    pub fn open_log(&self, broker: BrokerId) -> Option<(WalId, &Wal)> {
        let mut logs = self.logs.iter().map(|(id, wal)| (*id, wal));
        logs.find(|(_, wal)| wal.broker == broker && wal.closed_at.is_none())
    }

    /// Returns a partition's handover, unless it has finished.
    #[must_use]
    pub fn running_handover(&self, partition: PartitionId) -> Option<Handover> {
        let handover = self.handovers.get(&partition).copied();
        handover.filter(|handover| !matches!(handover.stage, HandoverStage::Done(_)))
    }

    /// Returns the end of a partition's records in the WAL of the leader that has just handed it over.
    #[must_use]
    pub fn handed_over_at(&self, partition: PartitionId) -> Option<WalPosition> {
        match self.handovers.get(&partition)?.stage {
            HandoverStage::Done(end) => Some(end),
            _ => None,
        }
    }

    /// Returns the offset below which a partition has released all closed WALs.
    #[must_use]
    pub fn released_below(&self, partition: PartitionId) -> MetadataOffset {
        self.released.get(&partition).copied().unwrap_or_default()
    }

    /// Removes a partition from the WALs that were closed below `upto`, and removes those that no partition needs.
    pub(crate) fn release(&mut self, partition: PartitionId, upto: MetadataOffset) {
        let affected = self
            .logs
            .iter()
            .filter(|(_, wal)| wal.closed_at < Some(upto) && wal.pending.contains(&partition));
        for id in affected.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.logs[&id].pending.remove(&partition);
            if self.logs[&id].pending.is_empty() {
                self.logs.remove(&id);
            }
            if self.handed_over_at(partition).is_some_and(|end| end.wal == id) {
                self.handovers.remove(&partition);
            }
        }
    }
}
