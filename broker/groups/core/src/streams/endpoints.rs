//! Tells the members which application instance can serve interactive queries for which partitions.

use std::sync::Arc;

use metadata::image::Image;

use super::group::StreamsGroup;
use super::member::Member;
use crate::consumer_record::hash_bytes;
use crate::streams_reply::EndpointPartitions;
use crate::tasks::{TaskRole, group_by_subtopology};
use crate::types::TopicName;

impl StreamsGroup {
    /// Returns the partitions of each member that has an endpoint, and their epoch. The epoch is a hash of the list and
    /// not a counter, so a new coordinator cannot reuse an epoch for another list. An empty list has epoch 0.
    pub(super) fn endpoints(&mut self, image: &Image) -> (i32, Arc<[EndpointPartitions]>) {
        if let Some(cached) = &self.endpoints {
            return cached.clone();
        }
        let of_member = |member: &Member| {
            Some(EndpointPartitions {
                endpoint: member.metadata.endpoint.clone()?,
                active: self.input_partitions(image, member, |role| role == TaskRole::Active),
                standby: self.input_partitions(image, member, |role| role != TaskRole::Active),
            })
        };
        let endpoints: Arc<[_]> = self.members.values().filter_map(of_member).collect();
        self.endpoints.insert((epoch_of(&endpoints), endpoints)).clone()
    }

    fn input_partitions(
        &self,
        image: &Image,
        member: &Member,
        has_role: fn(TaskRole) -> bool,
    ) -> Vec<(TopicName, Vec<i32>)> {
        let tasks = member
            .current
            .assigned
            .iter()
            .filter(|(_, owned)| has_role(owned.role));
        let mut topics = Vec::new();
        for (id, partitions) in group_by_subtopology(tasks.map(|(task, _)| task)) {
            let subtopology = self
                .topology
                .as_ref()
                .and_then(|topology| topology.subtopology(&id.into()));
            for name in subtopology
                .iter()
                .flat_map(|subtopology| subtopology.input_topics())
            {
                // The input topics of a subtopology without a join may have different partition counts.
                let count = image
                    .topic_by_name(name.as_str())
                    .map_or(0, |topic| topic.partitions.len());
                let exists = |partition: &i32| usize::try_from(*partition).is_ok_and(|index| index < count);
                topics.push((
                    name.clone(),
                    partitions.iter().copied().filter(exists).collect::<Vec<_>>(),
                ));
            }
        }
        topics.retain(|(_, partitions)| !partitions.is_empty());
        topics
    }
}

fn epoch_of(endpoints: &[EndpointPartitions]) -> i32 {
    let mut hash = 0;
    for member in endpoints {
        hash = hash_bytes(
            hash_bytes(hash, member.endpoint.host.as_bytes()),
            &member.endpoint.port.to_be_bytes(),
        );
        for topics in [&member.active, &member.standby] {
            hash = hash_bytes(hash, b"/");
            for (name, partitions) in topics {
                hash = hash_bytes(hash, name.as_str().as_bytes());
                hash = partitions
                    .iter()
                    .fold(hash, |hash, index| hash_bytes(hash, &index.to_be_bytes()));
            }
        }
    }
    // Clients start with epoch -1, so the epoch is never negative.
    i32::try_from(hash.rem_euclid(i32::MAX.into())).unwrap_or(0)
}
