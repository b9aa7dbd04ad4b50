//! A lane exclusively owns a subset of the partitions and applies their events one at a time. Its thread takes events
//! from a queue; while the queue is empty, senders run small events inline. Reads bypass the lane (see
//! [`super::partition_handle`]).
//!
//! [`broker_core::replica`] decides what an event leads to; the lane applies that to the log and notifies waiters. It
//! never waits for another lane, a socket or a controller.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

use broker_core::replica::ReplicaAssignment;
use broker_core::replica_changes::ReplicaChange;
use ids::{Moment, PartitionId};
use metadata::image::Image;
use parking_lot::Mutex;
use wire::batch::Batch;

use super::closing;
use super::delayed_produce::{AppendState, DelayedProduce};
use super::deleted_logs::DeletedLogs;
use super::dirs::CheckpointOffsets;
use super::event::{AppendOptions, Event, InlineLane, LaneHandle};
use super::fetched_data::FetchedData;
use super::partition::{AppendCost, LocalPartition, OpenFailure};
use super::shared::{LaneContext, LogConfigs};
use crate::critical_task;

/// The maximum interval between timer checks.
const TICK: Duration = Duration::from_millis(500);
/// The interval at which a tick also visits the partitions without timers, because a reader may have opened their files.
const FULL_TICK_INTERVAL: Duration = Duration::from_secs(30);
/// The backoff before retrying logs that could not be opened for lack of disk space or file descriptors.
const OPEN_RETRY_BACKOFF: Duration = Duration::from_secs(2);
/// The maximum number of events handled before their syncs and responses are done together.
const BATCH_MAX: usize = 256;
/// A lane that is busy for this long at a stretch may have a stalling disk.
const STALL_THRESHOLD: Duration = Duration::from_millis(20);
/// After a stall, only the lane's own thread writes for this long.
const STALL_COOLDOWN: Duration = Duration::from_secs(1);

/// Starts the lanes.
///
/// # Errors
/// A thread cannot be spawned.
pub fn start(count: usize, shared: &Arc<LaneContext>) -> std::io::Result<Vec<LaneHandle>> {
    shared.dirs.rewrite_checkpoints();
    (0..count)
        .map(|index| {
            let (handle, events) = LaneHandle::channel();
            let lane = Arc::new(Mutex::new(Lane {
                index,
                shared: Arc::clone(shared),
                handle: handle.clone(),
                partitions: HashMap::new(),
                unopened: HashMap::new(),
                deleted: DeletedLogs::default(),
                retry_open_at: Moment::START,
                unsynced: Vec::new(),
                active: HashSet::new(),
                next_tick: Moment::START,
                next_full_tick: Moment::START,
                inline_allowed_at: Moment::default(),
            }));
            let inline: Arc<Mutex<dyn InlineLane>> = lane.clone();
            handle.attach(Arc::downgrade(&inline));
            shared.metrics.lanes.add_thread();
            critical_task::spawn_thread(format!("lane-{index}"), "lane", move || run(&lane, &events))?;
            Ok(handle)
        })
        .collect()
}

fn run(lane: &Mutex<Lane>, events: &Receiver<Event>) {
    loop {
        let first = match events.recv_timeout(TICK) {
            Ok(event) => Some(event),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => return,
        };
        let events = first.into_iter().chain(events.try_iter().take(BATCH_MAX));
        if lane.lock().process_batch(events) == LoopControl::Stop {
            return;
        }
    }
}

struct Lane {
    index: usize,
    shared: Arc<LaneContext>,
    handle: LaneHandle,
    partitions: HashMap<PartitionId, LocalPartition>,
    /// Partitions whose log could not be opened because a resource, such as disk space, ran out.
    unopened: HashMap<PartitionId, (ReplicaAssignment, Arc<Image>)>,
    deleted: DeletedLogs,
    /// The time of the next attempt to open and delete logs.
    retry_open_at: Moment,
    /// Partitions with appends that wait for a sync.
    unsynced: Vec<PartitionId>,
    /// The partitions that have timers, or have had an event since the last tick.
    active: HashSet<PartitionId>,
    next_tick: Moment,
    next_full_tick: Moment,
    /// The earliest time at which network threads may write inline.
    inline_allowed_at: Moment,
}

/// The decision to continue or stop the lane's loop.
#[derive(PartialEq, Eq)]
enum LoopControl {
    Continue,
    Stop,
}

impl InlineLane for Lane {
    fn try_handle_inline(&mut self, event: Event) -> Option<Event> {
        let start = self.shared.clock.now();
        match self.cost(&event) {
            AppendCost::InMemory => critical_task::call("lane", || self.handle_event(event)),
            AppendCost::SingleWrite if self.inline_allowed_at <= start => {
                let (watchdog, index) = (Arc::clone(&self.shared.watchdog), self.index);
                watchdog.watch(index, || critical_task::call("lane", || self.handle_event(event)))
            }
            AppendCost::SingleWrite | AppendCost::Blocking => return Some(event),
        };
        self.record_busy_time(start);
        None
    }
}

impl Lane {
    /// Handles one batch of events on the lane's own thread.
    fn process_batch(&mut self, events: impl Iterator<Item = Event>) -> LoopControl {
        let start = self.shared.clock.now();
        let mut count = 0;
        for event in events {
            if self.handle_event(event) == LoopControl::Stop {
                return LoopControl::Stop;
            }
            count += 1;
        }
        self.sync_and_respond();
        self.tick();
        self.record_busy_time(start);
        self.handle.mark_processed(count);
        LoopControl::Continue
    }

    fn record_busy_time(&mut self, start: Moment) {
        let now = self.shared.clock.now();
        let worked = now.since(start);
        self.shared.metrics.lanes.record(worked);
        if STALL_THRESHOLD <= worked {
            self.inline_allowed_at = now.after(STALL_COOLDOWN);
        }
    }

    fn cost(&self, event: &Event) -> AppendCost {
        let cost = match event {
            Event::Append { partition, batch, .. } => {
                self.partitions.get(partition).map(|o| o.batch_cost(batch))
            }
            Event::Fetched(part) => self
                .partitions
                .get(&part.partition)
                .map(|o| o.follower_op_cost(&part.op)),
            Event::FollowerFetched { .. } => Some(AppendCost::InMemory),
            _ => None,
        };
        cost.unwrap_or(AppendCost::Blocking)
    }

    fn handle_event(&mut self, event: Event) -> LoopControl {
        match event {
            Event::Append {
                partition,
                batch,
                options,
                delayed_produce: delayed,
            } => self.append(partition, &batch, options, delayed),
            Event::StartVerification(partition, txn_producer, reply) => {
                self.with_partition(partition, |p, s| p.start_verification(s, txn_producer, reply))
            }
            Event::DescribeProducers(partition, reply) => {
                self.with_partition(partition, |p, _| drop(reply.send(p.producers())))
            }
            Event::CancelWait(partition, waiter) => {
                self.with_partition(partition, |local, _| local.cancel_wait(waiter));
            }
            Event::FollowerFetched {
                partition,
                follower,
                fetch,
            } => self.with_partition(partition, |p, s| p.on_follower_fetch(s, follower, fetch)),
            Event::Fetched(part) => self.on_fetched(part),
            Event::AlterPartitionResponse(partition, response) => {
                self.with_partition(partition, |p, s| p.on_alter_partition_response(s, response));
            }
            Event::Metadata { actions, image, done } => {
                self.apply_actions(actions, &image);
                done();
            }
            Event::DeleteRecords {
                partition,
                before,
                reply,
            } => self.with_partition(partition, |local, shared| {
                // The caller may be gone.
                let _ = reply.send(local.delete_records(shared, before));
            }),
            Event::LowWatermark(partition, reply) => self.with_partition(partition, |local, _| {
                let _ = reply.send(local.low_watermark());
            }),
            Event::Synced(partition, done) => self.with_partition(partition, |p, s| p.on_synced(s, done)),
            Event::CollectCheckpoints(reply) => {
                drop(reply.send(self.collect_from_each(LocalPartition::checkpoint_offsets)))
            }
            Event::DirectoryFailed(dir) => {
                self.for_each_partition(|p, s| p.on_directory_failed(dir, s));
            }
            Event::ApplyRetention => self.for_each_partition(LocalPartition::apply_retention),
            Event::ExpireProducers => self.for_each_partition(|p, s| p.expire_producers(s)),
            Event::CollectCleanable(reply) => {
                drop(reply.send(self.collect_from_each(LocalPartition::cleanable_range)))
            }
            Event::Clean(partition, step) => self.with_partition(partition, |p, s| p.clean(s, step)),
            Event::Move(partition, step) => self.with_partition(partition, |p, s| p.finish_move(s, *step)),
            Event::Close(reply) => {
                let _ = reply.send(self.close_logs());
                return LoopControl::Stop;
            }
        }
        LoopControl::Continue
    }

    fn close_logs(&mut self) -> Vec<CheckpointOffsets> {
        self.sync_and_respond();
        self.deleted.retry(&self.shared);
        let local = self.partitions.drain().map(|(_, local)| local);
        closing::close_all(local.collect(), &self.shared)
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

    fn append(
        &mut self,
        partition: PartitionId,
        batch: &Batch,
        options: AppendOptions,
        delayed: (Arc<DelayedProduce>, usize),
    ) {
        let Some(local) = self.partitions.get_mut(&partition) else {
            delayed.0.report(delayed.1, AppendState::Gone);
            return;
        };
        local.append(&self.shared, batch, options, delayed);
        self.active.insert(partition);
        if local.awaits_sync() && !self.unsynced.contains(&partition) {
            self.unsynced.push(partition);
        }
    }

    fn on_fetched(&mut self, part: FetchedData) {
        self.active.insert(part.partition);
        match self.partitions.get_mut(&part.partition) {
            Some(local) => local.on_fetched(&self.shared, part),
            None => part.discard(),
        }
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
                    Some(local) => self
                        .deleted
                        .delete(&self.shared, partition, local.remove(&self.shared)),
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
                self.partitions.insert(partition, local);
                self.active.insert(partition);
            }
            Err(OpenFailure::Retriable) => {
                self.unopened
                    .insert(partition, (assignment, Arc::clone(configs.image)));
            }
            Err(OpenFailure::Permanent) => {}
        }
    }

    /// Syncs each log once for all its pending appends, then completes them.
    fn sync_and_respond(&mut self) {
        for partition in std::mem::take(&mut self.unsynced) {
            if let Some(local) = self.partitions.get_mut(&partition) {
                local.sync_and_respond(&self.shared);
                // A resource ran out, so retry later.
                if local.awaits_sync() {
                    self.unsynced.push(partition);
                }
            }
        }
    }

    fn tick(&mut self) {
        let now = self.shared.now();
        if now < self.next_tick {
            return;
        }
        self.next_tick = now.after(TICK);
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
        // Iterating over a set costs its capacity.
        self.active.shrink_to(BATCH_MAX);
        if self.retry_open_at <= now {
            self.retry_open_at = now.after(OPEN_RETRY_BACKOFF);
            self.deleted.retry(&self.shared);
            for (assignment, image) in std::mem::take(&mut self.unopened).into_values() {
                self.open(assignment, &mut LogConfigs::new(&image));
            }
        }
    }
}
