//! Graceful restarts never take a partition under its minimum ISR, and neither would the restarts of all lease holders.
//!
//! The exceptions are those of the manual: the broker's wait has timed out, all brokers are stopping, the partition
//! has no replica to spare, or the broker has reported that it cannot serve it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ids::{BrokerEpoch, BrokerId, PartitionId};
use metadata::batch::MetadataBatch;
use metadata::feature::{MIN_ISR_CONFIG, RequiredLevel};
use metadata::image::Image;
use metadata::record::{ConfigResource, Record};
use metadata::restart::ClusterNode;

use super::Invariant;
use crate::observation::Observation;

/// Tracks the latest image, and the broker processes that want to stop.
#[derive(Default)]
pub struct GracefulRestartsKeepMinIsr {
    before: Arc<Image>,
    /// The value is false once the process no longer waits for the lease.
    stopping: BTreeMap<(BrokerId, BrokerEpoch), bool>,
    unusable: BTreeSet<(BrokerId, PartitionId)>,
}

impl Invariant for GracefulRestartsKeepMinIsr {
    fn name(&self) -> &'static str {
        "graceful restarts keep the minimum ISR"
    }

    fn source(&self) -> &'static str {
        "restarts.md, the restart lease"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::ShutdownRequested {
                broker,
                epoch,
                waits_for_lease,
            } => {
                self.stopping.insert((*broker, *epoch), *waits_for_lease);
            }
            Observation::ReplicasUnusable { broker, partitions } => {
                self.unusable.extend(partitions.iter().map(|id| (*broker, *id)));
            }
            Observation::RolledBack(image) => self.before = Arc::clone(image),
            Observation::BatchApplied { batch, image } if self.before.next_offset < image.next_offset => {
                if self.before.next_offset == batch.base_offset {
                    self.leaving_brokers(batch)
                        .try_for_each(|broker| self.check_can_spare(broker))?;
                }
                self.before = Arc::clone(image);
            }
            _ => {}
        }
        Ok(())
    }
}

impl GracefulRestartsKeepMinIsr {
    /// Returns the brokers that the batch gives a lease, or lets shut down although they would have waited.
    fn leaving_brokers(&self, batch: &MetadataBatch) -> impl Iterator<Item = BrokerId> {
        let mut active = self
            .before
            .brokers
            .iter()
            .filter(|(_, broker)| broker.is_active());
        let reason = &batch.provenance.reason;
        // A broker that fails while it waits for the lease is already gone when it is fenced.
        let is_guarded = reason.contains("controlled shutdown")
            && !reason.contains("exited without")
            && RequiredLevel::FOR_RESTARTS.is_met(&self.before)
            && !active.all(|(id, broker)| self.stopping.contains_key(&(*id, broker.epoch)));
        batch.records.iter().filter_map(move |record| match record {
            Record::RestartLeaseSet { node, lease: Some(_) } => node.broker(),
            Record::BrokerRegistrationChanged(change) if is_guarded => {
                let broker = self
                    .before
                    .brokers
                    .get(&change.broker)
                    .filter(|registration| registration.is_active())?;
                self.stopping
                    .get(&(change.broker, broker.epoch))?
                    .then_some(change.broker)
            }
            _ => None,
        })
    }

    fn check_can_spare(&self, broker: BrokerId) -> Result<(), String> {
        let image = &self.before;
        for (id, partition) in image
            .partitions()
            .filter(|(_, partition)| partition.isr.contains(&broker) && partition.leader.is_some())
            .filter(|(id, _)| !self.unusable.contains(&(broker, *id)))
        {
            let topic = ConfigResource::Topic(image.topics[&id.topic].name.clone());
            let min_isr: usize = image
                .config(&topic, MIN_ISR_CONFIG)
                .and_then(|value| value.parse().ok())
                .unwrap_or(1);
            let stays = |other: &&BrokerId| {
                **other != broker && !image.restarts.leases.contains_key(&ClusterNode::Broker(**other))
            };
            let remaining = partition.isr.iter().filter(stays).count();
            if remaining < min_isr && partition.replicas.len() - partition.removing_replicas.len() > min_isr {
                return Err(format!(
                    "broker {broker} may stop, which leaves {id} with {remaining} of {min_isr} in-sync replicas"
                ));
            }
        }
        Ok(())
    }
}
