//! The balancer lowers neither the ISR, the replication factor nor the rack spread of a partition, when it starts a move or
//! when that completes. It leaves an operator's reassignment alone.

use std::collections::BTreeSet;
use std::sync::Arc;

use ids::{BrokerId, PartitionId};
use metadata::balancer::ACTOR;
use metadata::image::{Image, Partition};
use metadata::record::Record;

use super::Invariant;
use crate::observation::Observation;

/// Compares the images before and after each batch.
#[derive(Default)]
pub struct BalancerIsSafe {
    image: Arc<Image>,
}

impl Invariant for BalancerIsSafe {
    fn name(&self) -> &'static str {
        "the balancer weakens no partition"
    }

    fn source(&self) -> &'static str {
        "balancer.md"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::RolledBack(image) => self.image = Arc::clone(image),
            Observation::BatchApplied { batch, image } if self.image.next_offset < image.next_offset => {
                let before = std::mem::replace(&mut self.image, Arc::clone(image));
                for record in &batch.records {
                    if let Record::PartitionChanged(change) = record {
                        check(&before, image, change.partition, &batch.provenance.actor)?;
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }
}

fn check(before: &Image, after: &Image, id: PartitionId, actor: &str) -> Result<(), String> {
    let (Some(old), Some(new)) = (before.partition(id), after.partition(id)) else {
        return Ok(());
    };
    let is_owned = before.balancer_moves.contains_key(&id);
    let completes = is_owned && old.is_reassigning() && new.replicas == without(old, &old.removing_replicas);
    if actor != ACTOR && !completes {
        return Ok(());
    }
    let original = without(old, &old.adding_replicas);
    let target = without(new, &new.removing_replicas);
    let racks = |replicas: &[BrokerId]| {
        let named = replicas
            .iter()
            .filter_map(|id| after.brokers.get(id)?.rack.as_ref());
        named.collect::<BTreeSet<_>>().len()
    };
    // The new replica waits in the ISR until it has synced, and then replaces the old one.
    let is_counted = |id: &&BrokerId| !completes || original.contains(id);
    let isr_before = old.isr.iter().filter(is_counted).count();
    let problems = [
        (
            old.is_reassigning() && !is_owned,
            "changes an operator's reassignment",
        ),
        (new.isr.len() < isr_before, "shrinks the ISR"),
        (target.len() != original.len(), "changes the replication factor"),
        (racks(&target) < racks(&original), "lowers the rack spread"),
        (new.was_elected_uncleanly(old), "elects uncleanly"),
    ];
    match problems.iter().find(|(applies, _)| *applies) {
        Some((_, problem)) => Err(format!("a move of {id} {problem}: {old:?} becomes {new:?}")),
        None => Ok(()),
    }
}

fn without(state: &Partition, excluded: &[BrokerId]) -> Vec<BrokerId> {
    state
        .replicas
        .iter()
        .copied()
        .filter(|id| !excluded.contains(id))
        .collect()
}
