//! A restarted broker that is in the ISR or ELR has every acknowledged record, because it may be elected. A diskless
//! leader starts with an empty log, and `LeaderCompleteness` checks it after its takeover. It also checks a broker
//! that has lost a file or truncates bit rot, which the controller learns only when the broker has opened its logs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ids::{BrokerId, Offset, PartitionId};
use metadata::image::Image;

use super::Invariant;
use super::newest_image::NewestImage;
use crate::observation::Observation;

/// Tracks the acknowledged end offsets and the latest image.
#[derive(Default)]
pub struct RestartedHasAcknowledged {
    acknowledged: BTreeMap<PartitionId, Offset>,
    /// The brokers that have lost a file, until they are unfenced.
    damaged: BTreeSet<BrokerId>,
    /// The brokers with bit rot, which a start may truncate like a torn write.
    rotten: BTreeSet<BrokerId>,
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
        if let Some(before) = self.newest.advance(observation) {
            self.image = Arc::clone(&self.newest.image);
            let is_fenced =
                |image: &Image, id: &BrokerId| image.brokers.get(id).is_none_or(|broker| broker.fenced);
            self.damaged
                .retain(|id| !is_fenced(&before, id) || is_fenced(&self.image, id));
        }
        match observation {
            Observation::Acknowledged { partition, end, .. } => {
                let existing = self.acknowledged.entry(*partition).or_default();
                *existing = (*existing).max(*end);
            }
            Observation::FileLost { broker } => {
                self.damaged.insert(*broker);
            }
            Observation::BitRot { broker } => {
                self.rotten.insert(*broker);
            }
            Observation::DamageGone { broker } | Observation::DiskReplaced { broker } => {
                self.rotten.remove(broker);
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
                    && !self.damaged.contains(&by.broker)
                    && !self.rotten.contains(&by.broker)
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
