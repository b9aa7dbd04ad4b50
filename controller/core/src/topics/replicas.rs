//! The replicas of new partitions, assigned automatically or manually, and their initial state.

use ids::{BrokerId, LeaderEpoch, PartitionEpoch, StorageMode, TopicId};
use metadata::image::{Image, Partition};
use metadata::record::LeaderRecovery;
use planner::diskless::{LeaderPlacer, can_lead};

use super::placement::ReplicaPlacer;
use crate::directories::DirectoryAssigner;
use crate::refusal::Refusal;
use crate::rng::SeededRng;

/// Chooses the replicas for new partitions.
pub(super) fn place(
    image: &Image,
    partitions: usize,
    factor: usize,
    mode: StorageMode,
    rng: &mut SeededRng,
) -> Result<Vec<Vec<BrokerId>>, Refusal> {
    let given = i32::try_from(factor).unwrap_or(i32::MAX);
    let replicas = ReplicaPlacer::from_image(image, mode)
        .place(partitions, factor, rng)
        .map_err(|reason| {
            invalid_replication_factor(given, format!("{reason}{}", describe_excluded(image, mode)))
        })?;
    let has_active = |replicas: &Vec<BrokerId>| replicas.iter().any(|id| is_active(image, *id));
    if !replicas.iter().all(has_active) {
        return Err(invalid_replication_factor(
            given,
            "a partition would have no replica on an active broker".to_owned(),
        ));
    }
    Ok(replicas)
}

/// Explains why some registered brokers were not considered.
fn describe_excluded(image: &Image, mode: StorageMode) -> String {
    let mut text = String::new();
    let cordoned = image.brokers.keys().filter(|id| image.is_cordoned(**id));
    let cordoned: Vec<String> = cordoned.map(ToString::to_string).collect();
    if !cordoned.is_empty() {
        text += &format!("; cordoned brokers get no new replicas: {}", cordoned.join(", "));
    }
    if image.brokers.values().any(|broker| broker.is_ephemeral) {
        text += "; ephemeral brokers host only topics with diskless.enable=true";
    }
    if image.brokers.values().any(|broker| broker.lacks_store_for(mode)) {
        text += "; brokers without an object store host no tiered topics";
    }
    text
}

/// Chooses the only replica of each new partition of a diskless topic.
pub(super) fn place_diskless(
    placer: &mut LeaderPlacer<'_>,
    topic: TopicId,
    partitions: usize,
) -> Result<Vec<Vec<BrokerId>>, Refusal> {
    let replicas = (0..partitions).map(|_| placer.place(topic).map(|leader| vec![leader]));
    replicas
        .collect::<Option<_>>()
        .ok_or_else(|| invalid_replication_factor(1, "no broker with an object store is active".to_owned()))
}

/// Returns the first broker of a manual assignment that can lead a diskless partition.
pub(crate) fn diskless_leader(image: &Image, replicas: &[BrokerId]) -> Result<BrokerId, Refusal> {
    let leader = replicas
        .iter()
        .copied()
        .find(|id| can_lead(image, *id) && !image.is_cordoned(*id));
    leader.ok_or_else(|| {
        Refusal::InvalidReplicaAssignment(
            "a diskless partition needs an active, uncordoned broker with an object store".to_owned(),
        )
    })
}

pub(super) fn invalid_replication_factor(given: i32, reason: String) -> Refusal {
    Refusal::InvalidReplicationFactor { given, reason }
}

/// Validates the manual assignment of a new partition, and returns its replicas.
pub(super) fn validate_manual_assignment(
    image: &Image,
    partition: i32,
    replicas: &[BrokerId],
    factor: usize,
    mode: StorageMode,
) -> Result<Vec<BrokerId>, Refusal> {
    if mode == StorageMode::Diskless {
        return Ok(vec![diskless_leader(image, replicas)?]);
    }
    let invalid = |reason: &str| {
        let reason = format!("partition {partition}: {reason}");
        Err(Refusal::InvalidReplicaAssignment(reason))
    };
    if !replicas.is_empty() && replicas.len() != factor {
        return invalid(&format!("it has {} replicas, not {factor}", replicas.len()));
    }
    if let Some(cause) = invalid_replicas_reason(image, replicas, &[], mode) {
        return invalid(&cause);
    }
    if !replicas.iter().any(|id| is_active(image, *id)) {
        return invalid("none of its brokers is active");
    }
    Ok(replicas.to_vec())
}

/// Returns the reason why a partition with the `current` replicas cannot be assigned `replicas`, if there is one.
pub(crate) fn invalid_replicas_reason(
    image: &Image,
    replicas: &[BrokerId],
    current: &[BrokerId],
    mode: StorageMode,
) -> Option<String> {
    for (at, id) in replicas.iter().enumerate() {
        if !image.brokers.contains_key(id) {
            return Some(format!("broker {id} is not registered"));
        }
        if replicas[..at].contains(id) {
            return Some(format!("broker {id} is listed twice"));
        }
        if !current.contains(id) && image.brokers[id].is_ephemeral {
            return Some(format!("broker {id} is ephemeral and hosts only diskless topics"));
        }
        if !current.contains(id) && image.is_cordoned(*id) {
            return Some(format!("broker {id} is cordoned"));
        }
        if !current.contains(id) && image.brokers[id].lacks_store_for(mode) {
            return Some(format!(
                "broker {id} has no object store, which a tiered topic needs; restart it with \
                 remote.log.storage.system.enable=true and object.store.url, or cordon it"
            ));
        }
    }
    replicas
        .is_empty()
        .then(|| "the replica list is empty".to_owned())
}

/// A broker whose log directories have all failed is unfenced until it exits, but it cannot store a new replica.
fn is_active(image: &Image, id: BrokerId) -> bool {
    image
        .brokers
        .get(&id)
        .is_some_and(|broker| broker.is_active() && !broker.directories.is_empty())
}

/// Returns the state of a new partition (R2.5, R3.80).
pub(super) fn initial_partition_state(
    image: &Image,
    replicas: Vec<BrokerId>,
    directories: &mut DirectoryAssigner<'_>,
) -> Partition {
    let isr: Vec<BrokerId> = replicas
        .iter()
        .copied()
        .filter(|id| is_active(image, *id))
        .collect();
    Partition {
        directories: replicas.iter().map(|id| directories.assign(*id)).collect(),
        leader: isr.first().copied(),
        isr,
        replicas,
        elr: Vec::new(),
        last_known_leader: None,
        last_known_elr: Vec::new(),
        last_unclean_epoch: None,
        retained_min_isr: None,
        adding_replicas: Vec::new(),
        removing_replicas: Vec::new(),
        recovery: LeaderRecovery::Recovered,
        leader_epoch: LeaderEpoch(0),
        epoch: PartitionEpoch(0),
    }
}
