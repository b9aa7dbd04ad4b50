//! Queries of an image about tiered topics.

use std::collections::BTreeMap;

use ids::{MetadataOffset, PartitionId, PartitionIndex, StorageMode, TopicId};

use crate::image::{Image, Topic};
pub use crate::internal_topics::INTERNAL_TOPICS;
use crate::record::{ConfigResource, Record};
use crate::remote_log::{COMMIT_CHANGES_MAX, DISKLESS_ENABLE, REMOTE_STORAGE_ENABLE, RemoteLog};

/// Returns true if a topic's overrides set a boolean key to true.
#[must_use]
pub fn is_enabled(overrides: &BTreeMap<String, String>, key: &str) -> bool {
    overrides
        .get(key)
        .is_some_and(|value| value.trim_matches(|c| c <= ' ').eq_ignore_ascii_case("true"))
}

/// Returns where the records of a topic with these overrides are stored.
#[must_use]
pub fn storage_mode_of(topic: &str, overrides: &BTreeMap<String, String>) -> StorageMode {
    if is_enabled(overrides, DISKLESS_ENABLE) {
        StorageMode::Diskless
    } else if is_enabled(overrides, REMOTE_STORAGE_ENABLE) && !INTERNAL_TOPICS.contains(&topic) {
        StorageMode::Tiered
    } else {
        StorageMode::Local
    }
}

/// Returns the records that set or remove these pointers.
pub fn pointer_records(logs: impl IntoIterator<Item = (PartitionId, Option<RemoteLog>)>) -> Vec<Record> {
    let logs: Vec<_> = logs.into_iter().collect();
    logs.chunks(COMMIT_CHANGES_MAX)
        .map(|chunk| Record::RemoteLogsChanged(chunk.to_vec()))
        .collect()
}

impl Image {
    /// Returns where a topic's records are stored. A topic that does not exist counts as local.
    #[must_use]
    pub fn storage_mode(&self, topic: TopicId) -> StorageMode {
        self.topic_overrides(topic)
            .map_or(StorageMode::Local, |overrides| {
                storage_mode_of(&self.topics[&topic].name, overrides)
            })
    }

    /// Returns true if the topic exists and has remote logs. That includes diskless topics.
    #[must_use]
    pub fn is_tiered(&self, topic: TopicId) -> bool {
        self.storage_mode(topic) != StorageMode::Local
    }

    pub(crate) fn topic_overrides(&self, topic: TopicId) -> Option<&BTreeMap<String, String>> {
        let resource = ConfigResource::Topic(self.topics.get(&topic)?.name.clone());
        self.configs.get(&resource).map(AsRef::as_ref)
    }

    /// Returns the topics that use tiered storage.
    pub fn tiered_topics(&self) -> impl Iterator<Item = &Topic> {
        self.topics
            .values()
            .map(AsRef::as_ref)
            .filter(|topic| self.is_tiered(topic.id))
    }

    /// Returns true if a metadata rollback may have lost newer pointers of this partition. Its leader must then find the
    /// newest manifest in the store, and nothing may be concluded from the pointer meanwhile.
    #[must_use]
    pub fn is_remote_log_stale(&self, id: PartitionId) -> bool {
        self.predates_rollback(id, self.remote.log(id).version)
    }

    /// Returns true if retention and compaction of this topic wait for an operator after a rollback. The coordinators
    /// depend on the compaction of the internal topics, which continues.
    #[must_use]
    pub fn is_retention_paused(&self, topic: TopicId) -> bool {
        self.rollback.is_retention_paused()
            && self.is_topic_from_before_rollback(topic)
            && !INTERNAL_TOPICS.contains(&self.topics[&topic].name.as_str())
    }

    pub(crate) fn is_topic_from_before_rollback(&self, topic: TopicId) -> bool {
        let index = PartitionIndex(0);
        self.predates_rollback(PartitionId { topic, index }, MetadataOffset(0))
    }

    /// Returns true if both the partition and a fact about it, recorded at `offset`, are from before the last rollback.
    pub(crate) fn predates_rollback(&self, id: PartitionId, offset: MetadataOffset) -> bool {
        self.rollback
            .last
            .zip(self.partition(id))
            .is_some_and(|(rollback, partition)| {
                // A partition that was created after the rollback has a lower leader epoch.
                rollback.raised_to.leader_epoch <= partition.leader_epoch
                    && offset < rollback.raised_to.next_offset
            })
    }
}
