//! Replay of the records that follow a metadata rollback.

use std::sync::Arc;

use ids::{BrokerId, PartitionId};

use super::ReplayErrorKind;
use super::changed_keys::ChangedKeys;
use crate::image::{Image, Partition};
use crate::record::{ConfigResource, LeaderRecovery};
use crate::rollback::{Counters, ReportedLogs};

impl Image {
    pub(super) fn replay_epochs_raised(
        &mut self,
        raised_to: &Counters,
        distrusted: &[BrokerId],
        touched: &mut ChangedKeys,
    ) {
        // Every WAL from before the rollback is going to be sealed.
        for broker in self.brokers.clone().keys() {
            self.end_wal_session(*broker);
        }
        let partitions: Vec<_> = self
            .partitions()
            .map(|(id, state)| (id, Arc::clone(state)))
            .collect();
        for (id, before) in partitions {
            let mut after = Partition {
                leader_epoch: raised_to.leader_epoch.max(before.leader_epoch),
                epoch: raised_to.partition_epoch.max(before.epoch.next()),
                ..without_members(&before, distrusted)
            };
            if self.depends_only_on(&before, distrusted) {
                after.isr = Vec::new();
                after.elr = Vec::new();
                after.leader = None;
                after.last_known_leader = None;
                after.last_known_elr.clear();
                after.recovery = LeaderRecovery::Recovered;
                self.rollback.deferred.insert(id, ReportedLogs::new());
            }
            self.replace_partition(id, after, touched);
        }
        for id in distrusted {
            if let Some(broker) = self.brokers.get_mut(id) {
                Arc::make_mut(broker).fenced = true;
                touched.brokers.insert(*id);
            }
        }
        self.next_producer_id = self.next_producer_id.max(raised_to.next_producer_id);
        touched.producer_ids = true;
        self.next_offset = self.next_offset.max(raised_to.next_offset);
    }

    /// Returns the brokers that are fenced and have not registered since the last rollback.
    pub fn brokers_yet_to_rejoin(&self) -> impl Iterator<Item = BrokerId> {
        let since = self.rollback.last.map(|last| last.offset).unwrap_or_default();
        self.brokers
            .iter()
            .filter(move |(_, broker)| broker.fenced && broker.registered_at < since)
            .map(|(id, _)| *id)
    }

    /// Returns true if `distrusted` includes every registered broker that the metadata credits with the partition's data.
    #[must_use]
    pub fn depends_only_on(&self, partition: &Partition, distrusted: &[BrokerId]) -> bool {
        let mut members = partition
            .isr
            .iter()
            .chain(&partition.elr)
            .chain(&partition.last_known_elr)
            .chain(&partition.last_known_leader);
        !distrusted.is_empty() && members.all(|id| distrusted.contains(id) || !self.brokers.contains_key(id))
    }

    /// Records that `min.insync.replicas` has changed, if the change can apply to a deferred election.
    pub(super) fn note_min_isr_change(&mut self, resource: &ConfigResource) {
        let mut deferred = self.rollback.deferred.keys();
        let applies = match resource {
            ConfigResource::Topic(name) => deferred.any(|id| self.topic_names.get(name) == Some(&id.topic)),
            _ => deferred.next().is_some(),
        };
        if let Some(last) = &mut self.rollback.last {
            last.min_isr_changed |= applies;
        }
    }

    pub(super) fn replay_election_deferred(
        &mut self,
        id: PartitionId,
        logs: &ReportedLogs,
    ) -> Result<(), ReplayErrorKind> {
        let state = self.partition(id).ok_or(ReplayErrorKind::UnknownPartition(id))?;
        if !state.isr.is_empty() || !state.elr.is_empty() {
            return Err(ReplayErrorKind::InvalidPartition {
                partition: id,
                invariant: "an election is deferred only while the ISR and the ELR are empty",
            });
        }
        self.rollback.deferred.insert(id, logs.clone());
        Ok(())
    }
}

fn without_members(before: &Partition, distrusted: &[BrokerId]) -> Partition {
    let is_trusted = |id: &BrokerId| !distrusted.contains(id);
    Partition {
        isr: before.isr.iter().copied().filter(is_trusted).collect(),
        elr: before.elr.iter().copied().filter(is_trusted).collect(),
        last_known_elr: before.last_known_elr.iter().copied().filter(is_trusted).collect(),
        leader: before.leader.filter(is_trusted),
        last_known_leader: before.last_known_leader.filter(is_trusted),
        ..before.clone()
    }
}
