//! Adopts the topics, partitions and replica assignments that brokers have and the rolled-back metadata lacks.
//!
//! A broker that kept running still has the newer metadata, with each topic's configuration. For other topics only the
//! partition directories remain. No step here removes a replica that has a log.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, DirectoryId, PartitionId, PartitionIndex, TopicId};
use metadata::image::{Image, Partition};
use metadata::record::{ConfigResource, LeaderRecovery, PartitionChanged, PartitionCreated, Record};
use metadata::remote_log::REMOTE_STORAGE_ENABLE;
use metadata::rollback::{LogReport, ReportedLogs, StoredLog};

use super::admission::{followed_lost_history, has_diverged};
use super::draft::Draft;
use super::rejoin::best_copies;
use crate::command::AcceptRollback;
use crate::topics::names::validate_name;
use metadata::inventory::Inventory;

/// The highest partition index to adopt. It bounds the work for a directory with a fake name.
const PARTITION_INDEX_MAX: i32 = 100_000;

/// The logs of one topic ID on all brokers.
#[derive(Default)]
struct FoundTopic<'a> {
    name: &'a str,
    logs: BTreeMap<PartitionIndex, BTreeMap<BrokerId, &'a StoredLog>>,
}

/// What the brokers have reported.
struct Evidence<'a> {
    /// The newest metadata of the lost history.
    lost: Option<&'a Image>,
    /// The brokers that sent an inventory.
    reporters: BTreeMap<BrokerId, Reporter>,
}

/// A broker that sent an inventory.
struct Reporter {
    /// The broker will rejoin with a report of its logs.
    will_rejoin: bool,
    /// The partitions whose logs are in place, whether or not the broker followed the lost history.
    logs: BTreeSet<PartitionId>,
    /// The report on a partition that the inventory does not list.
    unlisted: LogReport,
}

/// Returns the newest metadata that a broker has and `image` lacks.
#[must_use]
pub fn newest_lost_image<'a>(image: &Image, inventories: &'a [Inventory]) -> Option<&'a Image> {
    let diverged = inventories
        .iter()
        .filter(|inventory| followed_lost_history(image, &inventory.lineage));
    let images = diverged.filter_map(|inventory| inventory.image.as_ref());
    images.max_by_key(|image| (image.last_term, image.next_offset))
}

/// Returns true if the broker may have topics of the lost history that neither its logs nor its metadata show.
#[must_use]
pub fn may_have_unlisted_topics(image: &Image, inventory: &Inventory) -> bool {
    inventory.logs.is_incomplete
        && inventory.image.is_none()
        && followed_lost_history(image, &inventory.lineage)
}

/// Adds the topics that the command selects. `before` is the image from before the counters were raised.
pub(super) fn adopt(draft: &mut Draft, before: &Image, command: &AcceptRollback) {
    let inventories = &command.inventories;
    let reporter = |inventory: &Inventory| Reporter {
        will_rejoin: has_diverged(before, &inventory.lineage),
        logs: inventory
            .logs
            .found
            .iter()
            .filter(|log| !log.is_stray)
            .map(|log| log.partition)
            .collect(),
        unlisted: inventory.logs.report_for_unlisted(),
    };
    let evidence = Evidence {
        lost: if command.policy.adopts_served {
            newest_lost_image(before, inventories)
        } else {
            None
        },
        reporters: inventories
            .iter()
            .map(|inventory| (inventory.broker, reporter(inventory)))
            .collect(),
    };
    let found = find_topics(before, command, evidence.lost);
    // Of several topics with one name, the one that was served last gets it.
    let mut ordered: Vec<_> = found.iter().collect();
    ordered.sort_by_key(|(id, topic)| {
        let logs = || topic.logs.values().flat_map(BTreeMap::values);
        let is_newest = evidence.lost.is_some_and(|lost| lost.topics.contains_key(*id));
        let records: i64 = logs().fold(0, |sum, stored| sum.saturating_add(stored.log.log_end.0));
        std::cmp::Reverse((is_newest, logs().any(|stored| !stored.is_stray), records))
    });
    let is_outdated = evidence
        .lost
        .is_some_and(|lost| has_missed_rollback(before, lost));
    let mut names = BTreeSet::new();
    for (id, topic) in ordered {
        if validate_name(topic.name).is_ok()
            && names.insert(topic.name)
            && claim_name(draft, *id, topic, inventories)
        {
            let has_newer_config = is_outdated && before.topics.contains_key(id);
            if !has_newer_config {
                draft.extend(config_records(&draft.image, evidence.lost, *id, topic.name));
            }
            let tiering = tiering_record(&draft.image, evidence.lost, *id, topic);
            draft.extend(Vec::from_iter(tiering));
            draft.extend(partition_records(&draft.image, &evidence, *id, topic));
        }
    }
}

/// Returns true if `lost` is the history that an earlier rollback discarded. That shows in a broker that registered after
/// the two histories forked, and before the last rollback.
fn has_missed_rollback(image: &Image, lost: &Image) -> bool {
    let Some(last) = image.rollback.last else {
        return false;
    };
    let between = image.lineage().fork_offset(&lost.lineage())..last.offset;
    image
        .brokers
        .values()
        .any(|broker| between.contains(&broker.registered_at))
}

fn find_topics<'a>(
    image: &Image,
    command: &'a AcceptRollback,
    lost: Option<&'a Image>,
) -> BTreeMap<TopicId, FoundTopic<'a>> {
    let mut found: BTreeMap<TopicId, FoundTopic<'a>> = BTreeMap::new();
    for topic in lost.into_iter().flat_map(|lost| lost.topics.values()) {
        found.entry(topic.id).or_default().name = &topic.name;
    }
    for inventory in &command.inventories {
        let adopts_served = command.policy.adopts_served && followed_lost_history(image, &inventory.lineage);
        // A broker keeps the log of a deleted topic while it lags, or while its disk is too full to delete it.
        let newer = lost.filter(|lost| lost.lineage().contains(&inventory.lineage.lineage));
        let is_deleted = |topic| newer.is_some_and(|lost| !lost.topics.contains_key(&topic));
        for (id, stored) in best_copies(&inventory.logs.found) {
            let is_selected = if stored.is_stray {
                command.policy.set_aside.contains(&stored.topic_name) && image.partition(id).is_none()
            } else {
                adopts_served && !is_deleted(id.topic)
            };
            if is_selected && id.index.0 <= PARTITION_INDEX_MAX {
                let topic = found.entry(id.topic).or_default();
                topic.name = &stored.topic_name;
                topic
                    .logs
                    .entry(id.index)
                    .or_default()
                    .insert(inventory.broker, stored);
            }
        }
    }
    // A broker that has missed an earlier rollback knows nothing of the deletions since.
    found.retain(|id, _| !image.rollback.deleted_topics.contains(id));
    found
}

/// Ensures that the name belongs to this topic ID. Returns false if a topic that is still in use has the name.
fn claim_name(draft: &mut Draft, id: TopicId, topic: &FoundTopic<'_>, inventories: &[Inventory]) -> bool {
    if let Some(existing) = draft.image.topics.get(&id) {
        return existing.name == topic.name;
    }
    if let Some(other) = draft.image.topic_by_name(topic.name) {
        // The lost history deleted the other topic if no broker has served it since, and none has its logs.
        let mut logs = inventories.iter().flat_map(|inventory| &inventory.logs.found);
        let mut partitions = other.partitions.keys().map(|index| PartitionId {
            topic: other.id,
            index: *index,
        });
        if logs.any(|stored| !stored.is_stray && stored.partition.topic == other.id)
            || !partitions.all(|partition| draft.image.rollback.deferred.contains_key(&partition))
        {
            return false;
        }
        draft.extend(vec![Record::TopicDeleted { topic: other.id }]);
    }
    let name = topic.name.to_owned();
    draft.extend(vec![Record::TopicCreated { topic: id, name }]);
    true
}

/// Returns the records that give a topic its newest known configuration. An older one could delete records by retention.
fn config_records(image: &Image, lost: Option<&Image>, id: TopicId, name: &str) -> Vec<Record> {
    let resource = ConfigResource::Topic(name.to_owned());
    let values_in = |image: &Image| {
        image
            .configs
            .get(&resource)
            .map(|values| (**values).clone())
            .unwrap_or_default()
    };
    let partitions = &image.topics[&id].partitions;
    let is_served = |index: &PartitionIndex| {
        !image.rollback.deferred.contains_key(&PartitionId {
            topic: id,
            index: *index,
        })
    };
    let desired = match lost.filter(|lost| lost.topics.contains_key(&id)) {
        Some(lost) if !partitions.keys().any(is_served) => values_in(lost),
        None if partitions.is_empty() => fallback_config(name),
        _ => return Vec::new(),
    };
    let current = values_in(image);
    let keys: BTreeSet<&String> = current.keys().chain(desired.keys()).collect();
    let changed = keys
        .into_iter()
        .filter(|key| current.get(*key) != desired.get(*key));
    let records = changed.map(|key| Record::ConfigChanged {
        resource: resource.clone(),
        key: key.clone(),
        value: desired.get(key).cloned(),
    });
    records.collect()
}

/// Turns tiering on for a topic whose configuration is lost, if its logs show remote records. These would otherwise
/// become unreachable.
fn tiering_record(
    image: &Image,
    lost: Option<&Image>,
    id: TopicId,
    topic: &FoundTopic<'_>,
) -> Option<Record> {
    let is_config_lost = lost.is_none_or(|lost| !lost.topics.contains_key(&id));
    let has_remote_records = topic
        .logs
        .values()
        .flat_map(BTreeMap::values)
        .any(|log| log.has_remote_records);
    let resource = ConfigResource::Topic(topic.name.to_owned());
    let is_compacted = image
        .config(&resource, "cleanup.policy")
        .is_some_and(|policy| policy.contains("compact"));
    if !is_config_lost || !has_remote_records || is_compacted || image.is_tiered(id) {
        return None;
    }
    Some(Record::ConfigChanged {
        resource,
        key: REMOTE_STORAGE_ENABLE.to_owned(),
        value: Some(true.to_string()),
    })
}

/// Returns the configuration of a topic whose own is lost. It deletes nothing that the topic needs.
fn fallback_config(name: &str) -> BTreeMap<String, String> {
    let values: &[(&str, &str)] = match name {
        "__consumer_offsets" => &[("cleanup.policy", "compact"), ("segment.bytes", "104857600")],
        "__transaction_state" => &[
            ("cleanup.policy", "compact"),
            ("segment.bytes", "104857600"),
            ("unclean.leader.election.enable", "false"),
        ],
        _ => &[
            ("cleanup.policy", "delete"),
            ("retention.bytes", "-1"),
            ("retention.ms", "-1"),
        ],
    };
    values
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
        .collect()
}

/// Returns the records that add a topic's missing partitions, and correct the replicas of those that wait for an election.
fn partition_records(
    image: &Image,
    evidence: &Evidence<'_>,
    topic: TopicId,
    found: &FoundTopic<'_>,
) -> Vec<Record> {
    let lost_topic = evidence.lost.and_then(|lost| lost.topics.get(&topic));
    let last_known = lost_topic
        .and_then(|topic| topic.partitions.get_max())
        .map(|(index, _)| index);
    let last = last_known
        .max(found.logs.keys().last())
        .map_or(-1, |index| index.0);
    let no_logs = BTreeMap::new();
    let mut records = Vec::new();
    for index in (0..=last).map(PartitionIndex) {
        let id = PartitionId { topic, index };
        let logs = found.logs.get(&index).unwrap_or(&no_logs);
        let current = image.partition(id);
        let mut replicas = choose_replicas(image, evidence, id, logs);
        if replicas.is_empty() {
            replicas.extend(found.logs.values().next().into_iter().flat_map(BTreeMap::keys));
        }
        let directory = |broker: &BrokerId| {
            let assigned = current.and_then(|state| state.directory_on(*broker));
            logs.get(broker)
                .map(|stored| stored.directory)
                .or(assigned)
                .unwrap_or(DirectoryId::UNASSIGNED)
        };
        let directories = replicas.iter().map(directory).collect();
        match current {
            None => records.push(created_record(image, id, replicas, directories)),
            Some(state) if image.rollback.deferred.contains_key(&id) => {
                if state.replicas != replicas {
                    records.push(reassigned_record(id, replicas, directories));
                }
                continue;
            }
            // An interrupted adoption has created the partition.
            Some(state) if state.isr.is_empty() && state.elr.is_empty() && !logs.is_empty() => {}
            Some(_) => continue,
        }
        records.push(deferred_record(evidence, id, logs));
    }
    records
}

/// Returns the newest known replicas, and every other broker that has or may have a log.
fn choose_replicas(
    image: &Image,
    evidence: &Evidence<'_>,
    id: PartitionId,
    logs: &BTreeMap<BrokerId, &StoredLog>,
) -> Vec<BrokerId> {
    let may_have_unlisted_log = |broker: &BrokerId| {
        let reporter = evidence.reporters.get(broker);
        reporter.is_none_or(|reporter| reporter.unlisted == LogReport::Unreadable)
    };
    let has_log = |broker: &BrokerId| {
        evidence
            .reporters
            .get(broker)
            .is_some_and(|reporter| reporter.logs.contains(&id))
    };
    let lost_state = evidence.lost.and_then(|lost| lost.partition(id));
    let mut replicas = match (lost_state, image.partition(id)) {
        (Some(lost), _) => lost.replicas.clone(),
        (None, Some(state)) if logs.keys().all(|holder| state.replicas.contains(holder)) => {
            state.replicas.clone()
        }
        (None, Some(state)) => {
            let may_have_log = |broker: &BrokerId| has_log(broker) || may_have_unlisted_log(broker);
            state.replicas.iter().copied().filter(may_have_log).collect()
        }
        (None, None) => {
            // Rotating the order spreads the preferred leaders.
            let mut holders: Vec<BrokerId> = logs.keys().copied().collect();
            let shift = usize::try_from(id.index.0)
                .unwrap_or(0)
                .checked_rem(holders.len());
            holders.rotate_left(shift.unwrap_or(0));
            let others = image
                .brokers
                .keys()
                .copied()
                .filter(|broker| !logs.contains_key(broker));
            holders.extend(others.filter(may_have_unlisted_log));
            holders
        }
    };
    // A replica that was down during the lost history may still have the only complete log.
    let current = image.partition(id).into_iter().flat_map(|state| &state.replicas);
    let holders = logs.keys().chain(current.filter(|broker| has_log(broker)));
    let others: BTreeSet<BrokerId> = holders
        .copied()
        .filter(|broker| !replicas.contains(broker))
        .collect();
    replicas.extend(others);
    replicas
}

fn created_record(
    image: &Image,
    id: PartitionId,
    replicas: Vec<BrokerId>,
    directories: Vec<DirectoryId>,
) -> Record {
    let raised_to = image.rollback.last.map(|last| last.raised_to).unwrap_or_default();
    Record::PartitionCreated(PartitionCreated {
        partition: id,
        state: Partition {
            replicas,
            directories,
            isr: Vec::new(),
            elr: Vec::new(),
            last_known_leader: None,
            last_known_elr: Vec::new(),
            last_unclean_epoch: None,
            retained_min_isr: None,
            adding_replicas: Vec::new(),
            removing_replicas: Vec::new(),
            leader: None,
            recovery: LeaderRecovery::Recovered,
            leader_epoch: raised_to.leader_epoch,
            epoch: raised_to.partition_epoch,
        },
    })
}

fn reassigned_record(id: PartitionId, replicas: Vec<BrokerId>, directories: Vec<DirectoryId>) -> Record {
    Record::PartitionChanged(PartitionChanged {
        replicas: Some(replicas),
        directories: Some(directories),
        adding_replicas: Some(Vec::new()),
        removing_replicas: Some(Vec::new()),
        ..PartitionChanged::new(id)
    })
}

/// Defers the election of a new partition. A broker that need not rejoin has only strays, which no longer change, so its
/// inventory serves as its report.
fn deferred_record(
    evidence: &Evidence<'_>,
    id: PartitionId,
    logs: &BTreeMap<BrokerId, &StoredLog>,
) -> Record {
    let staying = evidence
        .reporters
        .iter()
        .filter(|(_, reporter)| !reporter.will_rejoin);
    let reported: ReportedLogs = staying
        .map(|(broker, reporter)| {
            let found = logs.get(broker).map(|stored| LogReport::Found(stored.log));
            (*broker, found.unwrap_or(reporter.unlisted))
        })
        .collect();
    Record::ElectionDeferred {
        partition: id,
        logs: reported,
    }
}
