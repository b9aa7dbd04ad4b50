//! What a change of the metadata asks of each partition on this broker, and which lane a partition belongs to. A pure
//! function of the image before and the image after, so that any number of batches may be taken in at once.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::num::NonZeroUsize;

use ids::{BrokerId, PartitionId, PartitionIndex};
use metadata::delta::Delta;
use metadata::image::{Image, Partition};
use metadata::record::ConfigResource;

use crate::replica::{MinIsr, ReplicaAssignment};

/// What a lane does with one of its partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "LocalReplicaChanges")]
pub enum ReplicaChange {
    /// The topic is gone: stop, and delete the log.
    Delete(PartitionId),
    /// The replica moved to other brokers: stop, and delete the log.
    Stop(PartitionId),
    /// A replica comes to this broker: open its log, or create one, and take up its role.
    Create(ReplicaAssignment),
    /// This broker leads under this epoch from now on.
    MakeLeader(ReplicaAssignment),
    /// Another broker leads, or nobody, under this epoch from now on.
    MakeFollower(ReplicaAssignment),
    /// Same leadership; members, peers or the minimum are others.
    Update(ReplicaAssignment),
    /// Same assignment; what is configured for its log is not.
    Reconfigure(PartitionId),
}

impl ReplicaChange {
    /// Which partition it is about.
    #[must_use]
    pub fn partition(&self) -> PartitionId {
        match self {
            Self::Delete(partition) | Self::Stop(partition) | Self::Reconfigure(partition) => *partition,
            Self::Create(assignment)
            | Self::MakeLeader(assignment)
            | Self::MakeFollower(assignment)
            | Self::Update(assignment) => assignment.partition,
        }
    }

    /// Kafka's order: replicas go before others come, and leaders lead before followers ask them.
    fn rank(&self) -> u8 {
        match self {
            Self::Delete(_) => 0,
            Self::Stop(_) => 1,
            Self::Create(assignment) if assignment.is_local_leader() => 2,
            Self::MakeLeader(_) => 3,
            Self::Update(_) | Self::Reconfigure(_) => 4,
            Self::Create(_) => 5,
            Self::MakeFollower(_) => 6,
        }
    }
}

/// What leads from `before` to `after` on this broker, one action a partition at most, in the order in which they are
/// to be carried out. `configured` is this broker's own `min.insync.replicas`.
#[must_use]
pub fn replica_changes(
    before: &Image,
    after: &Image,
    me: BrokerId,
    configured: MinIsr,
) -> Vec<ReplicaChange> {
    let delta = Delta::between(before, after);
    let reconfigured = reconfigured_partitions(&delta, after, me);
    let mut touched = changed_partitions(&delta, after, me);
    touched.extend(&reconfigured);
    let mut actions: Vec<ReplicaChange> = touched
        .into_iter()
        .filter_map(|partition| {
            let unchanged = || {
                reconfigured
                    .contains(&partition)
                    .then_some(ReplicaChange::Reconfigure(partition))
            };
            change_for(before, after, partition, me, configured).or_else(unchanged)
        })
        .collect();
    actions.sort_by_key(|action| (action.rank(), action.partition()));
    actions
}

/// Everything held here for whose log something else may be configured now: topics act live, and so do the values of
/// brokers that topics fall back on (R4.20).
fn reconfigured_partitions(delta: &Delta, after: &Image, me: BrokerId) -> BTreeSet<PartitionId> {
    let is_for_all = |resource: &ConfigResource| match resource {
        ConfigResource::ClusterDefault => true,
        ConfigResource::Broker(broker) => *broker == me,
        ConfigResource::Topic(_) | ConfigResource::Group(_) | ConfigResource::ClientMetrics(_) => false,
    };
    if delta.configs.keys().any(is_for_all) {
        return after.lookup().assigned_to(me).collect();
    }
    let topics = delta.configs.keys().filter_map(|resource| match resource {
        ConfigResource::Topic(name) => after.topic_by_name(name),
        _ => None,
    });
    let previous = topics.flat_map(|topic| {
        let here = topic
            .partitions
            .iter()
            .filter(|(_, state)| state.replicas.contains(&me));
        here.map(|(index, _)| PartitionId {
            topic: topic.id,
            index: *index,
        })
    });
    previous.collect()
}

/// Everything held here before or after that may have changed.
fn changed_partitions(delta: &Delta, after: &Image, me: BrokerId) -> BTreeSet<PartitionId> {
    let mut touched: BTreeSet<PartitionId> = delta.partitions.keys().copied().collect();
    for (topic, gone) in &delta.topics_deleted {
        touched.extend(gone.partitions.keys().map(|index| PartitionId {
            topic: *topic,
            index: *index,
        }));
    }
    // Registrations matter to leaders alone.
    if !delta.brokers.is_empty() {
        touched.extend(after.lookup().led_by(me));
    }
    touched
}

fn change_for(
    before: &Image,
    after: &Image,
    partition: PartitionId,
    me: BrokerId,
    configured: MinIsr,
) -> Option<ReplicaChange> {
    let previous = ReplicaAssignment::from_image(before, partition, me, configured);
    let Some(now) = ReplicaAssignment::from_image(after, partition, me, configured) else {
        previous?;
        return Some(match after.partition(partition) {
            Some(_) => ReplicaChange::Stop(partition),
            None => ReplicaChange::Delete(partition),
        });
    };
    let Some(previous) = previous else {
        return Some(ReplicaChange::Create(now));
    };
    let leadership = |state: &Partition| (state.leader, state.leader_epoch);
    if leadership(&previous.state) == leadership(&now.state) {
        return (previous != now).then_some(ReplicaChange::Update(now));
    }
    Some(if now.is_local_leader() {
        ReplicaChange::MakeLeader(now)
    } else {
        ReplicaChange::MakeFollower(now)
    })
}

/// Why a log on the disk is not this broker's to serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StrayReason {
    /// The cluster has no such partition.
    UnknownPartition,
    /// Other brokers hold it.
    NotAssigned,
}

/// Whether, and why, a log found on the disk under the name of this partition of this topic is one that the first image
/// does not give to this broker: it is set aside, never deleted (L-22). One of an earlier topic of the name shows when it
/// is opened.
#[must_use]
pub fn stray_reason(image: &Image, topic: &str, index: PartitionIndex, me: BrokerId) -> Option<StrayReason> {
    let named = image.topic_by_name(topic);
    match named.and_then(|topic| topic.partitions.get(&index)) {
        None => Some(StrayReason::UnknownPartition),
        Some(state) if !state.replicas.contains(&me) => Some(StrayReason::NotAssigned),
        Some(_) => None,
    }
}

/// The lane of a partition, below `lanes`. Partitions of one topic go round the lanes, and topics begin at different
/// ones, for most clusters have few busy topics with many partitions.
#[must_use]
pub fn lane_for(partition: PartitionId, lanes: NonZeroUsize) -> usize {
    let folded = partition.topic.0.0 ^ (partition.topic.0.0 >> 64);
    let low = u64::try_from(folded & u128::from(u64::MAX)).expect("the value is masked to 64 bits");
    let index = u64::try_from(partition.index.0).expect("partition indexes are never negative");
    let lanes = u64::try_from(lanes.get()).expect("the lane count fits in a u64");
    usize::try_from(low.wrapping_add(index) % lanes).expect("the remainder is below the lane count")
}
