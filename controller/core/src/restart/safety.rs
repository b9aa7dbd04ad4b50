//! The rule for whether the cluster can spare a node. `millrace roll plan` uses it too.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, ControllerId, PartitionId};
use metadata::feature::MIN_ISR_CONFIG;
use metadata::image::{Image, Partition};
use metadata::record::ConfigResource;

use crate::command::VoterHealth;
use crate::diskless::placement::can_lead;
use crate::mutants::{self, Mutant};

/// The maximum number of partitions that a message names.
const LISTED_MAX: usize = 5;

/// The effect of stopping one broker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RestartImpact {
    /// The partitions that need the broker now, but can spare it once their other replicas are in sync.
    pub blocking: BTreeSet<PartitionId>,
    /// The partitions with too few replicas to keep their minimum ISR without the broker. They block only until all
    /// their other replicas are in sync.
    pub never_safe: BTreeSet<PartitionId>,
}

/// Returns the effect of stopping `broker` while only the brokers in `staying` can be counted on.
#[must_use]
pub fn broker_impact(
    image: &Image,
    broker: BrokerId,
    staying: &BTreeSet<BrokerId>,
    margin: usize,
) -> RestartImpact {
    let by_broker: BTreeMap<_, _> = metadata::min_isr::by_broker(image).collect();
    let mut by_topic = BTreeMap::new();
    let has_successor = staying.iter().any(|id| *id != broker && can_lead(image, *id));
    let mut impact = RestartImpact::default();
    for id in image
        .lookup()
        .with_isr_member(broker)
        .chain(image.lookup().with_elr_member(broker))
    {
        let Some(partition) = image.partition(id) else {
            continue;
        };
        if has_successor && image.is_diskless(id.topic) {
            continue;
        }
        let of_topic = *by_topic
            .entry(id.topic)
            .or_insert_with(|| topic_min_isr(image, id));
        // Any replica may become the leader, and each applies its own default.
        let configured = of_topic.or_else(|| {
            partition
                .replicas
                .iter()
                .filter_map(|id| *by_broker.get(id)?)
                .max()
        });
        let min_isr = (configured.unwrap_or(1) as usize).min(partition.replicas.len());
        let others = || {
            partition
                .replicas
                .iter()
                .filter(|id| **id != broker && !partition.removing_replicas.contains(id))
        };
        let required = min_isr.saturating_add(margin).min(others().count());
        let remaining = others()
            .filter(|id| partition.isr.contains(id) && staying.contains(id))
            .count()
            + usize::from(mutants::is_selected(Mutant::LeaseLeavesTooFew));
        // A partition has an ELR only while it is under its minimum, and then it waits for those replicas.
        if remaining < required || partition.elr.contains(&broker) {
            impact.blocking.insert(id);
        }
        if others().count() < min_isr {
            impact.never_safe.insert(id);
        }
    }
    impact
}

fn topic_min_isr(image: &Image, id: PartitionId) -> Option<u32> {
    let topic = ConfigResource::Topic(image.topics.get(&id.topic)?.name.clone());
    image.config(&topic, MIN_ISR_CONFIG)?.trim().parse().ok()
}

/// Returns the reason why the quorum needs `controller` while the voters for which `is_leaving` holds are gone. A quorum
/// of one or two can never spare a voter, so it only requires the other one to be available.
#[must_use]
pub fn quorum_objection(
    quorum: &VoterHealth,
    controller: ControllerId,
    is_leaving: impl Fn(ControllerId) -> bool,
) -> Option<String> {
    if quorum.is_changing {
        return Some("a change of the voter set is in progress".to_owned());
    }
    if !quorum.voters.contains(&controller) {
        return None;
    }
    let voters = quorum.voters.len();
    let remaining = quorum
        .available
        .iter()
        .filter(|id| **id != controller && !is_leaving(**id))
        .count();
    (remaining < (voters / 2 + 1).min(voters - 1))
        .then(|| format!("only {remaining} of {voters} voters would be available"))
}

/// Returns the partitions whose ISR the broker can rejoin, and has not rejoined yet.
pub fn lagging_partitions(image: &Image, broker: BrokerId) -> impl Iterator<Item = PartitionId> + '_ {
    let is_lagging = move |partition: &Partition| {
        !partition.isr.contains(&broker)
            && partition.leader.is_some()
            && !partition.adding_replicas.contains(&broker)
            && image.is_replica_online(partition, broker)
    };
    image.lookup().assigned_to(broker).filter(move |id| {
        image
            .partition(*id)
            .is_some_and(|partition| is_lagging(partition))
    })
}

/// Names the first few of these partitions.
#[must_use]
pub fn list_partitions(image: &Image, partitions: &BTreeSet<PartitionId>) -> String {
    let name = |id: &PartitionId| Some(format!("{}-{}", image.topics.get(&id.topic)?.name, id.index));
    let names: Vec<String> = partitions.iter().take(LISTED_MAX).filter_map(name).collect();
    match partitions.len().saturating_sub(LISTED_MAX) {
        0 => names.join(", "),
        more => format!("{} and {more} more", names.join(", ")),
    }
}

/// Describes the blocking partitions, if there are any, and the replicas that they lack.
#[must_use]
pub fn broker_objection(
    image: &Image,
    broker: BrokerId,
    staying: &BTreeSet<BrokerId>,
    margin: usize,
) -> Option<String> {
    let blocking = broker_impact(image, broker, staying, margin).blocking;
    if blocking.is_empty() {
        return None;
    }
    let missing: BTreeSet<&BrokerId> = blocking
        .iter()
        .filter_map(|id| image.partition(*id))
        .flat_map(|partition| {
            partition
                .replicas
                .iter()
                .filter(|id| **id != broker && !(partition.isr.contains(id) && staying.contains(id)))
        })
        .collect();
    let missing: Vec<String> = missing.iter().map(|id| format!("broker {id}")).collect();
    let cause = if missing.is_empty() {
        String::new()
    } else {
        format!(" without {}", missing.join(", "))
    };
    Some(format!(
        "{} would have too few in-sync replicas{cause}",
        list_partitions(image, &blocking)
    ))
}
