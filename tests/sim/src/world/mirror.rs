//! Runs the source of a mirror and its operator, and checks that the mirror has caught up.

use std::ops::Range;
use std::time::Duration;

use config::Secret;
use controller_core::command::Command;
use ids::{LeaderEpoch, Offset, PartitionId};
use local_log::{Log, mirrored_header};
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::mirror::{
    MirrorAction, MirrorCommand, MirrorSettings, MirrorState, Promotion, SourceChanges, SourceTopic,
    StopCause,
};
use wire::batch::{Batch, BatchHeader};

use super::{World, WorldEvent};
use crate::coverage::Mark;
use crate::message::{MIRROR, MIRRORED};
use crate::mirror_source::{Source, committed_state};
use crate::observation::Observation;
use crate::plan::MirrorPlan;
use crate::setup;

const STEP_INTERVAL: Duration = Duration::from_millis(150);

impl World {
    pub(super) fn step_mirror(&mut self) {
        let (Some(source), Some(plan)) = (self.mirror_source.clone(), self.plan.mirror) else {
            return;
        };
        self.queue.schedule(self.now + STEP_INTERVAL, WorldEvent::Mirror);
        let wall_ms = self.sim_time(0).wall_ms;
        let events = source.lock().step(self.now, wall_ms, self.healed);
        for event in events {
            self.observe(&Observation::MirrorSource(event));
        }
        for cause in self.latest_image.mirrors.stopped.values() {
            self.coverage.hit(match cause {
                StopCause::Truncated(_) => Mark::MirrorFoundTruncation,
                StopCause::Recreated => Mark::MirrorFoundNewTopic,
                StopCause::MissedMarker(_) => Mark::MirrorMissedMarker,
            });
        }
        if !self.latest_image.mirrors.stale.is_empty() {
            self.coverage.hit(Mark::MirrorMarkedStale);
        }
        let action = self.next_mirror_action(&plan, &source.lock());
        if self.unaccepted_rollback.is_none()
            && let Some(active) = self.active()
            && let Some(action) = action
        {
            let command = Box::new(MirrorCommand {
                mirror: MIRROR.to_owned(),
                source_cluster_id: "source".to_owned(),
                action,
            });
            let entropy = self.rng.next_u128();
            self.send_command(active, Command::AlterMirror { command, entropy });
        }
    }

    /// Returns the command that the operator, or the broker that follows the source's topics, still has to send.
    fn next_mirror_action(&self, plan: &MirrorPlan, source: &Source) -> Option<MirrorAction> {
        let image = &self.latest_image;
        let Some(mirror) = image.mirrors.by_name.get(MIRROR) else {
            let mut settings = MirrorSettings::default();
            (settings.client).insert(
                "bootstrap.servers".to_owned(),
                Secret::new("source:9092".to_owned()),
            );
            settings.topics.insert(MIRRORED.to_owned());
            settings.replication_factor = i32::try_from(self.plan.replication).ok();
            let level = if plan.is_compacted {
                RequiredLevel::FOR_MIRROR_HISTORY
            } else {
                RequiredLevel::FOR_MIRRORS
            };
            return level.is_met(image).then_some(MirrorAction::Create(settings));
        };
        if plan.is_compacted && mirror.state == MirrorState::Promoted {
            return None;
        }
        let state = match (plan.promoted_at, plan.paused_at) {
            (Some(at), _) if at <= self.now => MirrorState::Promoted,
            (_, Some(at)) if (at..at + plan.pause).contains(&self.now) => MirrorState::Paused,
            _ => MirrorState::Running,
        };
        if mirror.state != state {
            return Some(MirrorAction::SetState(state));
        }
        let is_outdated = image.topic_by_name(MIRRORED).is_none_or(|topic| {
            let origin = image.mirrors.topics.get(&topic.id);
            origin.is_some_and(|origin| origin.source_id == Some(source.topic_id))
                && topic.partitions.len() < source.partition_count() as usize
        });
        let topics = vec![SourceTopic {
            name: MIRRORED.to_owned(),
            id: Some(source.topic_id),
            partitions: source.partition_count(),
            replication_factor: 3,
            configs: setup::topic_configs(&self.plan, 1, MIRRORED),
        }];
        let changes = SourceChanges {
            topics,
            ..SourceChanges::default()
        };
        if state != MirrorState::Running {
            None
        } else if is_outdated {
            Some(MirrorAction::Follow(changes))
        } else if plan.is_compacted {
            self.recopy_or_promote(plan, source)
        } else {
            None
        }
    }

    /// Does what `millrace mirror recopy` and then `millrace mirror promote` do.
    fn recopy_or_promote(&self, plan: &MirrorPlan, source: &Source) -> Option<MirrorAction> {
        let image = &self.latest_image;
        let mirrors = &image.mirrors;
        let partitions = self.mirror_partitions();
        // A rollback can lose the mark of a stale partition.
        let rollback_epoch = image.rollback.last.map(|last| last.raised_to.leader_epoch);
        let is_doubtful = |id: &PartitionId| {
            let predates_rollback = mirrors.recopies.get(id).map(|recopy| recopy.leader_epoch)
                < rollback_epoch
                && image.partition(*id).map(|state| state.leader_epoch) >= rollback_epoch;
            mirrors.stopped.contains_key(id) || mirrors.stale.contains_key(id) || predates_rollback
        };
        let doubtful: Vec<_> = partitions
            .iter()
            .filter(|id| is_doubtful(id))
            .map(|id| (MIRRORED.to_owned(), id.index.0))
            .collect();
        if !doubtful.is_empty() {
            return plan.recopies.then_some(MirrorAction::Recopy(doubtful));
        }
        let has_caught_up = |id: &PartitionId| {
            let leader = self.serving_leader_log(*id);
            leader.is_some_and(|log| {
                log.bounds().high_watermark == log.log_end()
                    && self.difference_from_source(*id, log, source).is_none()
            })
        };
        (self.healed && partitions.iter().all(has_caught_up))
            .then(|| MirrorAction::Promote(Promotion::default()))
    }

    pub(super) fn mirror_partitions(&self) -> Vec<PartitionId> {
        // After a rollback, the topic may have been adopted without its mirror.
        let image = &self.latest_image;
        let Some(topic) = image
            .topic_by_name(MIRRORED)
            .filter(|topic| image.mirrors.topics.contains_key(&topic.id))
        else {
            return Vec::new();
        };
        topic
            .partitions
            .keys()
            .map(|&index| PartitionId {
                topic: topic.id,
                index,
            })
            .collect()
    }

    /// Returns the leader's log, unless it is from before the last recopy.
    fn serving_leader_log(&self, id: PartitionId) -> Option<&Log> {
        let log = self.log_of(self.latest_image.partition(id)?.leader?, id)?;
        let recopy = self.latest_image.mirrors.recopies.get(&id);
        (recopy.map(|recopy| recopy.leader_epoch) <= log.latest_epoch()).then_some(log)
    }

    pub(super) fn track_recopies(&mut self, before: &Image, after: &Image) {
        if before.mirrors.recopies != after.mirrors.recopies {
            self.coverage.hit(Mark::MirrorRecopied);
            self.tiering.recopies.update(after);
            self.invariants
                .retain(|invariant| !invariant.is_void_after_recopy());
        }
    }

    /// Reports the state of every replica, if the mirror was promoted without force.
    pub(super) fn finish_mirror(&mut self) {
        let image = self.latest_image.clone();
        let is_promoted = image.mirrors.promotions.contains_key(MIRROR);
        let Some(source) = self.mirror_source.clone() else {
            return;
        };
        if !is_promoted || self.plan.mirror.is_none_or(|plan| !plan.is_compacted) {
            return;
        }
        self.coverage.hit(Mark::MirrorPromotedWithoutForce);
        let source = source.lock();
        for partition in self.mirror_partitions() {
            for &broker in image
                .partition(partition)
                .iter()
                .flat_map(|state| &state.replicas)
            {
                let logs = self
                    .log_of(broker, partition)
                    .zip(source.current_log(partition.index));
                let (log, theirs) = logs.expect("the cluster has converged");
                // The topic's own retention may have deleted more than the source's.
                let start = if self.plan.tiering.is_some() {
                    log.log_start().max(self.retained_from(partition))
                } else {
                    Offset::ZERO
                };
                let observation = Observation::PromotedState {
                    broker,
                    partition,
                    copy: committed_state(&self.served_batches(partition, log), log.log_start().max(start)),
                    source: committed_state(&theirs.batches, start),
                };
                self.observe(&observation);
            }
        }
    }

    pub(super) fn track_remote_batches(&mut self, id: PartitionId, batches: &[Batch]) {
        if self.mirror_source.is_some() {
            for batch in batches {
                let end = Offset(batch.header.last_offset()).next();
                self.mirror_remote_batches.insert((id, end), batch.header);
            }
        }
    }

    /// Returns true if the partition is mirrored, and its source had no records at these offsets when they were copied.
    pub(super) fn is_gap_of_source(&self, id: PartitionId, offsets: Range<i64>) -> bool {
        let ends = (id, Offset(offsets.start + 1))..=(id, Offset(offsets.end));
        let is_mirrored = self.latest_image.topic_names.get(MIRRORED) == Some(&id.topic);
        let has_records = |header: &BatchHeader| {
            let epoch = LeaderEpoch(header.partition_leader_epoch);
            header.record_count > 0 && !self.tiering.recopies.is_discarded(id, epoch)
        };
        let mut batches = self.mirror_remote_batches.range(ends);
        is_mirrored && !batches.any(|(_, header)| has_records(header))
    }

    /// Describes a partition that has neither caught up nor stopped, or that has an open transaction after its promotion.
    pub(super) fn lagging_mirror(&self, image: &Image) -> Option<String> {
        let source = self.mirror_source.as_ref()?.lock();
        if let Some(action) = self.next_mirror_action(&self.plan.mirror?, &source) {
            return Some(format!("the mirror still needs {action:?}"));
        }
        let topic = image.topic_by_name(MIRRORED)?;
        topic.partitions.iter().find_map(|(&index, state)| {
            let id = PartitionId {
                topic: topic.id,
                index,
            };
            let process = self.brokers.get(&state.leader?.0)?.process.as_ref()?;
            let (_, _, log) = process.partitions().find(|(hosted, ..)| *hosted == id)?;
            let problem = if !image.mirrors.is_read_only(topic.id) {
                log.open_transactions()
                    .next()
                    .map(|transaction| format!("{transaction:?} is still open"))
            } else if image.mirrors.stopped.contains_key(&id) {
                None
            } else {
                self.difference_from_source(id, log, &source)
            };
            Some(format!("{MIRRORED}-{index}: {}", problem?))
        })
    }

    fn difference_from_source(&self, id: PartitionId, log: &Log, source: &Source) -> Option<String> {
        let expected = source.current_log(id.index)?;
        if self.latest_image.mirrors.topics.get(&id.topic)?.source_id != Some(source.topic_id) {
            return Some("it has not noticed the source's new topic".to_owned());
        }
        // The topic's own retention may have deleted more than the source's.
        let start = log.log_start();
        let end = log.log_end();
        if start < expected.offsets.start || end != expected.offsets.end {
            return Some(format!(
                "it has {start}..{end}, and the source {:?}",
                expected.offsets
            ));
        }
        let last = expected.batches.last()?;
        if end <= start.max(self.retained_from(id)) {
            return None;
        }
        let served = self.served_batches(id, log);
        let is_same = served
            .last()
            .is_some_and(|batch| batch.header.crc == mirrored_header(last).crc);
        (!is_same).then(|| "its last batch is not the source's".to_owned())
    }
}
