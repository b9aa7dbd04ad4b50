//! Creates and deletes a group's share partitions in the share coordinator (H-1, BC-127).
//!
//! A job starts only when all of the group's records are committed. The log then names every partition that may have a
//! state, and a deposed coordinator cannot send a higher epoch than its successor, which would reset that state.

use std::time::Duration;

use ids::{Offset, PartitionId, TopicId};
use metadata::image::Image;

use super::group::{Operation, ShareGroup};
use crate::context::{Effect, GroupContext, Timer};
use crate::share_messages::{ShareStateChange, ShareStateJob, ShareStateResult};
use crate::share_record::{NamedPartitions, ShareRecord, StatePartitions, flatten};

const JOB_BACKOFF_MIN: Duration = Duration::from_millis(50);
const JOB_BACKOFF_MAX: Duration = Duration::from_secs(2);

impl ShareGroup {
    /// Changes the state partitions, and records them if they differ.
    pub(super) fn update_state(&mut self, change: impl FnOnce(&mut StatePartitions)) {
        let before = self.state.clone();
        change(&mut self.state);
        if self.state != before {
            self.track_first_partitions(&before.initializing);
            self.record(ShareRecord::StatePartitions(Some(self.state.clone())));
        }
    }

    /// Forgets deleted topics, and starts to initialise the new partitions of the subscribed ones.
    pub(super) fn track_partitions(&mut self, image: &Image, subscribed: impl Iterator<Item = TopicId>) {
        self.update_state(|state| {
            let exists = |topic: &TopicId| image.topics.contains_key(topic);
            state.initializing.retain(|topic, _| exists(topic));
            state.initialized.retain(|topic, _| exists(topic));
            state.deleting.retain(|topic, _| exists(topic));
            for partition in subscribed.flat_map(|topic| partitions_of(image, topic)) {
                mark_initializing(state, image, partition);
            }
        });
    }

    /// Starts the next job, if one is needed and may start.
    pub fn start_job(&mut self, ctx: &mut GroupContext<'_>) {
        let is_backing_off = ctx
            .timers
            .deadline(&Timer::ShareStateRetry(self.id.clone()))
            .is_some();
        if self.running_job.is_some() || is_backing_off || ctx.write_queues.contains_key(&self.id) {
            return;
        }
        let changes = self.next_changes(ctx.image);
        if changes.is_empty() {
            return;
        }
        *ctx.last_job += 1;
        let job = ShareStateJob {
            id: *ctx.last_job,
            group: self.id.clone(),
            epoch: self.epoch.epoch,
            changes,
        };
        self.running_job = Some(job.clone());
        ctx.effects.push(Effect::ChangeShareState(job));
    }

    fn next_changes(&self, image: &Image) -> Vec<(PartitionId, ShareStateChange)> {
        if !self.state.deleting.is_empty() {
            let partitions = self
                .state
                .deleting
                .keys()
                .flat_map(|topic| partitions_of(image, *topic));
            return partitions.map(|id| (id, ShareStateChange::Delete)).collect();
        }
        match &self.operation {
            Some((_, Operation::AlterOffsets(offsets))) => {
                let resets = offsets
                    .iter()
                    .map(|(id, offset)| (*id, ShareStateChange::Reset(*offset)));
                resets.collect()
            }
            _ if self.is_empty() => Vec::new(),
            _ => flatten(&self.state.initializing)
                .map(|id| (id, ShareStateChange::Initialize(self.first_offset(id))))
                .collect(),
        }
    }

    /// A partition that is added to a topic of the group has only records that the group must deliver.
    fn first_offset(&self, partition: PartitionId) -> Option<Offset> {
        (!self.first_partitions.contains(&partition)).then_some(Offset::ZERO)
    }

    /// Remembers the partitions with which the group begins a topic, unless `known` has that topic.
    pub(super) fn track_first_partitions(&mut self, known: &NamedPartitions) {
        let state = &self.state;
        self.first_partitions
            .retain(|partition| contains(&state.initializing, *partition));
        let is_new = |partition: &PartitionId| {
            !known.contains_key(&partition.topic) && !state.initialized.contains_key(&partition.topic)
        };
        self.first_partitions
            .extend(flatten(&state.initializing).filter(is_new));
    }

    /// Handles the result of a job. The failed part is retried after a backoff.
    pub fn on_job_done(&mut self, ctx: &mut GroupContext<'_>, result: &ShareStateResult) {
        let Some(job) = self.running_job.take_if(|job| job.id == result.job) else {
            return;
        };
        let done = job.changes.iter().filter(|(id, _)| !result.failed.contains(id));
        if let Some((_, Operation::AlterOffsets(offsets))) = &mut self.operation
            && job.epoch == self.epoch.epoch
        {
            for (id, _) in done.clone() {
                offsets.remove(id);
            }
        }
        self.update_state(|state| {
            for (id, change) in done {
                match change {
                    ShareStateChange::Initialize(_) | ShareStateChange::Reset(_) => {
                        mark_initialized(state, *id)
                    }
                    ShareStateChange::Delete
                        if result.failed.iter().any(|failed| failed.topic == id.topic) => {}
                    ShareStateChange::Delete => {
                        state.deleting.remove(&id.topic);
                    }
                }
            }
        });
        self.refreshed_at = None;
        if result.failed.is_empty() {
            self.job_backoff = Duration::ZERO;
        } else {
            self.job_backoff = (2 * self.job_backoff).clamp(JOB_BACKOFF_MIN, JOB_BACKOFF_MAX);
            ctx.timers.set(
                Timer::ShareStateRetry(self.id.clone()),
                ctx.at.now.after(self.job_backoff),
            );
        }
    }
}

/// Marks a partition as initializing, unless it has a state or its state is being deleted.
pub(super) fn mark_initializing(state: &mut StatePartitions, image: &Image, partition: PartitionId) {
    let is_known = contains(&state.initialized, partition) || state.deleting.contains_key(&partition.topic);
    if !is_known && let Some(topic) = image.topics.get(&partition.topic) {
        let entry = state.initializing.entry(topic.id);
        let (_, indexes) = entry.or_insert_with(|| (topic.name.as_str().into(), Default::default()));
        indexes.insert(partition.index);
    }
}

fn mark_initialized(state: &mut StatePartitions, partition: PartitionId) {
    let Some((name, indexes)) = state.initializing.get_mut(&partition.topic) else {
        return;
    };
    if indexes.remove(&partition.index) {
        let entry = state.initialized.entry(partition.topic);
        entry
            .or_insert_with(|| (name.clone(), Default::default()))
            .1
            .insert(partition.index);
    }
    if indexes.is_empty() {
        state.initializing.remove(&partition.topic);
    }
}

fn contains(topics: &NamedPartitions, partition: PartitionId) -> bool {
    topics
        .get(&partition.topic)
        .is_some_and(|(_, indexes)| indexes.contains(&partition.index))
}

fn partitions_of(image: &Image, topic: TopicId) -> impl Iterator<Item = PartitionId> {
    let indexes = image
        .topics
        .get(&topic)
        .into_iter()
        .flat_map(|topic| topic.partitions.keys());
    indexes.map(move |index| PartitionId { topic, index: *index })
}
