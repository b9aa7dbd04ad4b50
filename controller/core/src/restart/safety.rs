//! The rule for whether the cluster can spare a node. `millrace roll` uses it too.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, ControllerId, PartitionId};
use metadata::feature::MIN_ISR_CONFIG;
use metadata::image::{Image, Partition};
use metadata::readiness::{can_use_store_instead, list_partitions};
use metadata::record::ConfigResource;
use planner::diskless::can_lead;

use crate::command::VoterHealth;
use crate::mutants::{self, Mutant};

/// The stop of one broker, with the facts about it that the metadata does not have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerRestart {
    pub broker: BrokerId,
    /// The brokers that can be counted on.
    pub staying: BTreeSet<BrokerId>,
    /// The replicas that the broker reports as unusable.
    pub unusable: BTreeSet<PartitionId>,
    /// The in-sync replicas that must remain beyond the minimum.
    pub margin: usize,
}

/// The effect of stopping one broker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RestartImpact {
    /// The partitions that need the broker now, but can spare it once their other replicas are in sync.
    pub blocking: BTreeSet<PartitionId>,
    /// The diskless partitions that another broker can take over only once it can use the object store.
    pub awaiting_store: BTreeSet<PartitionId>,
    /// The partitions with too few replicas to keep their minimum ISR without the broker. They block only until all
    /// their other replicas are in sync.
    pub never_safe: BTreeSet<PartitionId>,
}

/// The number of a partition's replicas on other brokers than the one that stops.
#[derive(Clone, Copy)]
struct OtherReplicas {
    assigned: usize,
    /// Those in the ISR, on brokers that can be counted on.
    in_sync: usize,
}

impl BrokerRestart {
    /// Returns the effect of the stop.
    #[must_use]
    pub fn impact(&self, image: &Image) -> RestartImpact {
        let broker = self.broker;
        let by_broker: BTreeMap<_, _> = metadata::min_isr::by_broker(image).collect();
        let mut by_topic = BTreeMap::new();
        let successors = || {
            self.staying
                .iter()
                .filter(|id| **id != broker && can_lead(image, **id))
        };
        let has_successor = successors().next().is_some();
        let can_take_over = successors().any(|id| can_use_store_instead(image, *id, broker));
        let mut impact = RestartImpact::default();
        let lookup = image.lookup();
        for id in lookup
            .with_isr_member(broker)
            .chain(lookup.with_elr_member(broker))
        {
            let Some(partition) = image.partition(id) else {
                continue;
            };
            // The restart makes nothing worse for this partition, and may be what repairs it.
            if self.unusable.contains(&id)
                || partition.leader.is_none()
                || !image.is_replica_online(partition, broker)
            {
                continue;
            }
            if has_successor && image.is_diskless(id.topic) {
                if !can_take_over {
                    impact.awaiting_store.insert(id);
                }
                continue;
            }
            let of_topic = *by_topic
                .entry(id.topic)
                .or_insert_with(|| topic_min_isr(image, id));
            // Any replica may become the leader, and each applies its own default.
            let defaults = partition.replicas.iter().filter_map(|id| *by_broker.get(id)?);
            let configured = of_topic.or_else(|| defaults.max()).unwrap_or(1);
            self.assess(id, partition, configured as usize, &mut impact);
        }
        impact
    }

    /// A partition that is being reassigned can spare the broker if its target replicas can, or its original ones. Those
    /// are removed only when the new ones are in the ISR, so the move takes no in-sync replica away.
    fn assess(&self, id: PartitionId, partition: &Partition, min_isr: usize, impact: &mut RestartImpact) {
        let target = self.count_others(partition, partition.target_replicas());
        let mut original = self.count_others(partition, partition.original_replicas());
        let original_factor = partition.original_replicas().count();
        // A higher replication factor is worth waiting for if only it makes the restart safe.
        if original_factor <= min_isr && min_isr < partition.replication_factor() {
            original = target;
        }
        let is_enough = |others: OtherReplicas| {
            min_isr.saturating_add(self.margin).min(others.assigned) <= others.in_sync
        };
        // A partition has an ELR only while it is under its minimum, and then it waits for those replicas.
        if !(is_enough(target) || is_enough(original)) || partition.elr.contains(&self.broker) {
            impact.blocking.insert(id);
        }
        if target.assigned.min(original.assigned) < min_isr.min(original_factor) {
            impact.never_safe.insert(id);
        }
    }

    fn count_others(
        &self,
        partition: &Partition,
        replicas: impl Iterator<Item = BrokerId> + Clone,
    ) -> OtherReplicas {
        let others = replicas.filter(|id| *id != self.broker);
        OtherReplicas {
            assigned: others.clone().count(),
            in_sync: others.filter(|id| self.stays_in_isr(partition, *id)).count()
                + usize::from(mutants::is_selected(Mutant::LeaseLeavesTooFew)),
        }
    }

    fn stays_in_isr(&self, partition: &Partition, id: BrokerId) -> bool {
        partition.isr.contains(&id) && self.staying.contains(&id)
    }

    /// Describes the partitions that need the broker, if there are any, and what they lack.
    #[must_use]
    pub fn objection(&self, image: &Image) -> Option<String> {
        let impact = self.impact(image);
        if !impact.blocking.is_empty() {
            return Some(format!(
                "{} would have too few in-sync replicas{}",
                list_partitions(image, &impact.blocking),
                self.describe_missing(image, &impact.blocking)
            ));
        }
        if impact.awaiting_store.is_empty() {
            return None;
        }
        Some(format!(
            "no other broker can use the object store to take over {}",
            list_partitions(image, &impact.awaiting_store)
        ))
    }

    fn describe_missing(&self, image: &Image, blocking: &BTreeSet<PartitionId>) -> String {
        let mut missing = BTreeSet::new();
        let mut advice = "";
        for partition in blocking.iter().filter_map(|id| image.partition(*id)) {
            let others = partition.replicas.iter().copied().filter(|id| *id != self.broker);
            missing.extend(others.filter(|id| !self.stays_in_isr(partition, *id)));
            if partition.original_replicas().count() < partition.replication_factor() {
                advice = " (a replication factor is being raised: wait for that, or stop it with `millrace partition cancel`)";
            }
        }
        if missing.is_empty() {
            return String::new();
        }
        let names: Vec<String> = missing.iter().map(|id| format!("broker {id}")).collect();
        format!(" without {}{advice}", names.join(", "))
    }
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
