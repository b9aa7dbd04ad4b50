//! The partitions of one lane: the events that concern all of them, metadata changes, and timers.
//!
//! This module must not know which thread runs it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use broker_core::replica::ReplicaAssignment;
use broker_core::replica_changes::ReplicaChange;
use ids::{Moment, PartitionId};
use metadata::image::Image;

use crate::closing;
use crate::deleted_logs::DeletedLogs;
use crate::dirs::CheckpointOffsets;
use crate::event::{Event, LaneHandle};
use crate::partition::{LocalPartition, OpenFailure};
use crate::shared::{LaneContext, LogConfigs};

/// The maximum interval between timer checks.
pub const TICK: Duration = Duration::from_millis(500);
/// The interval at which a tick also visits the partitions without timers, because a reader may have opened their files.
const FULL_TICK_INTERVAL: Duration = Duration::from_secs(30);
/// The backoff before retrying logs that could not be opened for lack of disk space or file descriptors.
const OPEN_RETRY_BACKOFF: Duration = Duration::from_secs(2);

/// A lane's partitions, except those that a thread has taken.
pub struct Lane {
    shared: Arc<LaneContext>,
    handle: LaneHandle,
    partitions: BTreeMap<PartitionId, Box<LocalPartition>>,
    /// Partitions whose log could not be opened because a resource, such as disk space, ran out.
    unopened: BTreeMap<PartitionId, (ReplicaAssignment, Arc<Image>)>,
    deleted: DeletedLogs,
    /// The time of the next attempt to open and delete logs.
    retry_open_at: Moment,
    /// The partitions that have timers, or have had an event since the last tick.
    active: BTreeSet<PartitionId>,
    /// The partitions whose high watermark may have moved since the last checkpoint.
    changed: BTreeSet<PartitionId>,
    next_tick: Moment,
    next_full_tick: Moment,
    is_closed: bool,
}

impl Lane {
    /// Creates the state of a lane without partitions.
    pub fn new(shared: Arc<LaneContext>, handle: LaneHandle) -> Self {
        Self {
            shared,
            handle,
            partitions: BTreeMap::new(),
            unopened: BTreeMap::new(),
            deleted: DeletedLogs::default(),
            retry_open_at: Moment::START,
            active: BTreeSet::new(),
            changed: BTreeSet::new(),
            next_tick: Moment::START,
            next_full_tick: Moment::START,
            is_closed: false,
        }
    }

    /// Returns true once the logs are closed.
    pub fn is_closed(&self) -> bool {
        self.is_closed
    }

    /// Returns a partition, unless a thread has taken it.
    pub fn get(&self, partition: PartitionId) -> Option<&LocalPartition> {
        self.partitions.get(&partition).map(Box::as_ref)
    }

    /// Takes a partition out, until [`Lane::put_back`].
    pub fn take(&mut self, partition: PartitionId) -> Option<Box<LocalPartition>> {
        self.partitions.remove(&partition)
    }

    /// Returns a partition that was taken.
    pub fn put_back(&mut self, partition: PartitionId, local: Box<LocalPartition>) {
        self.active.insert(partition);
        self.partitions.insert(partition, local);
    }

    /// Returns the partitions that no thread has taken.
    pub fn partitions(&self) -> impl Iterator<Item = &LocalPartition> {
        self.partitions.values().map(Box::as_ref)
    }

    /// Handles an event. Its partition must not be taken, and no partition may be if it is for the whole lane.
    pub fn handle(&mut self, event: Event) {
        let Some(partition) = event.partition() else {
            return self.handle_for_all(event);
        };
        let Some(local) = self.partitions.get_mut(&partition) else {
            return event.reject();
        };
        local.handle(&self.shared, event);
        self.active.insert(partition);
    }

    fn handle_for_all(&mut self, event: Event) {
        match event {
            Event::Metadata { actions, image, done } => {
                self.apply_actions(actions, &image);
                done();
            }
            Event::CollectCheckpoints(reply) => {
                drop(reply.send(self.collect_from_each(LocalPartition::checkpoint_offsets)))
            }
            Event::CollectChangedCheckpoints(reply) => {
                let _ = reply.send(self.collect_changed());
            }
            Event::CollectCleanable(reply) => {
                drop(reply.send(self.collect_from_each(LocalPartition::cleanable_range)))
            }
            Event::DirectoryFailed(dir) => {
                self.for_each_partition(|local, shared| local.on_directory_failed(dir, shared))
            }
            Event::ApplyRetention => self.for_each_partition(LocalPartition::apply_retention),
            Event::ExpireProducers => self.for_each_partition(|local, shared| local.expire_producers(shared)),
            Event::Close(reply) => {
                let _ = reply.send(self.close_logs());
            }
            Event::Resume => {}
            _ => unreachable!("the event belongs to one partition"),
        }
    }

    fn close_logs(&mut self) -> Vec<CheckpointOffsets> {
        self.is_closed = true;
        self.deleted.retry(&self.shared);
        let mut all: Vec<_> = std::mem::take(&mut self.partitions)
            .into_values()
            .map(|local| *local)
            .collect();
        for local in all.iter_mut().filter(|local| local.awaits_sync()) {
            local.sync_and_respond(&self.shared);
        }
        closing::close_all(all, &self.shared)
    }

    fn collect_changed(&mut self) -> Vec<CheckpointOffsets> {
        self.changed.extend(&self.active);
        let changed = std::mem::take(&mut self.changed).into_iter();
        changed
            .filter_map(|id| self.partitions.get_mut(&id)?.checkpoint_offsets(&self.shared))
            .collect()
    }

    fn collect_from_each<T>(
        &mut self,
        query: impl Fn(&mut LocalPartition, &LaneContext) -> Option<T>,
    ) -> Vec<T> {
        let local = self.partitions.values_mut();
        local.filter_map(|local| query(local, &self.shared)).collect()
    }

    fn with_partition(
        &mut self,
        partition: PartitionId,
        act: impl FnOnce(&mut LocalPartition, &LaneContext),
    ) {
        if let Some(local) = self.partitions.get_mut(&partition) {
            act(local, &self.shared);
            self.active.insert(partition);
        }
    }

    fn for_each_partition(&mut self, act: impl Fn(&mut LocalPartition, &LaneContext)) {
        for local in self.partitions.values_mut() {
            act(local, &self.shared);
        }
        self.next_full_tick = Moment::START;
    }

    fn apply_actions(&mut self, actions: Vec<ReplicaChange>, image: &Arc<Image>) {
        let mut configs = LogConfigs::new(image);
        for action in actions {
            self.apply_action(action, &mut configs);
        }
        self.deleted.finish(&self.shared);
    }

    fn apply_action(&mut self, action: ReplicaChange, configs: &mut LogConfigs<'_>) {
        let partition = action.partition();
        self.active.insert(partition);
        match action {
            ReplicaChange::Delete(_) | ReplicaChange::Stop(_) => {
                self.unopened.remove(&partition);
                match self.partitions.remove(&partition) {
                    Some(local) => self.deleted.delete(
                        &self.shared,
                        partition,
                        local.remove(&self.shared, configs.image),
                    ),
                    None => self.shared.partitions.remove(partition),
                }
            }
            ReplicaChange::Create(assignment)
            | ReplicaChange::MakeLeader(assignment)
            | ReplicaChange::MakeFollower(assignment)
            | ReplicaChange::Update(assignment) => match self.partitions.get_mut(&partition) {
                Some(local) => local.apply_assignment(&self.shared, assignment, configs),
                None => self.open(assignment, configs),
            },
            ReplicaChange::Reconfigure(_) => match self.unopened.get_mut(&partition) {
                Some((_, pending_image)) => *pending_image = Arc::clone(configs.image),
                None => self.with_partition(partition, |local, shared| local.configure(shared, configs)),
            },
        }
    }

    fn open(&mut self, assignment: ReplicaAssignment, configs: &mut LogConfigs<'_>) {
        let partition = assignment.partition;
        self.unopened.remove(&partition);
        self.deleted.cancel(partition);
        match LocalPartition::open(&self.shared, &self.handle, assignment.clone(), configs) {
            Ok(local) => {
                self.partitions.insert(partition, Box::new(local));
                self.active.insert(partition);
            }
            Err(OpenFailure::Retriable) => {
                self.unopened
                    .insert(partition, (assignment, Arc::clone(configs.image)));
            }
            Err(OpenFailure::Permanent) => {}
        }
    }

    /// Runs the timers that are due.
    pub fn tick(&mut self) {
        let now = self.shared.now();
        if now < self.next_tick || self.is_closed {
            return;
        }
        self.next_tick = now.after(TICK);
        self.shared.outbox.syncs.expire_journals(now);
        self.changed.extend(&self.active);
        if self.next_full_tick <= now {
            self.next_full_tick = now.after(FULL_TICK_INTERVAL);
            self.active.extend(self.partitions.keys());
        }
        self.active.retain(|partition| {
            self.partitions.get_mut(partition).is_some_and(|local| {
                local.tick(&self.shared, now);
                local.has_timers()
            })
        });
        if self.retry_open_at <= now {
            self.retry_open_at = now.after(OPEN_RETRY_BACKOFF);
            self.deleted.retry(&self.shared);
            for (assignment, image) in std::mem::take(&mut self.unopened).into_values() {
                self.open(assignment, &mut LogConfigs::new(&image));
            }
        }
    }
}
