//! Removes the logs of a deleted topic before a recreated one gets their names.
//!
//! A log finds its files by their path. If the two topics are in different lanes, a retention or a truncation that is still
//! in the old topic's queue would otherwise delete the files of the new one.

use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::sync::Arc;

use broker_core::replica_changes::{ReplicaChange, lane_for};
use broker_partitions::dirs::LogDirs;
use broker_partitions::event::{Event, LaneHandle};
use ids::PartitionId;
use local_log::TopicPartition;
use metadata::image::Image;
use tokio::sync::oneshot;

/// Sends the deletions ahead to each lane that still has a log under a name which the image reuses, and waits for them.
/// The other actions remain in `actions_by_lane`.
pub async fn remove_first(
    dirs: &LogDirs,
    lanes: &[LaneHandle],
    actions_by_lane: &mut [Vec<ReplicaChange>],
    image: &Arc<Image>,
) {
    // From here on, no lane opens such a log.
    dirs.set_newest_image(Arc::clone(image));
    let lane_count = NonZeroUsize::new(lanes.len()).expect("the broker must have at least one lane");
    let mut behind = BTreeSet::new();
    for action in actions_by_lane.iter().flatten() {
        if let ReplicaChange::Create(assignment) = action
            && let Some(old) = predecessor(dirs, image, assignment.partition)
        {
            behind.insert(lane_for(old, lane_count));
        }
    }
    for index in behind {
        let deletions =
            actions_by_lane[index].extract_if(.., |action| matches!(action, ReplicaChange::Delete(_)));
        let (done, is_done) = oneshot::channel::<()>();
        lanes[index].send(Event::Metadata {
            actions: deletions.collect(),
            image: Arc::clone(image),
            done: Box::new(move || drop(done)),
        });
        let _ = is_done.await;
    }
}

fn predecessor(dirs: &LogDirs, image: &Image, partition: PartitionId) -> Option<PartitionId> {
    let name = TopicPartition {
        topic: image.topics.get(&partition.topic)?.name.clone(),
        partition: partition.index.0,
    };
    let topic = dirs.owner_of(&name).filter(|owner| *owner != partition.topic)?;
    Some(PartitionId { topic, ..partition })
}

#[cfg(test)]
mod tests {
    use broker_core::replica::{MinIsr, ReplicaAssignment};
    use broker_partitions::dirs::testing::dirs_on;
    use futures::FutureExt as _;
    use host::{SimDisk, WallMs};
    use ids::{BrokerId, DirectoryId, LeaderEpoch, PartitionEpoch, PartitionIndex, TopicId, Uuid};
    use local_log::LogConfig;
    use metadata::image::{Partition, Topic};
    use metadata::record::LeaderRecovery;

    use super::*;

    fn orders(topic: u128) -> PartitionId {
        PartitionId {
            topic: TopicId(Uuid(topic)),
            index: PartitionIndex(0),
        }
    }

    fn image_with(id: PartitionId) -> Arc<Image> {
        let partition = Partition {
            replicas: vec![BrokerId(1)],
            directories: vec![DirectoryId::UNASSIGNED],
            isr: vec![BrokerId(1)],
            elr: Vec::new(),
            last_known_leader: None,
            last_known_elr: Vec::new(),
            last_unclean_epoch: None,
            retained_min_isr: None,
            adding_replicas: Vec::new(),
            removing_replicas: Vec::new(),
            leader: Some(BrokerId(1)),
            recovery: LeaderRecovery::Recovered,
            leader_epoch: LeaderEpoch(0),
            epoch: PartitionEpoch(0),
        };
        let topic = Topic {
            id: id.topic,
            name: "orders".to_owned(),
            partitions: [(id.index, Arc::new(partition))].into_iter().collect(),
        };
        let mut image = Image::default();
        image.topics.insert(id.topic, Arc::new(topic));
        Arc::new(image)
    }

    #[test]
    fn a_recreated_topic_waits_until_the_old_lane_has_removed_its_log() {
        let old = orders(2);
        let new = orders(3);
        let dirs = dirs_on(&SimDisk::new());
        let name = TopicPartition::parse("orders-0").unwrap();
        dirs.open_log(
            &name,
            old.topic,
            DirectoryId::UNASSIGNED,
            LogConfig::default(),
            WallMs(1),
        )
        .unwrap();
        let image = image_with(new);
        let create = ReplicaChange::Create(
            ReplicaAssignment::from_image(&image, new, BrokerId(1), MinIsr(1)).unwrap(),
        );
        let mut actions_by_lane = [vec![ReplicaChange::Delete(old)], vec![create]];
        let (old_lane, old_events) = LaneHandle::channel();
        let lanes = [old_lane, LaneHandle::channel().0];

        let mut removal = Box::pin(remove_first(&dirs, &lanes, &mut actions_by_lane, &image));

        assert!(removal.as_mut().now_or_never().is_none());
        let Ok(Event::Metadata { actions, done, .. }) = old_events.recv() else {
            panic!("the old lane must get its deletion");
        };
        assert!(matches!(actions[..], [ReplicaChange::Delete(partition)] if partition == old));
        done();
        assert!(removal.now_or_never().is_some());
        assert_eq!(actions_by_lane.map(|actions| actions.len()), [0, 1]);
    }
}
