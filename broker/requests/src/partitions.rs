//! Partition facts that several handlers report, from one image: the leader as seen from a listener, and the offline
//! replicas.
//!
//! This module must not differ by API. API-specific logic belongs in the handler.

use ids::{BrokerId, PartitionIndex};
use metadata::image::{Image, Partition, Topic};
use wire::ErrorCode;

/// The availability of a partition's leader on a listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaderStatus {
    Available(BrokerId),
    /// The partition has no leader, or the leader is not registered (R5.55).
    NoLeader,
    /// The leader has no endpoint for the listener.
    Unreachable(BrokerId),
}

/// Returns a partition's leader as seen from a listener.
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

/// Returns the replicas that are unregistered, fenced, without this listener, or in an offline log directory (R5.55).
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

/// Converts broker IDs for the wire.
pub fn broker_ids(brokers: &[BrokerId]) -> Vec<i32> {
    brokers.iter().map(|broker| broker.0).collect()
}

/// Looks up a partition by the index in a request.
pub fn by_index(topic: &Topic, index: i32) -> Option<&Partition> {
    topic.partitions.get(&PartitionIndex(index)).map(AsRef::as_ref)
}

/// Returns the error code for a leader status.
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

/// States whether the request version supports LISTENER_NOT_FOUND (Metadata from version 6).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SupportsListenerNotFound {
    Yes,
    No,
}
