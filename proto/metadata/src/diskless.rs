//! Queries of an image about diskless topics, whose records are in the object store alone.

use ids::{MetadataOffset, PartitionId, StorageMode, TopicId};

use crate::feature::RequiredLevel;
use crate::image::{Image, Topic};
use crate::record::{ConfigResource, Record};
use crate::remote_log::COMMIT_CHANGES_MAX;
use crate::tiering::is_enabled;
use crate::wal::{Handover, WalChange, WalImage};

pub use crate::remote_log::DISKLESS_ENABLE;

/// The topic key that keeps leaders in one rack.
pub const LEADER_RACK: &str = "diskless.leader.rack";
/// The topic keys that a release without diskless topics rejects.
pub const TOPIC_KEYS: [&str; 2] = [DISKLESS_ENABLE, LEADER_RACK];

/// Returns the records that release closed WALs.
pub fn release_records(released: impl IntoIterator<Item = (PartitionId, MetadataOffset)>) -> Vec<Record> {
    let released: Vec<_> = released.into_iter().collect();
    let chunks = released.chunks(COMMIT_CHANGES_MAX);
    chunks
        .map(|chunk| Record::WalChanged(WalChange::Released(chunk.to_vec())))
        .collect()
}

/// Returns the records that set or remove handovers.
pub fn handover_records(changes: impl IntoIterator<Item = (PartitionId, Option<Handover>)>) -> Vec<Record> {
    let changes: Vec<_> = changes.into_iter().collect();
    let chunks = changes.chunks(COMMIT_CHANGES_MAX);
    chunks
        .map(|chunk| Record::WalChanged(WalChange::Handovers(chunk.to_vec())))
        .collect()
}

/// Returns the records of a snapshot.
pub(crate) fn wal_records(wal: &WalImage) -> impl Iterator<Item = Record> {
    let logs = wal
        .logs
        .iter()
        .map(|(id, wal)| WalChange::Set(*id, Some(wal.clone())));
    let reports = wal
        .reports
        .iter()
        .map(|(id, report)| WalChange::Reported(*id, Some(*report)));
    let cutoff = (wal.pack_cutoff > MetadataOffset(0)).then_some(WalChange::PackCutoff(wal.pack_cutoff));
    let handovers = wal.handovers.iter().map(|(id, handover)| (*id, Some(*handover)));
    release_records(wal.released.clone())
        .into_iter()
        .chain(logs.chain(reports).chain(cutoff).map(Record::WalChanged))
        .chain(handover_records(handovers))
}

/// Returns the records that remove what is left after the last diskless topic was deleted.
pub(crate) fn removal_records(wal: &WalImage) -> impl Iterator<Item = Record> {
    let logs = wal.logs.keys().map(|id| WalChange::Set(*id, None));
    let reports = wal.reports.keys().map(|id| WalChange::Reported(*id, None));
    let cutoff = (wal.pack_cutoff > MetadataOffset(0)).then_some(WalChange::PackCutoff(MetadataOffset(0)));
    logs.chain(reports).chain(cutoff).map(Record::WalChanged)
}

impl Image {
    /// Returns true if the topic exists and is diskless.
    #[must_use]
    pub fn is_diskless(&self, topic: TopicId) -> bool {
        self.storage_mode(topic) == StorageMode::Diskless
    }

    /// Returns true if the topic's remote logs keep their producer snapshots when all records are deleted.
    #[must_use]
    pub fn keeps_producers(&self, topic: TopicId) -> bool {
        self.is_diskless(topic) && RequiredLevel::FOR_KEPT_PRODUCERS.is_met(self)
    }

    /// Returns the diskless topics, ordered by name.
    pub fn diskless_topics(&self) -> impl Iterator<Item = &Topic> {
        self.configs
            .iter()
            .filter_map(|(resource, overrides)| match resource {
                ConfigResource::Topic(name) if is_enabled(overrides, DISKLESS_ENABLE) => {
                    self.topic_by_name(name).map(AsRef::as_ref)
                }
                _ => None,
            })
    }

    /// Returns the partitions of all diskless topics.
    pub fn diskless_partitions(&self) -> impl Iterator<Item = PartitionId> {
        self.diskless_topics().flat_map(|topic| {
            topic.partitions.keys().map(|index| PartitionId {
                topic: topic.id,
                index: *index,
            })
        })
    }

    /// Returns true if a metadata rollback may have lost WALs of this diskless partition. Its next leader must then read
    /// every WAL in the store from before the rollback.
    #[must_use]
    pub fn has_lost_wals(&self, id: PartitionId) -> bool {
        self.predates_rollback(id, self.wal.released_below(id))
    }

    /// Returns the highest pack cutoff that the pointers allow. It covers a pack that was written with this very image.
    #[must_use]
    pub fn max_pack_cutoff(&self) -> MetadataOffset {
        // After a rollback, any pack may hold the newest manifest of a partition.
        if self.diskless_partitions().any(|id| self.is_remote_log_stale(id)) {
            return self.wal.pack_cutoff;
        }
        let in_use = self.remote.logs.values().filter_map(|log| log.packs);
        in_use
            .map(|packs| packs.oldest)
            .fold(self.next_offset.next(), MetadataOffset::min)
    }

    /// Returns true if closed WALs may have records of this diskless partition that its remote log lacks.
    #[must_use]
    pub fn has_pending_wals(&self, id: PartitionId) -> bool {
        self.has_lost_wals(id) || self.wal.logs.values().any(|wal| wal.pending.contains(&id))
    }
}
