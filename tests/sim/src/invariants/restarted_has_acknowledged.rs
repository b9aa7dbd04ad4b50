//! A restarted broker that is in the ISR or ELR has every acknowledged record, because it may be elected. A diskless
//! leader starts with an empty log, and `LeaderCompleteness` checks it after its takeover.

use std::collections::BTreeMap;
use std::sync::Arc;

use ids::{Offset, PartitionId};
use metadata::image::Image;

use super::Invariant;
use super::newest_image::NewestImage;
use crate::observation::Observation;

/// Tracks the acknowledged end offsets and the latest image.
#[derive(Default)]
pub struct RestartedHasAcknowledged {
    acknowledged: BTreeMap<PartitionId, Offset>,
    newest: NewestImage,
    /// The last image that was committed. A rollback does not replace it, because brokers can still be applying the lost
    /// history until the controllers commit again.
    image: Arc<Image>,
}

impl Invariant for RestartedHasAcknowledged {
    fn name(&self) -> &'static str {
        "a restarted ISR or ELR member has all acknowledged records"
    }

    fn source(&self) -> &'static str {
        "R1.6, R3.30"
    }

    fn is_void_after_unclean_election(&self) -> bool {
        true
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        if self.newest.advance(observation).is_some() {
            self.image = Arc::clone(&self.newest.image);
        }
        match observation {
            Observation::Acknowledged { partition, end, .. } => {
                let existing = self.acknowledged.entry(*partition).or_default();
                *existing = (*existing).max(*end);
            }
            Observation::Opened {
                by,
                registered,
                partition,
                log_end,
            } => {
                let existing = self.image.brokers.get(&by.broker);
                let is_same_incarnation =
                    existing.is_some_and(|existing| existing.incarnation == *registered);
                let may_lead = self
                    .image
                    .partition(*partition)
                    .is_some_and(|state| state.isr.contains(&by.broker) || state.elr.contains(&by.broker));
                if let Some(end) = self.acknowledged.get(partition)
                    && is_same_incarnation
                    && may_lead
                    && !self.image.is_diskless(partition.topic)
                    && log_end < end
                {
                    return Err(format!(
                        "{by:?} may lead {partition} with {log_end} records of {end} acknowledged"
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
