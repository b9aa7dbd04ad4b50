//! Keeps a lane that is behind from opening a deleted topic's log under a name that a recreated topic has.
//!
//! The two topics may be in different lanes. The deleted one would otherwise take the name back, and then delete the
//! records of its successor.

use std::path::PathBuf;
use std::sync::Arc;

use ids::TopicId;
use local_log::{LogFault, TopicPartition};
use metadata::image::Image;

use super::LogDirs;

impl LogDirs {
    /// Call it before any lane receives the image.
    pub fn set_newest_image(&self, image: Arc<Image>) {
        self.newest_image.store(image);
    }

    /// Returns the topic whose log is open under this name.
    pub fn owner_of(&self, partition: &TopicPartition) -> Option<TopicId> {
        self.owners.lock().owner(partition)
    }

    /// Returns true if the newest image has another topic under this name.
    pub fn is_name_reused(&self, partition: &TopicPartition, topic: TopicId) -> bool {
        let image = self.newest_image.load();
        let newest = image.topic_names.get(&partition.topic);
        newest.is_some_and(|newest| *newest != topic)
    }

    /// Call it while holding `owners`, so that the successor cannot open its log between the check and the claim.
    pub(super) fn check_name_is_not_reused(
        &self,
        partition: &TopicPartition,
        topic: TopicId,
    ) -> Result<(), LogFault> {
        if self.is_name_reused(partition, topic) {
            return Err(deleted_topic_fault(partition.to_string().into()));
        }
        Ok(())
    }
}

/// Returns a fault that does not take the log directory offline.
pub(super) fn deleted_topic_fault(path: PathBuf) -> LogFault {
    LogFault::Exhausted {
        operation: "create",
        path,
        source: std::io::Error::other("the topic was deleted"),
    }
}
