//! Nothing that a lost history handed out is handed out again: no producer ID, broker epoch, leader epoch, partition
//! epoch or term.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerEpoch, LeaderEpoch, MetadataOffset, PartitionEpoch, PartitionId, ProducerId, Term};
use metadata::image::Image;

use super::invariant::Invariant;
use crate::observation::{Grant, Observation};

/// Tracks what the current history and the lost ones have used.
#[derive(Default)]
pub struct NoReuseAfterRollback {
    current: Used,
    lost: Used,
    /// The offset to which the metadata was last rolled back.
    rolled_back_to: Option<MetadataOffset>,
    /// The registrations that the rollback kept. A broker that retries one gets the same epoch.
    kept_registrations: BTreeSet<BrokerEpoch>,
}

#[derive(Clone, Default)]
struct Used {
    last_block: Option<ProducerId>,
    broker_epoch: Option<BrokerEpoch>,
    epochs: BTreeMap<PartitionId, (LeaderEpoch, PartitionEpoch)>,
    terms: BTreeSet<Term>,
}

impl NoReuseAfterRollback {
    fn check_grant(&mut self, grant: &Grant) -> Result<(), String> {
        let current = &mut self.current;
        let lost = &self.lost;
        match *grant {
            Grant::ProducerIds(first) if Some(first) <= lost.last_block => {
                Err(format!("producer ID {first} is reused"))
            }
            Grant::Registration(epoch) if self.kept_registrations.contains(&epoch) => Ok(()),
            Grant::Registration(epoch) if Some(epoch) <= lost.broker_epoch => {
                Err(format!("broker epoch {epoch} is reused"))
            }
            Grant::ProducerIds(first) => {
                current.last_block = current.last_block.max(Some(first));
                Ok(())
            }
            Grant::Registration(epoch) => {
                current.broker_epoch = current.broker_epoch.max(Some(epoch));
                Ok(())
            }
            Grant::Topic(_) | Grant::Isr(..) => Ok(()),
        }
    }

    fn check_image(&mut self, image: &Image) -> Result<(), String> {
        // Until the rollback is recorded, no broker follows this history.
        let is_recorded = |offset| image.rollback.last.is_some_and(|last| offset <= last.offset);
        if !self.rolled_back_to.is_none_or(is_recorded) {
            return Ok(());
        }
        for (id, state) in image.partitions().filter(|(_, state)| state.leader.is_some()) {
            if let Some((leader_epoch, epoch)) = self.lost.epochs.get(&id) {
                if state.leader_epoch <= *leader_epoch {
                    return Err(format!("{id}: leader epoch {} is reused", state.leader_epoch));
                }
                if state.epoch <= *epoch {
                    return Err(format!("{id}: partition epoch {} is reused", state.epoch));
                }
            }
            if self.lost.terms.contains(&image.last_term) {
                return Err(format!("term {} is reused", image.last_term));
            }
            self.current.terms.insert(image.last_term);
            let used = self.current.epochs.entry(id).or_default();
            *used = (used.0.max(state.leader_epoch), used.1.max(state.epoch));
        }
        Ok(())
    }
}

impl Invariant for NoReuseAfterRollback {
    fn name(&self) -> &'static str {
        "no ID or epoch is reused after a rollback"
    }

    fn source(&self) -> &'static str {
        "recovery.md, what a recovery guarantees"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::Granted { grant, .. } => self.check_grant(grant),
            Observation::Committed { image, .. } => self.check_image(image),
            Observation::RolledBack(image) => {
                self.lost = self.current.clone();
                self.rolled_back_to = Some(image.next_offset);
                self.kept_registrations = image.brokers.values().map(|broker| broker.epoch).collect();
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use ids::ControllerId;

    use super::*;

    fn granted(grant: Grant) -> Observation {
        Observation::Granted {
            controller: ControllerId(1),
            grant,
            image: Arc::default(),
        }
    }

    #[test]
    fn a_grant_of_the_lost_history_must_not_recur() {
        let pairs = [
            (
                Grant::ProducerIds(ProducerId(1_000)),
                Grant::ProducerIds(ProducerId(2_000)),
            ),
            (
                Grant::Registration(BrokerEpoch(7)),
                Grant::Registration(BrokerEpoch(8)),
            ),
        ];
        for (lost, higher) in pairs {
            let mut invariant = NoReuseAfterRollback::default();
            invariant.observe(&granted(lost)).unwrap();
            invariant
                .observe(&Observation::RolledBack(Arc::default()))
                .unwrap();

            assert_eq!(invariant.observe(&granted(higher)), Ok(()));
            assert!(invariant.observe(&granted(lost)).is_err());
        }
    }
}
