//! Runs the attempts of each repair until its log is whole, and publishes what stands in their way.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use broker_partitions::partition_handle::PartitionHandle;
use broker_partitions::repairs::{Obstacle, Repair, RepairStep};
use broker_remote_log::Storage;
use ids::{Moment, Offset, PartitionId};
use local_log::Harm;
use tokio::sync::Semaphore;
use tracing::{error, info, warn};

use crate::attempt::{Attempt, Failure};
use crate::{lane, report};

/// The repairs of followers that read and write at once on one broker.
const RUNNING_MAX: usize = 2;
/// The time for the controller to move clients away. It does not if no other replica can serve them.
const STEP_ASIDE_TIMEOUT: Duration = Duration::from_millis(300);
const STEP_ASIDE_POLL_INTERVAL: Duration = Duration::from_millis(10);
const BACKOFF_MIN: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(5);
/// Attempts that fail use at most about one part in this many of the time.
const PAUSE_PER_FAILED_TIME: u32 = 4;
/// A replica that is damaged at the same offsets may need this long to restore them by itself.
const BLOCKED_AFTER: Duration = Duration::from_secs(3);
const RESCAN_INTERVAL: Duration = Duration::from_secs(60);
/// After this many new files that the disk has not stored, no more are written until the broker restarts.
const NOT_STORED_MAX: u32 = 3;

/// Starts the repairs of a broker.
pub struct Repairer {
    storage: Arc<Storage>,
    running: Semaphore,
}

impl Repairer {
    /// Creates a repairer without repairs.
    pub fn new(storage: Arc<Storage>) -> Arc<Repairer> {
        let running = Semaphore::new(RUNNING_MAX);
        Arc::new(Repairer { storage, running })
    }

    /// Starts the task of a repair that a lane has registered. It ends with that repair.
    pub fn start(self: &Arc<Self>, id: PartitionId) {
        let partitions = &self.storage.node.partitions;
        let Some((handle, repair)) = partitions.get(id).zip(partitions.repairs.get(id)) else {
            return;
        };
        if !repair.claim() {
            return;
        }
        let supervisor = Supervisor {
            repairer: Arc::clone(self),
            handle,
            repair,
            counted: BTreeSet::new(),
            failing_since: None,
            not_stored: 0,
            rescanned: self.storage.node.now(),
            had_permit: false,
        };
        task::detach(supervisor.run());
    }
}

struct Supervisor {
    repairer: Arc<Repairer>,
    handle: Arc<PartitionHandle>,
    repair: Arc<Repair>,
    /// The base offsets of the damaged segments that have been logged.
    counted: BTreeSet<Offset>,
    failing_since: Option<Moment>,
    not_stored: u32,
    rescanned: Moment,
    had_permit: bool,
}

impl Supervisor {
    async fn run(mut self) {
        if self.handle.snapshot.load().assignment.is_diskless() {
            // The controller starts a new leader epoch, which loads the partition from the store.
            return self.count_new_damage();
        }
        self.wait_until_aside().await;
        let mut backoff = BACKOFF_MIN;
        while self.is_current() && self.not_stored < NOT_STORED_MAX {
            let repairer = Arc::clone(&self.repairer);
            // Consumers wait for a leader's repair.
            let slot = if self.handle.is_leader() {
                None
            } else {
                Some(repairer.running.acquire().await)
            };
            let started = self.now();
            let targets = self.handle.log.repair_targets();
            let obstacles = self.repair_all().await;
            drop(slot);
            if obstacles.is_empty() && targets != self.handle.log.repair_targets() {
                backoff = BACKOFF_MIN;
            } else {
                backoff = (backoff * 2)
                    .min(BACKOFF_MAX)
                    .max(self.now().since(started) * PAUSE_PER_FAILED_TIME);
            }
            self.publish(obstacles);
            task::sleep(BACKOFF_MIN).await;
            let _ = task::timeout(backoff - BACKOFF_MIN, self.repair.changed.notified()).await;
        }
    }

    fn now(&self) -> Moment {
        self.repairer.storage.node.now()
    }

    fn is_current(&self) -> bool {
        let current = self.repairer.storage.node.partitions.repairs.get(self.handle.id);
        current.is_some_and(|current| Arc::ptr_eq(&current, &self.repair))
    }

    async fn wait_until_aside(&self) {
        let deadline = self.now().after(STEP_ASIDE_TIMEOUT);
        while self.now() < deadline && self.handle.log.is_damaged() {
            let assignment = &self.handle.snapshot.load_full().assignment;
            if assignment.state.isr.len() == 1 || !assignment.state.isr.contains(&assignment.me) {
                return;
            }
            task::sleep(STEP_ASIDE_POLL_INTERVAL).await;
        }
    }

    /// Tries each target once.
    async fn repair_all(&mut self) -> Vec<Obstacle> {
        let log = self.handle.log.clone();
        let again = self.is_rescan_due();
        if let Err(fault) = task::run_blocking(move || log.locate_damage(again)).await {
            return vec![Obstacle::Disk(fault.to_string())];
        }
        self.count_new_damage();
        let mut obstacles = Vec::new();
        for target in self.handle.log.repair_targets() {
            // An earlier attempt may have replaced it, and the active segment grows.
            let targets = self.handle.log.repair_targets();
            let same_start = targets.iter().find(|current| current.start == target.start);
            let same = targets.iter().find(|current| **current == target);
            let Some(target) = same.or(same_start) else {
                continue;
            };
            let permit = self.repair.state.lock().permit.clone();
            match Attempt::new(&self.repairer.storage, &self.handle, permit)
                .run(target.clone())
                .await
            {
                Ok(()) => {
                    self.not_stored = 0;
                    self.counted.remove(&target.start);
                }
                Err(Failure::Interrupted) => {}
                Err(Failure::LeftToFetcher(offsets)) => {
                    lane::send(&self.handle, RepairStep::LeaveToFetcher(offsets))
                }
                Err(Failure::NotStored(fault)) => {
                    self.not_stored += 1;
                    obstacles.push(Obstacle::Disk(fault));
                }
                Err(Failure::Blocked(obstacle)) => obstacles.push(obstacle),
            }
        }
        self.repair.state.lock().latest_obstacles.clone_from(&obstacles);
        lane::call(&self.handle, RepairStep::Review).await;
        obstacles
    }

    /// A read error may pass. So the disk is read again before a loss is listed or permitted, and from time to time.
    fn is_rescan_due(&mut self) -> bool {
        let now = self.now();
        let state = self.repair.state.lock();
        let is_newly_permitted = state.permit.is_some() && !self.had_permit;
        self.had_permit = state.permit.is_some();
        let is_due = self.failing_since.is_some()
            && (state.obstacles.is_empty()
                || is_newly_permitted
                || RESCAN_INTERVAL <= now.since(self.rescanned));
        if is_due {
            self.rescanned = now;
        }
        is_due
    }

    fn count_new_damage(&mut self) {
        let node = &self.repairer.storage.node;
        for segment in self.handle.log.damaged_segments() {
            if !self.counted.insert(segment.offsets.start) {
                continue;
            }
            let partition = &self.handle.name;
            if segment.harm == Harm::SlowLookups {
                // A full disk leaves such an index too.
                info!(%partition, why = segment.reason, "rebuilding the indexes of a segment");
                continue;
            }
            warn!(%partition, why = segment.reason, "a segment is damaged; repairing it");
            node.metrics.storage.damaged_files.inc();
            node.partitions
                .repairs
                .count_damage(self.handle.dir(), node.now());
        }
    }

    fn publish(&mut self, mut obstacles: Vec<Obstacle>) {
        let now = self.now();
        if obstacles.is_empty() {
            self.failing_since = None;
        } else if now.since(*self.failing_since.get_or_insert(now)) < BLOCKED_AFTER
            && self.not_stored < NOT_STORED_MAX
        {
            obstacles.clear();
        }
        let before = std::mem::replace(&mut self.repair.state.lock().obstacles, obstacles.clone());
        for obstacle in obstacles {
            if before.contains(&obstacle) {
                self.list_loss(obstacle);
            } else {
                error!(partition = %self.handle.name, why = report::describe(&obstacle), "cannot repair a log; run `millrace status`");
            }
        }
    }

    /// Lists the offsets that two attempts in a row have found on no replica.
    fn list_loss(&self, obstacle: Obstacle) {
        let Obstacle::NoCopy { offsets, unavailable } = obstacle else {
            return;
        };
        if !unavailable.is_empty() || !self.handle.is_leader() || !self.handle.log.is_damaged() {
            return;
        }
        for range in offsets {
            lane::send(&self.handle, RepairStep::ReportLoss(range));
        }
    }
}
