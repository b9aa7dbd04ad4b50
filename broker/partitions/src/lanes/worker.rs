//! A lane exclusively owns a subset of the partitions, and applies the events of each partition one at a time. Its worker
//! thread takes events from a queue; while the queue is empty, senders run small events inline. Reads bypass the lane (see
//! [`broker_partitions::partition_handle`]).
//!
//! A thread takes a partition out of the lane while it works on it, so a write that stalls blocks only that partition. If
//! the worker stalls, the watchdog starts a temporary worker for the other partitions.
//!
//! This module must not wait for another lane, a socket or a controller.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::Receiver;
use std::sync::{Arc, Weak};
use std::time::Duration;

use ids::{Moment, PartitionId};
use parking_lot::{Mutex, MutexGuard};
use task::{StallWatchdog, Watch};
use tracing::warn;

use super::schedule::Schedule;
use crate::AppendCost;
use crate::event::{Event, InlineLane, LaneHandle};
use crate::lane::{Lane, TICK};
use crate::metrics::StorageMetrics;
use crate::shared::LaneContext;

/// The maximum number of events handled between two checks of the timers.
const BATCH_MAX: usize = 256;
/// The maximum number of temporary workers. If more writes stall at once, the disk is not accepting any.
const TEMPORARY_WORKERS_MAX: usize = 4;
/// A lane that is busy for this long at a stretch may have a stalling disk.
const STALL_THRESHOLD: Duration = Duration::from_millis(20);
/// After a stall, only the lane's own threads write for this long.
const STALL_COOLDOWN: Duration = Duration::from_secs(1);

/// A lane with the state that its threads share.
pub struct LaneWorker {
    index: usize,
    shared: Arc<LaneContext>,
    metrics: Arc<StorageMetrics>,
    handle: LaneHandle,
    /// A worker keeps this lock until it has locked `state`, so that events are scheduled in the order of the queue.
    queue: Mutex<Receiver<Event>>,
    state: Mutex<LaneState>,
    inline_watch: Watch,
    worker_watch: Watch,
    temporary_workers: AtomicUsize,
}

struct LaneState {
    partitions: Lane,
    schedule: Schedule<Event>,
    /// The earliest time at which network threads may write inline.
    inline_allowed_at: Moment,
    /// A network thread is writing. Allowing only one keeps the others free while the disk stalls.
    is_writing_inline: bool,
}

impl InlineLane for LaneWorker {
    fn try_handle_inline(&self, event: Event) -> Option<Event> {
        match self.state.try_lock() {
            Some(state) => self.handle_if_quick(state, event),
            None => Some(event),
        }
    }
}

impl LaneWorker {
    /// Starts the worker thread, and lets senders run the lane inline.
    pub fn start(self: &Arc<Self>) -> std::io::Result<LaneHandle> {
        self.handle.attach(Arc::<Self>::downgrade(self));
        self.metrics.lanes.add_thread();
        let worker = Arc::clone(self);
        task::spawn_thread(
            format!("lane-{}", self.index),
            move || while worker.process_batch() {},
        )?;
        Ok(self.handle.clone())
    }

    /// Like [`InlineLane::try_handle_inline`], but waits for the lock, so that the outcome does not depend on timing.
    #[cfg(test)]
    pub fn lock_and_handle_inline(&self, event: Event) -> Option<Event> {
        self.handle_if_quick(self.state.lock(), event)
    }

    fn handle_if_quick(&self, mut state: MutexGuard<'_, LaneState>, event: Event) -> Option<Event> {
        let Some(partition) = event.partition() else {
            return Some(event);
        };
        if !state.schedule.is_idle() {
            return Some(event);
        }
        let Some(local) = state.partitions.get(partition) else {
            return Some(event);
        };
        let start = self.shared.clock.now();
        match local.cost(&event) {
            AppendCost::InMemory => task::call(|| state.partitions.handle(event)),
            AppendCost::SingleWrite if !state.is_writing_inline && state.inline_allowed_at <= start => {
                state.is_writing_inline = true;
                task::call(|| self.handle_unlocked(&mut state, partition, event, &self.inline_watch));
                state.is_writing_inline = false;
                if !state.schedule.is_idle() {
                    self.handle.send(Event::Resume);
                }
            }
            AppendCost::SingleWrite | AppendCost::Blocking => return Some(event),
        }
        self.record_busy_time(&mut state, start);
        None
    }

    /// Creates a lane without partitions.
    pub fn new(index: usize, shared: &Arc<LaneContext>, watchdog: &Arc<StallWatchdog>) -> Arc<LaneWorker> {
        let (handle, queue) = LaneHandle::channel();
        Arc::new_cyclic(|lane: &Weak<LaneWorker>| {
            let lane = lane.clone();
            LaneWorker {
                index,
                shared: Arc::clone(shared),
                metrics: Arc::clone(&shared.metrics),
                queue: Mutex::new(queue),
                state: Mutex::new(LaneState {
                    partitions: Lane::new(Arc::clone(shared), handle.clone()),
                    schedule: Schedule::default(),
                    inline_allowed_at: Moment::START,
                    is_writing_inline: false,
                }),
                handle,
                inline_watch: watchdog.watch_network_threads(),
                worker_watch: watchdog
                    .watch(move || lane.upgrade().into_iter().for_each(LaneWorker::add_worker)),
                temporary_workers: AtomicUsize::new(0),
            }
        })
    }

    /// Starts a worker that runs until no other worker is stalled. Does nothing if a worker is waiting for events.
    fn add_worker(self: Arc<Self>) {
        if self.queue.is_locked() || self.temporary_workers.load(Ordering::Relaxed) >= TEMPORARY_WORKERS_MAX {
            return;
        }
        self.temporary_workers.fetch_add(1, Ordering::Relaxed);
        let lane = Arc::clone(&self);
        let spawned = task::spawn_thread(format!("lane-{}-extra", self.index), move || {
            while lane.process_batch() && lane.worker_watch.is_running() {}
            lane.temporary_workers.fetch_sub(1, Ordering::Relaxed);
        });
        if let Err(error) = spawned {
            // The count stays raised, which limits the attempts and these warnings.
            warn!(%error, "cannot start a thread, so a stalled write delays other partitions");
        }
    }

    /// Waits for an event or a tick, and handles one batch of events. Returns false once the lane is closed.
    fn process_batch(&self) -> bool {
        let queue = self.queue.lock();
        let first = queue.recv_timeout(TICK).ok();
        let mut state = self.state.lock();
        drop(queue);
        let start = self.shared.clock.now();
        let more = std::iter::from_fn(|| self.queue.try_lock()?.try_recv().ok());
        for event in first.into_iter().chain(more.take(BATCH_MAX)) {
            state.schedule.push(event.partition(), event);
            self.handle.mark_scheduled();
            self.run_scheduled(&mut state);
        }
        self.run_scheduled(&mut state);
        state.partitions.tick();
        self.record_busy_time(&mut state, start);
        !state.partitions.is_closed()
    }

    fn run_scheduled(&self, state: &mut MutexGuard<'_, LaneState>) {
        while !state.partitions.is_closed()
            && let Some(event) = state.schedule.pop()
        {
            match event.partition() {
                Some(partition) => self.handle_unlocked(state, partition, event, &self.worker_watch),
                None => state.partitions.handle(event),
            }
        }
    }

    /// Handles a partition's event while other threads may use the rest of the lane.
    fn handle_unlocked(
        &self,
        state: &mut MutexGuard<'_, LaneState>,
        partition: PartitionId,
        event: Event,
        watch: &Watch,
    ) {
        let Some(mut local) = state.partitions.take(partition) else {
            return event.reject();
        };
        state.schedule.begin(partition);
        MutexGuard::unlocked(state, || watch.run(|| local.handle(&self.shared, event)));
        state.schedule.end(partition);
        state.partitions.put_back(partition, local);
    }

    fn record_busy_time(&self, state: &mut LaneState, start: Moment) {
        let now = self.shared.clock.now();
        let worked = now.since(start);
        self.metrics.lanes.record(worked);
        if worked >= STALL_THRESHOLD {
            state.inline_allowed_at = now.after(STALL_COOLDOWN);
        }
    }
}
