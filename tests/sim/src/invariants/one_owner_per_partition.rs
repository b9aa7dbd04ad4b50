//! The coordinator never gives a member a partition that another member owns, whatever the type of the group and
//! whichever broker is the coordinator.

use std::collections::BTreeSet;
use std::sync::Arc;

use ids::{PartitionId, TopicId};
use metadata::image::Image;

use super::Invariant;
use super::owners::Owners;
use crate::observation::Observation;

/// Tracks the partitions of the consumer group's members.
#[derive(Default)]
pub struct OneOwnerPerPartition {
    owners: Owners<PartitionId>,
    newest: Arc<Image>,
    /// A classic member names its partitions by topic name, so it cannot report those of a deleted topic.
    deleted_topics: BTreeSet<TopicId>,
}

impl Invariant for OneOwnerPerPartition {
    fn name(&self) -> &'static str {
        "one owner per partition"
    }

    fn source(&self) -> &'static str {
        "G-2, G-35, G-40"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let mut conflicts = Vec::new();
        match observation {
            Observation::MembersLoaded { epoch, members } => self.owners.on_loaded(*epoch, members),
            Observation::MembersStored { epoch, members } => self.owners.on_stored(*epoch, members),
            Observation::PartitionsAssigned {
                epoch,
                member,
                partitions,
            } => conflicts = self.owners.on_assigned(*epoch, member, partitions),
            Observation::PartitionsOwned { member, partitions } => {
                conflicts = self.owners.on_reported(member, partitions)
            }
            Observation::RolledBack(image) => self.newest = Arc::clone(image),
            Observation::Committed { image, .. } if self.newest.next_offset < image.next_offset => {
                let before = std::mem::replace(&mut self.newest, Arc::clone(image));
                let is_deleted = |topic: &&TopicId| !image.topics.contains_key(*topic);
                self.deleted_topics
                    .extend(before.topics.keys().filter(is_deleted));
            }
            _ => {}
        }
        let conflict = conflicts
            .iter()
            .find(|conflict| !self.deleted_topics.contains(&conflict.item.topic));
        conflict.map_or(Ok(()), |conflict| {
            Err(format!(
                "{} gets {}, which {} still owns",
                conflict.member, conflict.item, conflict.owner
            ))
        })
    }
}
