//! Describes the cluster to the planner, as it will be once the moves in progress have finished.
//!
//! A report may be older than the metadata. Disk usage is therefore corrected by the difference between the logs that a
//! broker has reported and the replicas that it is assigned.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, DirectoryId, PartitionId};
use metadata::balancer::PREFERRED_LEADER_RACK;
use metadata::image::{Image, Partition, Topic};
use metadata::load_report::LogLoad;
use metadata::record::{ConfigResource, LeaderRecovery};
use metadata::restart::ClusterNode;
use planner::diskless::LeaderPlacer;
use planner::{Availability, Broker, Cluster, Disk, Limits, Restriction};

use super::input::{LogCursor, RoundInput, size_bytes};
use super::memory::Memory;
use crate::diskless::handovers::can_hand_over;
use crate::mutants::{self, Mutant};

/// A repair may fill a disk this far, because a missing replica is worse than a disk above its limit.
pub(super) const REPAIR_FILL_PERCENT: u64 = 95;

/// Other moves stay this many points below the limit, so that their target does not need relief at once.
const FILL_MARGIN_PERCENT: u64 = 5;

/// The name of a log's copy in another log directory is 40 bytes longer than its own, and is limited to 255 bytes.
const MOVABLE_NAME_BYTES_MAX: usize = 215;

pub(super) fn limits(input: &RoundInput, memory: &Memory) -> Limits {
    let settings = input.settings;
    Limits {
        disk_limit_percent: settings.disk_limit_percent,
        fill_percent: settings.disk_limit_percent.saturating_sub(FILL_MARGIN_PERCENT),
        repair_fill_percent: REPAIR_FILL_PERCENT,
        imbalance_percent: settings.imbalance_percent,
        imbalance_bytes_min: settings.imbalance_bytes_min,
        imbalance_traffic_min: settings.imbalance_traffic_min,
        unfinished: memory.unfinished.clone(),
        is_manual: false,
    }
}

/// Returns the cluster, and the ID of each of its partitions.
pub(super) fn build(
    input: &RoundInput,
    memory: &Memory,
    lost: &BTreeSet<BrokerId>,
) -> (Cluster, Vec<PartitionId>) {
    let image = &input.image;
    let ids = image.brokers.keys().chain(lost);
    let mut brokers: BTreeMap<BrokerId, Broker> = ids.map(|id| (*id, broker(input, *id, lost))).collect();
    let placer = LeaderPlacer::new(image);
    let mut cluster = Cluster::default();
    let mut partition_ids = Vec::new();
    let mut cursor = LogCursor::new(input);
    for topic in image.topics.values() {
        let described = describe_topic(image, &placer, topic);
        for (index, state) in &topic.partitions {
            let id = PartitionId {
                topic: topic.id,
                index: *index,
            };
            let logs: Vec<_> = state
                .replicas
                .iter()
                .map(|broker| cursor.seek(*broker, id))
                .collect();
            let mut partition = describe_partition(input, memory, id, state, &logs);
            partition.topic = cluster.topics.len();
            let index_digits = index.0.checked_ilog10().unwrap_or(0) as usize + 1;
            partition.keeps_directory = topic.name.len() + 1 + index_digits > MOVABLE_NAME_BYTES_MAX;
            if described.diskless_leaders.is_some() {
                adapt_to_diskless(image, id, &mut partition);
            }
            add_to_disks(&logs, &mut partition, &mut brokers);
            cluster.partitions.push(partition);
            partition_ids.push(id);
        }
        cluster.topics.push(described);
    }
    cluster.brokers = brokers.into_values().collect();
    (cluster, partition_ids)
}

/// Returns true if the metadata lets the balancer give a broker replicas and leaders.
pub(super) fn is_in_service(image: &Image, id: BrokerId) -> bool {
    image.brokers.get(&id).is_some_and(|broker| broker.is_active())
        && !image.is_cordoned(id)
        && !image.is_draining(id)
        && !image.restarts.maintenance.contains(&id)
        && !image.restarts.leases.contains_key(&ClusterNode::Broker(id))
}

fn broker(input: &RoundInput, id: BrokerId, lost: &BTreeSet<BrokerId>) -> Broker {
    let registered = input.image.brokers.get(&id);
    let availability = if lost.contains(&id) {
        Availability::Leaving
    } else if !input.dependable.contains(&id) || !is_in_service(&input.image, id) {
        Availability::Closed
    } else if registered.is_some_and(|broker| broker.is_ephemeral) {
        Availability::Ephemeral
    } else {
        Availability::Open
    };
    let mut broker = Broker {
        id,
        rack: None,
        availability,
        disks: Vec::new(),
    };
    if !mutants::is_selected(Mutant::BalancerIgnoresRacks) {
        broker.rack = registered.and_then(|broker| broker.rack.clone());
    }
    if let (Some(registered), Some(received)) = (registered, input.reports.get(&id))
        && !registered.is_ephemeral
    {
        for disk in &received.report.disks {
            let logs = received
                .report
                .logs
                .values()
                .filter(|log| log.directory == disk.directory);
            broker.disks.push(Disk {
                id: disk.directory,
                capacity_bytes: disk.capacity_bytes,
                used_bytes: disk.used_bytes,
                // `add_to_disks` subtracts the logs that stay.
                leaving_bytes: logs.map(|log| log.size_bytes).sum(),
                is_cordoned: registered.cordoned.contains(&disk.directory)
                    || !registered.directories.contains(&disk.directory),
            });
        }
    }
    broker
}

fn describe_topic(image: &Image, placer: &LeaderPlacer<'_>, topic: &Topic) -> planner::Topic {
    if image.is_diskless(topic.id) {
        return planner::Topic {
            diskless_leaders: Some(placer.suitable_brokers(topic.id)),
            ..planner::Topic::default()
        };
    }
    let mode = image.storage_mode(topic.id);
    let without_store = image
        .brokers
        .iter()
        .filter(|(_, broker)| broker.lacks_store_for(mode));
    planner::Topic {
        brokers_without_store: without_store.map(|(id, _)| *id).collect(),
        ..planner::Topic::classic(
            image.config(&ConfigResource::Topic(topic.name.clone()), PREFERRED_LEADER_RACK),
        )
    }
}

/// `logs` has an entry for each replica.
fn describe_partition(
    input: &RoundInput,
    memory: &Memory,
    id: PartitionId,
    state: &Partition,
    logs: &[Option<&LogLoad>],
) -> planner::Partition {
    let rates = memory.rates(id);
    let running = input.image.balancer_moves.get(&id);
    let mut partition = planner::Partition {
        isr: state.isr.clone(),
        leader: state.leader,
        size_bytes: size_bytes(logs.iter().flatten().copied()),
        traffic: rates.produced + rates.consumed,
        outruns_throttle: rates.produced >= input.settings.throttle,
        restriction: restriction(input, memory, id, state, logs),
        ..planner::Partition::default()
    };
    for (broker, directory) in state.replicas.iter().zip(&state.directories) {
        if !state.removing_replicas.contains(broker) {
            let arriving = running.filter(|running| running.to == *broker);
            partition.replicas.push(*broker);
            partition
                .directories
                .push(arriving.map_or(*directory, |running| running.directory));
        }
    }
    if state
        .leader
        .is_some_and(|leader| state.removing_replicas.contains(&leader))
    {
        partition.leader = partition.replicas.first().copied();
    }
    partition
}

fn restriction(
    input: &RoundInput,
    memory: &Memory,
    id: PartitionId,
    state: &Partition,
    logs: &[Option<&LogLoad>],
) -> Option<Restriction> {
    let is_healthy = state.isr.len() == state.replicas.len() && state.recovery == LeaderRecovery::Recovered;
    if memory.stalled.contains(&id) {
        Some(Restriction::Stalled)
    } else if state.is_reassigning()
        || input.image.balancer_moves.contains_key(&id)
        || logs.iter().flatten().any(|log| log.is_moving)
    {
        Some(Restriction::Moving)
    } else if memory.cancelled_at.contains_key(&id) {
        Some(Restriction::Cancelled)
    } else if !is_healthy || memory.moved_at.contains_key(&id) {
        Some(Restriction::Unsettled)
    } else {
        None
    }
}

fn adapt_to_diskless(image: &Image, id: PartitionId, partition: &mut planner::Partition) {
    partition.size_bytes = 0;
    if let Some(handover) = image.wal.running_handover(id) {
        partition.replicas = vec![handover.to];
        partition.leader = Some(handover.to);
        partition.restriction = Some(Restriction::Moving);
    } else if !can_hand_over(image, id) {
        partition.restriction = Some(Restriction::Unsettled);
    }
}

/// The replicas that are being removed come last, so `logs` starts with those of the planned replicas.
fn add_to_disks(
    logs: &[Option<&LogLoad>],
    partition: &mut planner::Partition,
    brokers: &mut BTreeMap<BrokerId, Broker>,
) {
    for ((broker, directory), log) in partition
        .replicas
        .iter()
        .zip(&mut partition.directories)
        .zip(logs)
    {
        if let Some(log) = log
            && [DirectoryId::UNASSIGNED, DirectoryId::MIGRATING].contains(directory)
        {
            *directory = log.directory;
        }
        let mut disks = brokers
            .get_mut(broker)
            .into_iter()
            .flat_map(|broker| &mut broker.disks);
        if let Some(disk) = disks.find(|disk| disk.id == *directory) {
            let present = log
                .filter(|log| log.directory == disk.id)
                .map_or(0, |log| log.size_bytes);
            disk.leaving_bytes -= present;
            // Settled replicas differ in size only by their segment boundaries and their compaction.
            if partition.restriction.is_some() || present == 0 {
                disk.used_bytes += partition.size_bytes.saturating_sub(present);
            }
        }
    }
}
