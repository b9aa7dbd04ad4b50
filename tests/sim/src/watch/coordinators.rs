//! Observes what the coordinators load, write and reply.

use broker_core::replica::Replica;
use bytes::Bytes;
use coordinator_core::{CoordinatorType, Effect, Record, WriteEntry};
use groups_core::{GroupNotice, GroupType};
use ids::{LeaderEpoch, Offset, PartitionId, PartitionIndex};
use transactions_core::TxnNotice;
use wire::batch::Batch;

use super::stored_members::StoredMembers;
use super::watcher::Watcher;
use crate::coverage::Mark;
use crate::message::{CONSUMER_GROUP, STREAMS_GROUP};
use crate::observation::{Observation, OffsetKey};
use crate::streams_event::{StreamsEvent, active_tasks};
use crate::timeline::Fact;

impl Watcher {
    /// Returns the leader epoch in which a coordinator sent its latest reply.
    #[must_use]
    pub fn coordinator_epoch(&self, partition: PartitionId) -> LeaderEpoch {
        self.state.lock().coordinator_epochs[&partition]
    }

    pub(super) fn on_replay_started(&self, partition: PartitionId, epoch: LeaderEpoch) {
        self.state
            .lock()
            .replayed_members
            .insert((partition, epoch), StoredMembers::default());
        let handle = self.node().partitions.get(partition);
        if handle.is_some_and(|handle| handle.log.bounds().log_start < handle.log.local_start()) {
            self.ports.mark(Mark::CoordinatorReadRemote);
        }
    }

    pub(super) fn on_replayed(&self, partition: PartitionId, epoch: LeaderEpoch, record: &Record) {
        self.state
            .lock()
            .replayed_members
            .entry((partition, epoch))
            .or_default()
            .replay(record);
    }

    /// Reports the members that a coordinator has loaded, if it is that of the consumer group or the streams group.
    pub(super) fn on_loaded(&self, partition: PartitionId, epoch: LeaderEpoch) {
        let image = self.image();
        let coordinates = |group| {
            coordinator_core::coordinator_partition(&image, CoordinatorType::Groups, group)
                .is_some_and(|(id, _)| id == partition)
        };
        let mut state = self.state.lock();
        let stored = state
            .replayed_members
            .remove(&(partition, epoch))
            .unwrap_or_default();
        if self.plan.consumer_group().is_some() && coordinates(CONSUMER_GROUP) {
            self.ports.observe(Observation::MembersLoaded {
                epoch,
                members: stored.members(),
            });
        }
        if self.plan.streams_group().is_some() && coordinates(STREAMS_GROUP) {
            self.ports.observe(Observation::Streams(StreamsEvent::Loaded(
                epoch,
                stored.streams.clone(),
            )));
        }
        state.stored_members.insert(partition, stored);
    }

    pub(super) fn on_effects(&self, partition: PartitionId, epoch: LeaderEpoch, effects: &[Effect]) {
        self.state.lock().coordinator_epochs.insert(partition, epoch);
        self.note_effects(partition, effects);
        let is_expiry = effects.iter().any(|effect| matches!(effect, Effect::Expired(_)));
        for effect in effects {
            match effect {
                Effect::Append(_, WriteEntry::Records(records)) if is_expiry => {
                    for observation in records
                        .iter()
                        .filter_map(|record| self.expired_offset(partition, epoch, record))
                    {
                        self.ports.mark(Mark::OffsetExpired);
                        self.ports.observe(observation);
                    }
                }
                Effect::Reply(
                    _,
                    coordinator_core::Reply::Group(groups_core::Reply::StreamsHeartbeat(Ok(result))),
                ) => {
                    if let Some(tasks) = &result.tasks {
                        let assigned =
                            StreamsEvent::Assigned(epoch, result.member.clone(), active_tasks(tasks));
                        self.ports.observe(Observation::Streams(assigned));
                    }
                }
                Effect::WriteMarkers(request) => self.report_markers(request),
                _ => mark_for(effect)
                    .into_iter()
                    .for_each(|mark| self.ports.mark(mark)),
            }
        }
    }

    fn expired_offset(&self, id: PartitionId, epoch: LeaderEpoch, record: &Record) -> Option<Observation> {
        let Record::Group(groups_core::Record::Offset {
            group,
            topic,
            partition,
            value: None,
        }) = record
        else {
            return None;
        };
        let node = self.node();
        let partition = PartitionId {
            topic: self.image().topic_by_name(topic.as_str())?.id,
            index: PartitionIndex(*partition),
        };
        let retention = crate::setup::coordinator_settings(&self.plan)
            .groups
            .offsets_retention;
        Some(Observation::OffsetExpired {
            epoch,
            key: OffsetKey {
                group: group.as_str().to_owned(),
                partition,
            },
            log_end: node.partitions.get(id)?.log.bounds().log_end,
            cutoff_ms: node.clock.wall().0 - i64::try_from(retention.as_millis()).ok()?,
        })
    }

    /// Reports the offsets and the members in a batch that the leader has appended to the offsets topic.
    pub(super) fn on_group_records_appended(&self, replica: &Replica, batch: &Batch, first_offset: Offset) {
        if batch.header.attributes.is_control() {
            return;
        }
        let body = batch
            .body(usize::MAX)
            .expect("the coordinator has just built the batch");
        for stored in batch.records(&body).flatten() {
            let key = Bytes::copy_from_slice(stored.key.unwrap_or_default());
            let value = stored.value.map(Bytes::copy_from_slice);
            let Ok(Some(record)) = coordinator_core::encoding::decode(CoordinatorType::Groups, &key, value)
            else {
                return self
                    .ports
                    .alarm("a coordinator has written a record that it cannot read".to_owned());
            };
            self.report_offset_commit(&record, Offset(first_offset.0 + i64::from(stored.offset_delta)));
            self.report_members(replica, &record);
        }
    }

    fn report_offset_commit(&self, record: &Record, at: Offset) {
        if let Record::Group(groups_core::Record::Offset {
            group,
            partition,
            value: Some(value),
            ..
        }) = record
            && let Some(topic) = value.topic
        {
            let partition = PartitionId {
                topic,
                index: PartitionIndex(*partition),
            };
            self.ports.observe(Observation::OffsetAppended {
                by: self.ports.incarnation,
                at,
                key: OffsetKey {
                    group: group.as_str().to_owned(),
                    partition,
                },
                commit: value.metadata.clone(),
                timestamp_ms: value.commit_timestamp_ms,
            });
        }
    }

    fn report_members(&self, replica: &Replica, record: &Record) {
        let epoch = replica.assignment().state.leader_epoch;
        let mut state = self.state.lock();
        let Some(stored) = state.stored_members.get_mut(&replica.partition()) else {
            return;
        };
        let count_before = stored.members().len();
        match stored.replay(record) {
            Some(GroupType::Streams) => self.ports.observe(Observation::Streams(StreamsEvent::Stored(
                epoch,
                stored.streams.clone(),
            ))),
            Some(_) => {
                self.ports.note_replica(Fact::MemberStored, replica.partition());
                if stored.members().len() < count_before {
                    self.ports.note_replica(Fact::MemberRemoved, replica.partition());
                }
                self.ports.observe(Observation::MembersStored {
                    epoch,
                    members: stored.members(),
                });
            }
            None => {}
        }
    }
}

fn mark_for(effect: &Effect) -> Option<Mark> {
    match effect {
        Effect::Assign(_) => Some(Mark::AssignmentOffloaded),
        Effect::GroupNotice(_, GroupNotice::Migrated(GroupType::Consumer)) => Some(Mark::GroupUpgraded),
        Effect::GroupNotice(_, GroupNotice::Migrated(GroupType::Classic)) => Some(Mark::GroupDowngraded),
        Effect::GroupNotice(_, GroupNotice::Event(group_type, event))
            if *group_type != GroupType::Classic && event.kind.is_failure() =>
        {
            Some(Mark::MemberFenced)
        }
        Effect::Notice(TxnNotice::TimedOut(..)) => Some(Mark::TransactionTimedOut),
        Effect::Reply(
            _,
            coordinator_core::Reply::Share(Err(share_groups_core::Refusal::FencedLeaderEpoch)),
        ) => Some(Mark::ShareLeaderFenced),
        _ => None,
    }
}
