//! The workers of the share group: their creation, their crashes and their final checks.

use ids::{BrokerId, PartitionId};
use local_log::Log;
use metadata::feature::SHARE_VERSION;
use metadata::image::Image;
use share_groups_core::is_dead_letter_topic;

use super::{NodeSlot, World};
use crate::broker::Broker;
use crate::client::{GroupClient, ShareWorker};
use crate::message::{DEAD_LETTERS, LEDGER, NodeId};
use crate::node::{ClientCommand, Input};
use crate::observation::Observation;
use crate::plan::Fault;
use crate::share_event::ShareEvent;

const FIRST_WORKER: u32 = 260;

impl World {
    /// Creates the workers. From the third on, they read the topic of the transactions if the run has one.
    pub(super) fn populate_workers(&mut self, brokers: &[BrokerId]) {
        let count = self.plan.share_group().map_or(0, |group| group.workers);
        for (index, id) in (FIRST_WORKER..).take(count).enumerate() {
            let worker = ShareWorker::new(id, brokers.to_vec(), self.plan.order_seed());
            let worker = if index >= 2 && self.plan.transactions.is_some() {
                worker.for_ledger()
            } else {
                worker
            };
            self.members
                .insert(id, NodeSlot::running(GroupClient::Share(Box::new(worker))));
        }
    }

    /// Restarts a worker that may hold records.
    pub(super) fn crash_worker(&mut self, fault: Fault) -> Option<String> {
        let id =
            FIRST_WORKER + u32::try_from(fault.entropy % self.plan.share_group()?.workers as u64).ok()?;
        self.deliver_to_node(NodeId::Client(id), Input::Client(ClientCommand::Restart));
        Some(format!("client {id} crashes and restarts"))
    }

    /// Describes a partition in which the share group has not reached the end.
    pub(super) fn lagging_share_group(&self, image: &Image) -> Option<String> {
        self.share_partitions(image)
            .into_iter()
            .find_map(|(id, leader, log)| {
                let start = leader.share_start_offset(id);
                let end = log.bounds().last_stable;
                (start < Some(end)).then(|| format!("the share group is at {start:?} of {end} in {id}"))
            })
    }

    /// Reports the batches that the share group must have handled or skipped. Replicas compact and trim their logs at
    /// different times, so the last leader of such a log may have batches that an earlier one lacked.
    pub(super) fn finish_share_group(&mut self) {
        // A rollback can lose the config that allows dead letters. Records are then archived without one.
        let has_dead_letter_topic = is_dead_letter_topic(&self.latest_image, DEAD_LETTERS);
        let mut events = Vec::new();
        for (id, _, log) in self.share_partitions(&self.latest_image) {
            let is_trimmed = self.plan.retention.is_some()
                && self.plan.tiering.is_none()
                && self.latest_image.topics[&id.topic].name == LEDGER;
            let mut rest = log.log_start().max(self.retained_from(id))..log.bounds().last_stable;
            while !(rest.is_empty() || is_trimmed || log.config().cleanup.compacts())
                && let Some(list) = self.list_stored_batches(id, log, rest.clone())
                && rest.start < list.offsets.end
            {
                // The log start offset can be within the first batch.
                let start = std::mem::replace(&mut rest.start, list.offsets.end);
                events.extend(list.batches.into_iter().map(|batch| ShareEvent::Drained {
                    records: (id, batch.offsets.start.max(start)..batch.offsets.end),
                    is_deliverable: batch.is_deliverable,
                    has_dead_letter_topic,
                }));
            }
        }
        events
            .into_iter()
            .for_each(|event| self.observe(&Observation::Share(event)));
    }

    /// Returns the subscribed partitions, with their leaders. An unclean election may lose the group's state.
    fn share_partitions(&self, image: &Image) -> Vec<(PartitionId, &Broker, &Log)> {
        if image.feature_level(SHARE_VERSION) == 0 || !self.unclean_elections.is_empty() {
            return Vec::new();
        }
        let names = self.members.values().flat_map(|slot| match &slot.process {
            Some(GroupClient::Share(worker)) => worker.topics(),
            _ => &[],
        });
        let names: Vec<_> = names.collect();
        let topics = image
            .topics
            .values()
            .filter(|topic| names.contains(&&topic.name.as_str()));
        let partitions = topics.flat_map(|topic| {
            topic
                .partitions
                .iter()
                .map(|(index, state)| (topic.id, *index, state))
        });
        let led = partitions.filter_map(|(topic, index, state)| {
            let id = PartitionId { topic, index };
            let leader = self.brokers.get(&state.leader?.0)?.process.as_ref()?;
            Some((
                id,
                leader,
                leader.partitions().find(|(hosted, ..)| *hosted == id)?.2,
            ))
        });
        led.collect()
    }
}
