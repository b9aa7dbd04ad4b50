//! Drives the shipped lanes and their syncs, as the broker's threads do. Each batch of events waits for the disk first.

use std::collections::VecDeque;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::time::Duration;

use broker_core::replica_changes::lane_for;
use broker_partitions::dirs::DirIndex;
use broker_partitions::event::{Event, LaneHandle};
use broker_partitions::lane::{Lane, TICK};
use broker_partitions::outbox::OutboxReceivers;
use broker_partitions::shared::LaneContext;
use broker_partitions::sync::{DiskJob, DiskQueue, SyncQueues};
use broker_partitions::{AppendCost, LocalPartition};
use broker_state::Node;
use ids::PartitionId;
use metadata::image::Image;

use crate::event_queue::EventQueue;
use crate::plan::Plan;
use crate::rng::Rng;
use crate::watch::Watcher;

/// Two, so that one can be ahead of the other.
pub(super) const LANES: usize = 2;
/// The longest time that a write takes on a healthy disk.
pub(super) const WRITE_MAX: Duration = Duration::from_micros(500);
/// The longest additional time that a lane takes for a metadata change.
const METADATA_DELAY_MAX: Duration = Duration::from_millis(3);
/// The longest additional time of a late background sync.
const LATE_SYNC_MAX: Duration = Duration::from_secs(3);
/// Small, so that every run with `flush.messages=1` overwrites its journal many times.
const JOURNAL_FILE_BYTES: u64 = 3_000;

/// The lanes of a process, and the time that their disks take.
pub(super) struct Lanes {
    lanes: Vec<DrivenLane>,
    shared: Arc<LaneContext>,
    watcher: Watcher,
    submitted_jobs: Vec<DiskQueue>,
    running_jobs: EventQueue<DiskJob>,
    /// Background syncs may finish long after later ones, so that the journal fills up.
    has_late_syncs: bool,
    pub disk: DiskTime,
}

struct DrivenLane {
    lane: Lane,
    handle: LaneHandle,
    receiver: Receiver<Event>,
    queue: VecDeque<Event>,
    /// The time at which the queue's next batch is handled.
    batch_at: Option<Duration>,
    tick_at: Duration,
    /// The last image that the lane has applied.
    image: Arc<Image>,
}

/// The disks of a broker write one thing at a time.
pub(super) struct DiskTime {
    free_at: Duration,
    /// The extra latency of a slow disk.
    pub delay: Duration,
    pub rng: Rng,
}

impl DiskTime {
    /// Returns the time at which a write that is submitted now completes.
    pub fn next_write_at(&mut self, now: Duration) -> Duration {
        let cost = self.rng.duration(Duration::from_micros(1), WRITE_MAX) + self.delay;
        self.free_at = self.free_at.max(now) + cost;
        self.free_at
    }
}

impl Lanes {
    /// Creates a node's lanes, and returns them with the receivers of their outbox.
    pub fn new(
        node: &Node,
        plan: &Plan,
        watcher: &Watcher,
        now: Duration,
        rng: Rng,
    ) -> (Self, OutboxReceivers) {
        let (syncs, submitted_jobs) = SyncQueues::new(&node.dirs, 0);
        for dir in (0..node.dirs.count()).map(DirIndex) {
            node.dirs.journal(dir).lock().limit_file_size(JOURNAL_FILE_BYTES);
        }
        let (shared, outbox) = node.prepare_lanes(syncs);
        let shared = Arc::new(LaneContext {
            close_parallelism: 1,
            observer: Some(Box::new(watcher.clone())),
            ..shared
        });
        let new_lane = |_| {
            let (handle, receiver) = LaneHandle::channel();
            let lane = Lane::new(Arc::clone(&shared), handle.clone());
            DrivenLane {
                lane,
                handle,
                receiver,
                queue: VecDeque::new(),
                batch_at: None,
                tick_at: now + TICK,
                image: Arc::default(),
            }
        };
        let lanes = Self {
            lanes: (0..LANES).map(new_lane).collect(),
            shared,
            watcher: watcher.clone(),
            submitted_jobs,
            running_jobs: EventQueue::default(),
            has_late_syncs: plan.has_late_syncs,
            disk: DiskTime {
                free_at: now,
                delay: Duration::ZERO,
                rng,
            },
        };
        (lanes, outbox)
    }

    /// Returns the handle of each lane.
    pub fn handles(&self) -> Vec<LaneHandle> {
        self.lanes.iter().map(|driven| driven.handle.clone()).collect()
    }

    /// Returns the partitions of all lanes.
    pub fn partitions(&self) -> impl Iterator<Item = &LocalPartition> {
        self.lanes.iter().flat_map(|driven| driven.lane.partitions())
    }

    /// Returns a partition, if its lane hosts it.
    pub fn get(&self, partition: PartitionId) -> Option<&LocalPartition> {
        self.lanes[lane_of(partition)].lane.get(partition)
    }

    /// Handles a partition's event at once, ahead of the queue.
    pub fn handle_now(&mut self, event: Event) {
        let partition = event.partition().expect("the event must be for one partition");
        self.lanes[lane_of(partition)].handle(&self.watcher, event);
    }

    /// Handles an event of each whole lane at once.
    pub fn broadcast_now(&mut self, mut event: impl FnMut() -> Event) {
        self.lanes
            .iter_mut()
            .for_each(|driven| driven.handle(&self.watcher, event()));
    }

    /// Does one piece of work that is due. Returns false if there is none.
    pub fn step(&mut self, now: Duration) -> bool {
        for queue in &self.submitted_jobs {
            for job in queue.jobs.try_iter() {
                let mut done_at = self.disk.next_write_at(now);
                if self.has_late_syncs && queue.name.starts_with("sync") && self.disk.rng.per_mille(300) {
                    done_at += self.disk.rng.duration(Duration::ZERO, LATE_SYNC_MAX);
                }
                self.running_jobs.schedule(done_at, job);
            }
        }
        if let Some((_, job)) = self.running_jobs.pop_due(now) {
            job.run(&*self.shared.clock, &self.shared.metrics);
            return true;
        }
        self.lanes
            .iter_mut()
            .any(|driven| driven.step(now, &mut self.disk, &self.watcher))
    }

    /// Returns true if a sync job waits for the disk.
    pub fn has_running_job(&self) -> bool {
        self.running_jobs.next_at().is_some()
    }

    /// Returns the time at which the next batch, tick or sync job is due.
    pub fn next_step_at(&self) -> Option<Duration> {
        let lanes = self
            .lanes
            .iter()
            .map(|driven| driven.batch_at.unwrap_or(driven.tick_at));
        lanes.chain(self.running_jobs.next_at()).min()
    }
}

fn lane_of(partition: PartitionId) -> usize {
    lane_for(partition, NonZeroUsize::new(LANES).expect("there are lanes"))
}

impl DrivenLane {
    fn step(&mut self, now: Duration, disk: &mut DiskTime, watcher: &Watcher) -> bool {
        self.queue.extend(self.receiver.try_iter());
        if let Some(batch_at) = self.batch_at {
            if now < batch_at {
                return false;
            }
            self.batch_at = None;
            for event in std::mem::take(&mut self.queue) {
                self.handle(watcher, event);
            }
            return true;
        }
        if self.tick_at <= now {
            self.tick_at = now + TICK;
            self.lane.tick();
            watcher.report_log_starts(&self.lane);
            return true;
        }
        let Some(event) = self.queue.pop_front() else {
            return false;
        };
        let local = event.partition().and_then(|partition| self.lane.get(partition));
        if local.is_some_and(|local| local.cost(&event) == AppendCost::InMemory) {
            self.handle(watcher, event);
            return true;
        }
        let mut batch_at = disk.next_write_at(now);
        if matches!(event, Event::Metadata { .. }) {
            batch_at += disk.rng.duration(Duration::ZERO, METADATA_DELAY_MAX);
        }
        self.batch_at = Some(batch_at);
        self.queue.push_front(event);
        false
    }

    fn handle(&mut self, watcher: &Watcher, event: Event) {
        if !self.lane.is_closed() {
            if let Event::Metadata { image, .. } = &event {
                self.image = Arc::clone(image);
            }
            watcher.note_event(&self.lane, &event);
            watcher.before_event(&self.lane, &self.image, &event);
            self.lane.handle(event);
            watcher.report_log_starts(&self.lane);
        }
    }
}
