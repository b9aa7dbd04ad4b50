//! What several handlers say of partitions, from one image: who leads, as seen from a listener, and who cannot serve.
//!
//! Must not: differ by API; what does is in the handler.

use ids::{BrokerId, PartitionIndex};
use metadata::image::{Image, Partition, Topic};
use wire::ErrorCode;

/// Where the leader of a partition can be reached from a listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaderStatus {
    /// There.
    Available(BrokerId),
    /// Nobody leads, or the leader is not registered (R5.55).
    NoLeader,
    /// It has no endpoint under that listener.
    Unreachable(BrokerId),
}

/// Who leads a partition, as seen from a listener.
pub fn leader_status(image: &Image, listener: &str, partition: &Partition) -> LeaderStatus {
    let Some(leader) = partition.leader else {
        return LeaderStatus::NoLeader;
    };
    match image.brokers.get(&leader) {
        None => LeaderStatus::NoLeader,
        Some(broker) if broker.endpoint(listener).is_none() => LeaderStatus::Unreachable(leader),
        Some(_) => LeaderStatus::Available(leader),
    }
}

/// The replicas that cannot serve: unregistered, fenced, without this listener, or with their directory gone (R5.55).
pub fn offline_replicas(image: &Image, listener: &str, partition: &Partition) -> Vec<i32> {
    partition
        .replicas
        .iter()
        .zip(&partition.directories)
        .filter(|&(replica, directory)| {
            let Some(broker) = image.brokers.get(replica) else {
                return true;
            };
            broker.fenced || broker.endpoint(listener).is_none() || !broker.is_directory_online(*directory)
        })
        .map(|(replica, _)| replica.0)
        .collect()
}

/// Ids as the wire has them.
pub fn broker_ids(brokers: &[BrokerId]) -> Vec<i32> {
    brokers.iter().map(|broker| broker.0).collect()
}

/// A partition of a topic by the number in a request.
pub fn by_index(topic: &Topic, index: i32) -> Option<&Partition> {
    topic.partitions.get(&PartitionIndex(index)).map(AsRef::as_ref)
}

/// The code for a leader that a client cannot be sent to.
pub fn code_for_leader_status(
    leadership: LeaderStatus,
    supports_listener_error: SupportsListenerNotFound,
) -> ErrorCode {
    match (leadership, supports_listener_error) {
        (LeaderStatus::Available(_), _) => ErrorCode::NONE,
        (LeaderStatus::Unreachable(_), SupportsListenerNotFound::Yes) => ErrorCode::LISTENER_NOT_FOUND,
        (LeaderStatus::Unreachable(_) | LeaderStatus::NoLeader, _) => ErrorCode::LEADER_NOT_AVAILABLE,
    }
}

/// Whether the version of a request knows LISTENER_NOT_FOUND (Metadata from 6 on).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SupportsListenerNotFound {
    /// It does.
    Yes,
    /// It does not.
    No,
}
