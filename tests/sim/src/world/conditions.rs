//! Describes the state of the cluster at an event of the timeline. This module must not change that state.

use std::path::Path;

use broker_core::replica::Role;
use coordinator_core::GROUP_METADATA_TOPIC;
use host::Disk;
use ids::{BrokerId, Offset, PartitionId};

use super::World;
use crate::broker::Broker;
use crate::message::{LEDGER, MIRRORED};
use crate::mounts::{self, Mounts};
use crate::setup;
use crate::timeline::Condition::{self, *};

/// Conditions, each with whether it holds.
pub(super) type Checked = Vec<(Condition, bool)>;

pub(super) fn those_that_hold(checked: Checked) -> Vec<Condition> {
    let holding = checked.into_iter().filter(|(_, holds)| *holds);
    holding.map(|(condition, _)| condition).collect()
}

impl World {
    pub(super) fn conditions(
        &self,
        broker: Option<BrokerId>,
        partition: Option<PartitionId>,
    ) -> Vec<Condition> {
        let mut checked = self.cluster_conditions();
        if let Some(broker) = broker {
            checked.extend(self.broker_conditions(broker.0));
            checked.extend(self.disk_conditions(broker, partition));
        }
        if let Some(partition) = partition {
            checked.extend(self.partition_conditions(partition).unwrap_or_default());
        }
        if let Some((broker, partition)) = broker.zip(partition) {
            checked.extend(self.replica_conditions(broker, partition).unwrap_or_default());
        }
        those_that_hold(checked)
    }

    fn cluster_conditions(&self) -> Checked {
        let mut pairs = self
            .plan
            .transactions
            .iter()
            .flat_map(|plan| plan.producers.windows(2));
        let shares_id = pairs.any(|pair| pair[0].id == pair[1].id && pair[0].version != pair[1].version);
        let are_all_down = self.brokers.values().all(|slot| slot.process.is_none());
        vec![
            (SyncsEveryBatch, self.plan.flush_every_batch),
            (SharedTransactionalId, shares_id),
            (UnacceptedRollback, self.unaccepted_rollback.is_some()),
            (AllBrokersDown, are_all_down),
        ]
    }

    fn broker_conditions(&self, id: i32) -> Checked {
        let slot = &self.brokers[&id];
        let process = slot.process.as_ref();
        vec![
            (AnotherBrokerKilled, self.killed.keys().any(|other| *other != id)),
            (
                AnotherBrokerMayExit,
                self.may_exit.iter().any(|(other, _)| *other != id),
            ),
            (Unregistered, process.is_some_and(Broker::has_never_registered)),
            (Paused, slot.paused_until > self.now),
            (
                DiskWithoutInodes,
                self.timeline.brokers_without_inodes.contains(&id),
            ),
            (
                OfflineDirectory,
                process.is_some_and(Broker::has_failed_directory),
            ),
        ]
    }

    fn disk_conditions(&self, broker: BrokerId, partition: Option<PartitionId>) -> Checked {
        let mut disks = &self.disks[&broker.0][..];
        if let Some(log) = partition.and_then(|id| self.log_of(broker, id)) {
            disks = std::slice::from_ref(&disks[mounts::disk_index(log.dir())]);
        }
        let free_bytes: Vec<_> = disks
            .iter()
            .map(|disk| disk.free_bytes(Path::new("/")).ok())
            .collect();
        vec![
            (DiskWithoutSpace, free_bytes.contains(&Some(0))),
            (DiskUnresponsive, free_bytes.contains(&None)),
        ]
    }

    fn partition_conditions(&self, id: PartitionId) -> Option<Checked> {
        let image = &self.latest_image;
        let topic = image.topics.get(&id.topic)?;
        let is_diskless = image.is_diskless(id.topic);
        let is_last = id.index.0 > 0 && id.index.0 as usize + 1 == topic.partitions.len();
        Some(vec![
            (Tiered, image.is_tiered(id.topic) && !is_diskless),
            (Diskless, is_diskless),
            (Compacted, setup::is_compacted(&self.plan, &topic.name)),
            (Mirrored, topic.name == MIRRORED),
            (Transactional, topic.name == LEDGER),
            (
                LastOffsetsPartition,
                topic.name == GROUP_METADATA_TOPIC && is_last,
            ),
            (WithoutLeader, image.partition(id)?.leader.is_none()),
            (DeferredElection, image.rollback.deferred.contains_key(&id)),
        ])
    }

    fn replica_conditions(&self, broker: BrokerId, id: PartitionId) -> Option<Checked> {
        let state = self.latest_image.partition(id)?;
        let process = self.brokers[&broker.0].process.as_ref()?;
        let (_, replica, log) = process.partitions().find(|(hosted, ..)| *hosted == id)?;
        let has_epoch_ended = replica.assignment().state.leader_epoch < state.leader_epoch;
        let end = log.log_end();
        let local_start = log.view().local_start();
        let is_partly_remote = log.log_start() < local_start;
        let others = state.replicas.iter().filter(|other| **other != broker);
        let mut other_logs = others.filter_map(|other| self.timeline.bounds.get(&(id, *other)));
        let segment = log.dir().join(format!("{:020}.log", log.recovery_point().0));
        let mounts = Mounts(self.disks[&broker.0].clone());
        Some(vec![
            (Leader, state.leader == Some(broker)),
            (
                LeadsInEndedEpoch,
                matches!(replica.role(), Role::Leader(_)) && has_epoch_ended,
            ),
            (NeverWritten, end == Offset::ZERO),
            (Emptied, end > Offset::ZERO && log.log_start() == end),
            (PartlyRemote, is_partly_remote),
            (OnlyRemote, is_partly_remote && local_start == end),
            (SegmentAtRecoveryPoint, mounts.exists(&segment).unwrap_or(false)),
            (AnotherLogShorter, other_logs.any(|other| other.log_end < end)),
        ])
    }
}
