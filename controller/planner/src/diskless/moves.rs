//! Plans the elections and moves of diskless leaders.

use std::collections::BTreeMap;

use ids::{BrokerId, PartitionId};
use metadata::image::Image;

use super::placement::{LeaderPlacer, can_lead, planned_leader};
use crate::spread::SpreadRule;

/// Returns the next leader of each partition that needs one or should move, including the moves in progress.
#[must_use]
pub fn plan(image: &Image, balances: bool) -> BTreeMap<PartitionId, BrokerId> {
    let mut placer = LeaderPlacer::new(image);
    let mut moves = BTreeMap::new();
    let mut led = Vec::new();
    // A broker that follows the lost history may write to a WAL that the store does not show yet.
    let awaits_brokers = image.brokers_yet_to_rejoin().next().is_some();
    for id in image.diskless_partitions() {
        let is_reassigned_to = |leader| {
            let handover = image.wal.running_handover(id);
            handover.is_some_and(|handover| handover.is_reassignment && handover.to == leader)
        };
        match valid_leader(image, id) {
            Some(leader) if is_reassigned_to(leader) => {
                moves.insert(id, leader);
            }
            Some(leader) => led.push((id, leader)),
            None if awaits_brokers && image.has_lost_wals(id) => {}
            None => moves.extend(placer.successor(id).map(|leader| (id, leader))),
        }
    }
    let rules: &[Option<SpreadRule>] = if balances {
        &SpreadRule::ALL.map(Some)
    } else {
        &[None]
    };
    for rule in rules {
        for (id, leader) in &mut led {
            let Some(other) = placer.alternative(id.topic, *leader) else {
                continue;
            };
            let from = placer.penalty_as_leader(id.topic, *leader);
            let to = placer.penalty(id.topic, other);
            let is_uneven = |rule: SpreadRule| {
                rule.applies(placer.load(id.topic, *leader), placer.load(id.topic, other), 0)
            };
            if to < from || (to == from && rule.is_some_and(is_uneven)) {
                placer.record_move(id.topic, Some(*leader), other);
                *leader = other;
            }
        }
    }
    led.retain(|(id, leader)| {
        image
            .partition(*id)
            .is_some_and(|state| state.leader != Some(*leader))
    });
    moves.extend(led);
    moves
}

/// The recovery from a rollback can add replicas.
fn valid_leader(image: &Image, id: PartitionId) -> Option<BrokerId> {
    let has_one_replica = image.partition(id)?.replicas.len() == 1;
    planned_leader(image, id).filter(|leader| has_one_replica && can_lead(image, *leader))
}
