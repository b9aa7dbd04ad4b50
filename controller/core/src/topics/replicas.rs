//! The replicas of new partitions: chosen here or by the caller, and the state in which they begin.

use ids::{BrokerId, LeaderEpoch, PartitionEpoch};
use metadata::image::{Image, Partition};
use metadata::record::LeaderRecovery;

use super::placement::Candidates;
use crate::chance::Draws;
use crate::directories::Directories;
use crate::refusal::Refusal;

/// Replicas for new partitions, chosen here.
pub(super) fn place(
    image: &Image,
    partitions: usize,
    factor: usize,
    draws: &mut Draws,
) -> Result<Vec<Vec<BrokerId>>, Refusal> {
    let given = i32::try_from(factor).unwrap_or(i32::MAX);
    let replicas = Candidates::of(image)
        .place(partitions, factor, draws)
        .map_err(|reason| unplaceable(given, reason.to_string()))?;
    let has_active = |replicas: &Vec<BrokerId>| replicas.iter().any(|id| is_active(image, *id));
    if !replicas.iter().all(has_active) {
        return Err(unplaceable(
            given,
            "a partition would have no live replica".to_owned(),
        ));
    }
    Ok(replicas)
}

pub(super) fn unplaceable(given: i32, reason: String) -> Refusal {
    Refusal::InvalidReplicationFactor { given, reason }
}

/// Whether these replicas, chosen by a caller, can be those of a new partition.
pub(super) fn assignable(
    image: &Image,
    partition: i32,
    replicas: &[BrokerId],
    factor: usize,
) -> Result<(), Refusal> {
    let invalid = |reason: &str| {
        let reason = format!("partition {partition}: {reason}");
        Err(Refusal::InvalidReplicaAssignment(reason))
    };
    if !replicas.is_empty() && replicas.len() != factor {
        return invalid(&format!("it has {} replicas, not {factor}", replicas.len()));
    }
    if let Some(why) = unfit(image, replicas, &[]) {
        return invalid(&why);
    }
    if !replicas.iter().any(|id| is_active(image, *id)) {
        return invalid("none of its brokers is live");
    }
    Ok(())
}

/// Why a partition that has the replicas `held` cannot have these, if it cannot.
pub(crate) fn unfit(image: &Image, replicas: &[BrokerId], held: &[BrokerId]) -> Option<String> {
    for (at, id) in replicas.iter().enumerate() {
        if !image.brokers.contains_key(id) {
            return Some(format!("broker {id} is not registered"));
        }
        if replicas[..at].contains(id) {
            return Some(format!("broker {id} is given twice"));
        }
        if !held.contains(id) && image.is_cordoned(*id) {
            return Some(format!("broker {id} is cordoned"));
        }
    }
    replicas.is_empty().then(|| "it has no replica".to_owned())
}

fn is_active(image: &Image, id: BrokerId) -> bool {
    image.brokers.get(&id).is_some_and(|broker| broker.is_active())
}

/// R2.5, R3.80.
pub(super) fn initial(
    image: &Image,
    replicas: Vec<BrokerId>,
    directories: &mut Directories<'_>,
) -> Partition {
    let in_sync: Vec<BrokerId> = replicas
        .iter()
        .copied()
        .filter(|id| is_active(image, *id))
        .collect();
    Partition {
        directories: replicas.iter().map(|id| directories.for_new(*id)).collect(),
        leader: in_sync.first().copied(),
        isr: in_sync,
        replicas,
        elr: Vec::new(),
        last_known_leader: None,
        adding_replicas: Vec::new(),
        removing_replicas: Vec::new(),
        recovery: LeaderRecovery::Recovered,
        leader_epoch: LeaderEpoch(0),
        epoch: PartitionEpoch(0),
    }
}
