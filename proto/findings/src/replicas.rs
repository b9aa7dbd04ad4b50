//! Finds the unhealthy partitions, and says why a replica is missing and how to bring it back.

use ids::{BrokerId, PartitionId, PartitionIndex};
use metadata::image::{Image, Partition, Topic};
use metadata::min_isr;
use metadata_history::events::Event;
use text::amounts::format_ids;

use crate::code::Code;
use crate::filter::Filter;
use crate::finding::Fact;
use crate::hosts;
use crate::snapshot::{Metadata, PartitionsView, Role, Snapshot, UnhealthyPartition};

/// Returns the partitions that lack a leader or in-sync replicas, each with the code of its worst problem. The metadata is
/// preferred to a broker's description, because that broker may have stopped following it.
pub fn unhealthy(snapshot: &Snapshot<'_>, filter: &Filter<'_>) -> Vec<(Code, UnhealthyPartition)> {
    let described = snapshot.reports.partitions.as_ref();
    let mut found = match (snapshot.image(), described) {
        (Some(image), _) => in_image(image, described, filter.partitions()),
        (None, Some(described)) => in_description(described),
        (None, None) => Vec::new(),
    };
    found.retain(|(_, partition)| filter.includes(&partition.topic, partition.partition));
    found
}

fn in_description(described: &PartitionsView) -> Vec<(Code, UnhealthyPartition)> {
    let under_min_isr = described.under_min_in_sync.as_deref().unwrap_or_default();
    let lists = [
        (Code::PartitionLeaderless, described.leaderless.as_slice()),
        (Code::PartitionUnderMinIsr, under_min_isr),
        (
            Code::PartitionUnderReplicated,
            &described.under_replicated_partitions,
        ),
    ];
    let mut seen = std::collections::BTreeSet::new();
    let all = lists
        .into_iter()
        .flat_map(|(code, list)| list.iter().map(move |partition| (code, partition)));
    all.filter(|(_, partition)| seen.insert((&partition.topic, partition.partition)))
        .map(|(code, partition)| (code, partition.clone()))
        .collect()
}

/// The controller explains each election that it rejects, so one partition must not cost a walk through all.
fn in_image(
    image: &Image,
    described: Option<&PartitionsView>,
    focus: Option<(&str, Option<i32>)>,
) -> Vec<(Code, UnhealthyPartition)> {
    let names = match focus {
        Some((name, _)) => vec![name],
        None => image.topic_names.keys().map(String::as_str).collect(),
    };
    let indexes = match focus {
        Some((_, Some(only))) => PartitionIndex(only)..=PartitionIndex(only),
        _ => PartitionIndex(0)..=PartitionIndex(i32::MAX),
    };
    let mut found = Vec::new();
    for topic in names.into_iter().filter_map(|name| image.topic_by_name(name)) {
        let reported = described.and_then(|described| described.min_isrs.get(&topic.name).copied());
        let configured = reported.unwrap_or_else(|| configured_min_isr(image, topic));
        for (index, state) in topic.partitions.range(indexes.clone()) {
            let needed = min_isr::effective(configured, state);
            let code = if state.leader.is_none() {
                Code::PartitionLeaderless
            } else if has_failing_store(image, topic, state) {
                Code::PartitionStoreFailing
            } else if state.isr.len() < needed {
                Code::PartitionUnderMinIsr
            } else if state.isr.len() + state.adding_replicas.len() < state.replicas.len() {
                Code::PartitionUnderReplicated
            } else {
                continue;
            };
            found.push((code, view(image, topic, *index, state, needed)));
        }
    }
    found
}

/// Returns the topic's `min.insync.replicas`, as far as the metadata has it.
pub fn configured_min_isr(image: &Image, topic: &Topic) -> usize {
    let of_brokers = || min_isr::by_broker(image).filter_map(|(_, value)| value).max();
    min_isr::of_topic(image, topic).or_else(of_brokers).unwrap_or(1) as usize
}

fn has_failing_store(image: &Image, topic: &Topic, state: &Partition) -> bool {
    let report = state.leader.and_then(|leader| image.wal.reports.get(&leader));
    report.is_some_and(|report| !report.is_working) && image.is_diskless(topic.id)
}

fn view(
    image: &Image,
    topic: &Topic,
    index: PartitionIndex,
    state: &Partition,
    needed: usize,
) -> UnhealthyPartition {
    UnhealthyPartition {
        topic: topic.name.clone(),
        partition: index.0,
        replicas: numbers(&state.replicas),
        in_sync: numbers(&state.isr),
        min_in_sync: Some(needed),
        offline: offline(image, state),
        eligible: Some(numbers(&state.elr)),
        last_leaders: Some(numbers(state.last_known_leader.as_slice())),
    }
}

/// Returns the replicas that can neither lead nor follow.
pub fn offline(image: &Image, state: &Partition) -> Vec<i32> {
    let is_offline = |id: &&BrokerId| {
        !image.brokers.get(*id).is_some_and(|broker| broker.is_active())
            || !image.is_replica_online(state, **id)
    };
    state.replicas.iter().filter(is_offline).map(|id| id.0).collect()
}

/// Returns the numbers of brokers.
pub fn numbers(brokers: &[BrokerId]) -> Vec<i32> {
    brokers.iter().map(|id| id.0).collect()
}

/// Lists brokers by their numbers.
pub fn list(brokers: &[BrokerId]) -> String {
    if brokers.is_empty() {
        "none".to_owned()
    } else {
        format_ids(&numbers(brokers))
    }
}

/// Looks up a partition by its name.
pub fn lookup<'a>(image: &'a Image, topic: &str, index: i32) -> Option<(PartitionId, &'a Partition)> {
    let topic = image.topic_by_name(topic)?;
    let id = PartitionId {
        topic: topic.id,
        index: PartitionIndex(index),
    };
    Some((id, topic.partitions.get(&id.index)?))
}

/// Returns the reason why a broker is not serving, or `None` if it is.
pub fn broker_unavailability(metadata: Metadata<'_>, id: BrokerId) -> Option<Fact> {
    let status = match metadata.image.brokers.get(&id) {
        None => "is not registered",
        Some(broker) if broker.fenced => "is fenced",
        Some(broker) if broker.in_controlled_shutdown => "is in controlled shutdown",
        Some(_) => return None,
    };
    let origin = metadata.events.last_origin(&Event::BrokerState(id));
    Some(Fact::with_reason(format!("broker {id} {status}"), origin))
}

/// Returns the reason why a replica can neither lead nor follow, or `None` if it can.
pub fn unavailability(metadata: Metadata<'_>, state: &Partition, id: BrokerId) -> Option<Fact> {
    broker_unavailability(metadata, id).or_else(|| {
        let text = format!("the log directory of its replica on broker {id} has failed");
        let origin = metadata.events.last_origin(&Event::DirectoryFailed(id));
        (!metadata.image.is_replica_online(state, id)).then(|| Fact::since(text, origin))
    })
}

/// Returns the reason why each replica is not in the ISR of a partition that has a leader.
pub fn out_of_isr(metadata: Metadata<'_>, id: PartitionId, state: &Partition) -> Vec<Fact> {
    let reason = |broker: BrokerId| {
        if state.adding_replicas.contains(&broker) {
            let text = format!("broker {broker} is a new replica and is still catching up");
            Fact::since(text, metadata.events.last_origin(&Event::Reassignment(id)))
        } else {
            let text = format!("broker {broker} is up but has left the ISR");
            Fact::with_reason(text, metadata.events.last_origin(&Event::LeftIsr(id, broker)))
        }
    };
    let missing = state.replicas.iter().filter(|broker| !state.isr.contains(broker));
    missing
        .map(|broker| unavailability(metadata, state, *broker).unwrap_or_else(|| reason(*broker)))
        .collect()
}

/// What keeps the replicas of a broker offline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    Down,
    Starting,
    Rejected,
    FailedDisk,
}

impl Obstacle {
    /// Returns the obstacle of a broker that has an offline replica.
    pub fn of(snapshot: &Snapshot<'_>, id: i32) -> Self {
        let is_serving = match snapshot.image() {
            Some(image) => image
                .brokers
                .get(&BrokerId(id))
                .is_some_and(|broker| broker.is_active()),
            None => snapshot.reports.broker(id).is_some_and(|broker| !broker.fenced),
        };
        if snapshot.reports.is_rejected(id) {
            Self::Rejected
        } else if is_serving {
            Self::FailedDisk
        } else if snapshot
            .metadata
            .is_some_and(|metadata| metadata.events.is_starting(BrokerId(id)))
        {
            Self::Starting
        } else {
            Self::Down
        }
    }

    /// Returns the brokers with each obstacle.
    fn sort(snapshot: &Snapshot<'_>, offline: &[i32]) -> impl Iterator<Item = (Self, Vec<i32>)> {
        let with = |obstacle: Self| {
            let mut ids = offline.to_vec();
            ids.retain(|id| Self::of(snapshot, *id) == obstacle);
            ids.sort_unstable();
            (obstacle, ids)
        };
        let all = [Self::Down, Self::Starting, Self::Rejected, Self::FailedDisk].map(with);
        all.into_iter().filter(|(_, ids)| !ids.is_empty())
    }
}

/// Says why these replicas are offline, in a clause that follows "because".
pub fn why_offline(snapshot: &Snapshot<'_>, offline: &[i32]) -> String {
    let clause = |(obstacle, ids): (Obstacle, Vec<i32>)| {
        let brokers = hosts::named(Role::Broker, &ids);
        let verb = if ids.len() == 1 { "is" } else { "are" };
        match obstacle {
            Obstacle::Down => format!("{brokers} {verb} down"),
            Obstacle::Starting => format!("{brokers} {verb} starting"),
            Obstacle::Rejected => format!("the controllers reject {brokers}"),
            Obstacle::FailedDisk => format!("a disk of {brokers} has failed"),
        }
    };
    Vec::from_iter(Obstacle::sort(snapshot, offline).map(clause)).join(", and ")
}

/// Returns the step that brings back all of these replicas with their records.
pub fn bring_back(snapshot: &Snapshot<'_>, offline: &[i32]) -> String {
    let reports = snapshot.reports;
    let step = |(obstacle, ids): (Obstacle, Vec<i32>)| {
        let brokers = hosts::named(Role::Broker, &ids);
        let have = if ids.len() == 1 { "has" } else { "have" };
        match obstacle {
            Obstacle::Down => format!(
                "{}; if a process runs, restore its connection to the controllers, or restart it if it hangs",
                hosts::start(reports, Role::Broker, &ids)
            ),
            Obstacle::Starting => format!(
                "wait until {brokers} {have} started; if a process has exited, {} has the cause",
                hosts::log(reports, Role::Broker, ids[0])
            ),
            Obstacle::Rejected => format!("let {brokers} rejoin, as the finding broker-rejected says"),
            Obstacle::FailedDisk => format!(
                "repair the failed disk of {brokers}, or copy its log directory to another disk, then {}",
                hosts::restart(reports, Role::Broker, &ids)
            ),
        }
    };
    Vec::from_iter(Obstacle::sort(snapshot, offline).map(step)).join("; also ")
}
