//! Describes a cluster state to the planner. Pure logic: it does no I/O.

use ids::{BrokerId, DirectoryId};
use planner::{Availability, Broker, Cluster, Disk, Limits, Partition, Planner, Restriction, Topic};

use super::cluster_state::{ClusterState, Placement};

/// Returns a planner whose partitions are in the order of `state.partitions`.
pub fn planner(state: &ClusterState, leaving: &[i32]) -> Planner {
    let unregistered = leaving.iter().filter(|id| !state.brokers.contains_key(id));
    let mut cluster = Cluster {
        brokers: state
            .brokers
            .keys()
            .chain(unregistered)
            .map(|id| broker(state, *id, leaving))
            .collect(),
        ..Cluster::default()
    };
    let mut previous_topic = None;
    for ((topic, _), placement) in &state.partitions {
        if previous_topic.replace(topic) != Some(topic) {
            cluster.topics.push(Topic {
                // The controller places them.
                diskless_leaders: placement.is_diskless.then(Vec::new),
                brokers_without_store: Vec::from_iter(
                    state.without_store_for(placement).into_iter().map(BrokerId),
                ),
                ..Topic::classic(state.leader_racks.get(topic).map(String::as_str))
            });
        }
        cluster
            .partitions
            .push(partition(cluster.topics.len() - 1, placement));
    }
    Planner::new(cluster, Limits::manual())
}

/// Returns the brokers that accept classic replicas.
pub fn open_brokers(state: &ClusterState, leaving: &[i32]) -> Vec<i32> {
    let ids = state.brokers.keys().copied();
    ids.filter(|id| availability(state, *id, leaving) == Availability::Open)
        .collect()
}

fn availability(state: &ClusterState, id: i32, leaving: &[i32]) -> Availability {
    let known = state.brokers.get(&id);
    if leaving.contains(&id) {
        Availability::Leaving
    } else if known.is_some_and(|broker| broker.accepts_replicas && !broker.is_ephemeral) {
        Availability::Open
    } else {
        Availability::Closed
    }
}

/// The controller chooses a new replica's directory, so the free space of a broker counts as one empty disk.
fn broker(state: &ClusterState, id: i32, leaving: &[i32]) -> Broker {
    let known = state.brokers.get(&id);
    let arriving = state
        .partitions
        .values()
        .filter(|placement| placement.target.contains(&id));
    let disk = Disk {
        id: DirectoryId::UNASSIGNED,
        capacity_bytes: known.map_or(0, |broker| broker.free_bytes),
        used_bytes: arriving.map(|placement| placement.bytes_to_copy(id)).sum(),
        leaving_bytes: 0,
        is_cordoned: false,
    };
    Broker {
        id: BrokerId(id),
        rack: known.and_then(|broker| broker.rack.clone()),
        availability: availability(state, id, leaving),
        disks: vec![disk],
    }
}

/// A command ends with the election of the preferred leaders, so those count as the leaders.
fn partition(topic: usize, placement: &Placement) -> Partition {
    let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect();
    Partition {
        topic,
        replicas: ids(&placement.target),
        isr: ids(&placement.isr),
        leader: placement
            .leader
            .and(placement.target.first().copied())
            .map(BrokerId),
        size_bytes: placement.size(),
        restriction: placement.is_reassigning().then_some(Restriction::Moving),
        ..Partition::default()
    }
}
