//! The records whose retention a restore pauses, for its plan.

use std::collections::BTreeMap;

use cli_io::terminal::table::{format_bytes, pluralize};
use controller_core::rollback::adoption::newest_lost_image;
use controller_core::rollback::retention;
use ids::PartitionId;
use metadata::image::Image;
use metadata::inventory::Inventory;
use metadata::record::ConfigResource;
use metadata::tiering::INTERNAL_TOPICS;
use serde::Serialize;

/// The size of the topics that the older retention settings would apply to.
#[derive(Debug, Serialize)]
pub struct RecordsAtStake {
    topics: usize,
    /// Summed over the replicas on the brokers that have reported.
    local_bytes: u64,
    remote_bytes: u64,
}

impl RecordsAtStake {
    /// Returns `None` if the brokers prove that retention stays the same, provided that `adopted` has the settings to use.
    pub fn new(older: &Image, adopted: &Image, inventories: &[Inventory]) -> Option<Self> {
        if retention::is_unchanged(older, adopted, inventories) {
            return None;
        }
        let is_paused = |name: &str| !INTERNAL_TOPICS.contains(&name);
        let mut topics: BTreeMap<_, &str> = older
            .topics
            .values()
            .map(|topic| (topic.id, &*topic.name))
            .collect();
        let logs = inventories.iter().flat_map(|inventory| &inventory.logs.found);
        let logs = logs.filter(|log| !log.is_stray);
        topics.extend(logs.clone().map(|log| (log.partition.topic, &*log.topic_name)));
        topics.retain(|_, name| is_paused(name));
        let is_counted = |partition: &PartitionId| topics.contains_key(&partition.topic);
        let remote = older
            .remote
            .logs
            .iter()
            .filter(|(partition, _)| is_counted(partition));
        Some(Self {
            topics: topics.len(),
            local_bytes: logs
                .filter(|log| is_counted(&log.partition))
                .fold(0, |sum, log| sum.saturating_add(log.size_bytes)),
            remote_bytes: remote.map(|(_, log)| log.size_bytes).sum(),
        })
    }

    /// Returns the line of the plan.
    pub fn line(&self) -> String {
        format!(
            "The older metadata may have a shorter retention, so retention and compaction of {} stay paused until \
             `millrace metadata resume-retention`. At stake are {} on the brokers and at least {} in the object store.",
            pluralize(self.topics, "topic"),
            format_bytes(self.local_bytes),
            format_bytes(self.remote_bytes)
        )
    }
}

/// Returns the older metadata with the topic configurations that a running broker still has.
pub fn with_adopted_configs(older: &Image, inventories: &[Inventory]) -> Image {
    let mut adopted = older.clone();
    if let Some(lost) = newest_lost_image(older, inventories) {
        for name in lost.topic_names.keys() {
            let resource = ConfigResource::Topic(name.clone());
            match lost.configs.get(&resource) {
                Some(values) => adopted.configs.insert(resource, values.clone()),
                None => adopted.configs.remove(&resource),
            };
        }
    }
    adopted
}
