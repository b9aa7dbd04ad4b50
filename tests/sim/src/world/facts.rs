//! Writes the timeline, and derives its facts from observations and metadata changes.

use std::sync::Arc;

use ids::{BrokerId, PartitionId};
use metadata::image::{Image, Partition};
use metadata::record::ConfigResource;

use super::World;
use crate::message::NodeId;
use crate::observation::{Incarnation, Observation};
use crate::setup;
use crate::store::TieringEvent;
use crate::timeline::{Fact, TimelineEntry, TimelineEvent};

impl World {
    /// Records the timeline from now on.
    pub fn start_timeline(&mut self) {
        self.timeline.is_recording = true;
    }

    /// Returns what was recorded.
    pub fn take_timeline(&mut self) -> Vec<TimelineEntry> {
        std::mem::take(&mut self.timeline.entries)
    }

    pub(super) fn note(
        &mut self,
        event: TimelineEvent,
        broker: Option<BrokerId>,
        partition: Option<PartitionId>,
    ) {
        if !self.timeline.is_recording {
            return;
        }
        let mut conditions = self.conditions(broker, partition);
        if let Some(partition) = partition {
            if event == Fact::RecoveryStarted.into() {
                conditions.extend(self.store_conditions(partition));
            }
            if let Some(broker) = broker
                && let Some(log) = self.log_of(broker, partition)
            {
                let bounds = log.bounds();
                self.timeline.bounds.insert((partition, broker), bounds);
            }
        }
        self.timeline.entries.push(TimelineEntry {
            at: self.now,
            event,
            broker,
            partition,
            conditions,
        });
    }

    pub(super) fn note_from(&mut self, node: NodeId, event: TimelineEvent, partition: Option<PartitionId>) {
        let broker = match node {
            NodeId::Broker(id) => Some(BrokerId(id)),
            NodeId::Controller(_) | NodeId::Client(_) => None,
        };
        self.note(event, broker, partition);
    }

    pub(super) fn note_broker(&mut self, fact: Fact, broker: i32) {
        self.note(fact.into(), Some(BrokerId(broker)), None);
    }

    pub(super) fn note_partition(&mut self, fact: Fact, partition: PartitionId) {
        self.note(fact.into(), None, Some(partition));
    }

    pub(super) fn note_replica(&mut self, fact: Fact, broker: BrokerId, partition: PartitionId) {
        self.note(fact.into(), Some(broker), Some(partition));
    }

    pub(super) fn note_observation(&mut self, observation: &Observation) {
        if !self.timeline.is_recording {
            return;
        }
        match observation {
            Observation::Opened { by, partition, .. } => self.note_opened(by.broker, *partition),
            Observation::BecameLeader { by, partition, .. } => {
                self.note_replica(Fact::BecameLeader, by.broker, *partition)
            }
            Observation::Appended { by, partition, .. } => {
                self.note_replica(Fact::Appended, by.broker, *partition)
            }
            Observation::Published { by, image } => self.note_published(*by, image),
            Observation::ClientFails {
                status: Some(cause), ..
            } => self.note(TimelineEvent::Status(cause.clone()), None, None),
            Observation::Tiering(TieringEvent::StartMoved {
                partition, log_start, ..
            }) => {
                let damaged = self.timeline.damaged_batches.get(partition);
                if damaged.is_some_and(|last| log_start > last) {
                    self.timeline.damaged_batches.remove(partition);
                    self.note_partition(Fact::DamagedBatchExpired, *partition);
                }
            }
            _ => {}
        }
    }

    fn note_opened(&mut self, broker: BrokerId, partition: PartitionId) {
        if let Some(before) = self.timeline.bounds.get(&(partition, broker))
            && let Some(log) = self.log_of(broker, partition)
            && log.log_start() < before.log_start
            && log.log_end() >= before.log_start
        {
            self.note_replica(Fact::LogStartLost, broker, partition);
        }
        self.note_replica(Fact::Opened, broker, partition);
    }

    fn note_published(&mut self, by: Incarnation, image: &Arc<Image>) {
        let Some(before) = self.timeline.published.insert(by, Arc::clone(image)) else {
            return;
        };
        for topic in before.topics.values() {
            if image
                .topic_by_name(&topic.name)
                .is_some_and(|successor| successor.id != topic.id)
            {
                self.note_broker(Fact::TopicReplacedAtOnce, by.broker.0);
            }
        }
    }

    pub(super) fn note_image(&mut self, before: &Image, after: &Image) {
        if !self.timeline.is_recording {
            return;
        }
        for (id, broker) in &after.brokers {
            if before.brokers.get(id).is_none_or(|was| was.epoch != broker.epoch) {
                self.note_broker(Fact::Registered, id.0);
            }
        }
        let raised_offset = |image: &Image| image.rollback.last.map(|last| last.raised_to.next_offset);
        if raised_offset(after) != raised_offset(before) {
            self.note(Fact::EpochsRaised.into(), None, None);
        }
        for (id, state) in after.partitions() {
            let manifest = after.remote.log(id).manifest;
            self.timeline
                .committed_manifests
                .extend(manifest.map(|object| object.id));
            let Some(was) = before.partition(id) else {
                self.note_new_partition(id, state, after);
                continue;
            };
            self.note_partition_change(id, was, state);
            if min_isr(after, id) > min_isr(before, id) {
                self.note_partition(Fact::MinIsrRaised, id);
            }
            if before.remote.log(id).manifest.is_some()
                && before.is_tiered(id.topic)
                && !after.is_tiered(id.topic)
            {
                self.note_partition(Fact::TieringTurnedOff, id);
            }
        }
    }

    fn note_new_partition(&mut self, id: PartitionId, state: &Partition, image: &Image) {
        if image.rollback.deferred.contains_key(&id) {
            self.note_partition(Fact::Adopted, id);
        }
        for replica in &state.replicas {
            let registered = image.brokers.get(replica);
            if registered.is_some_and(|broker| !broker.fenced && broker.directories.is_empty()) {
                self.note_replica(Fact::CreatedOnBrokerWithoutDirectory, *replica, id);
            }
        }
    }

    fn note_partition_change(&mut self, id: PartitionId, was: &Partition, state: &Partition) {
        let is_cancelled = !state.is_reassigning()
            && was
                .adding_replicas
                .iter()
                .any(|added| !state.replicas.contains(added));
        if is_cancelled && was.leader.is_none() {
            self.note_partition(Fact::CancelledWithoutLeader, id);
        }
        if let Some(leader) = state.leader
            && state.leader != was.leader
        {
            self.note_replica(Fact::Elected, leader, id);
            if was.elr.contains(&leader) {
                self.note_replica(Fact::ElectedAsEligible, leader, id);
            } else if was.leader.is_none() && !was.isr.contains(&leader) {
                self.note_replica(Fact::ElectedByItsLog, leader, id);
            }
        }
    }

    /// Notes what the latest image has and `restored` lacks.
    pub(super) fn note_rollback(&mut self, restored: &Image) {
        self.note(Fact::RolledBack.into(), None, None);
        let lost = Arc::clone(&self.latest_image);
        for (id, broker) in &restored.brokers {
            if broker.features != metadata::feature::supported_features() {
                self.note_broker(Fact::OlderReleaseRestored, id.0);
            }
        }
        for (id, state) in restored.partitions() {
            let Some(lost_state) = lost.partition(id) else {
                continue;
            };
            if lost_state.last_unclean_epoch > state.last_unclean_epoch {
                self.note_partition(Fact::UncleanElectionLost, id);
            }
            if lost.remote.log(id).version.0 > 0 && restored.remote.log(id).version.0 == 0 {
                self.note_partition(Fact::EveryPointerLost, id);
            }
            let has_new_replica = lost_state
                .replicas
                .iter()
                .any(|replica| !state.replicas.contains(replica));
            for replica in &state.replicas {
                let seen_below = self.lineages[&replica.0].get().lineage.next_offset;
                if has_new_replica && seen_below <= restored.next_offset {
                    self.note_replica(Fact::LostReassignmentMissed, *replica, id);
                }
            }
        }
    }
}

fn min_isr(image: &Image, partition: PartitionId) -> u32 {
    let topic = ConfigResource::Topic(image.topics[&partition.topic].name.clone());
    let value = image.config(&topic, setup::MIN_ISR);
    value.and_then(|text| text.parse().ok()).unwrap_or(1)
}
