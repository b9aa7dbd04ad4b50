//! The scrub reads every log from the disk, on leaders and followers, so that damage is repaired while other copies exist.
//!
//! One task runs both the cycle and what an operator requests, which goes first. This module must not repair a segment.

mod checkpoint;
mod walk;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use broker_partitions::dirs::DirIndex;
use broker_state::Node;
use config::keys;
use host::WallMs;
use ids::{Moment, Offset, PartitionId, PartitionIndex, TopicId, Uuid};
use parking_lot::Mutex;
use task::TaskGuard;
use tokio::sync::Notify;
use tracing::{debug, info, warn};

use self::checkpoint::{Cycle, FILE_NAME};
use self::walk::{Step, Walk};

/// A broker that has just started needs its disk to catch up, so it begins no new cycle for this long.
const START_DELAY: Duration = Duration::from_secs(600);
const READY_POLL_INTERVAL: Duration = Duration::from_millis(200);
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(10);
/// The wall clock may jump, so a wait for the next cycle is no longer than this.
const IDLE_MAX: Duration = Duration::from_secs(60);
const CHECKPOINT_BYTES_MAX: u64 = 4096;
const RESULTS_MAX: usize = 1000;
const FIRST_PARTITION: PartitionId = PartitionId {
    topic: TopicId(Uuid::ZERO),
    index: PartitionIndex(0),
};

/// The scrub of one broker.
pub struct Scrubber {
    node: Arc<Node>,
    /// `None` if the cycle is off.
    interval: Option<Duration>,
    bytes_per_second: u64,
    cycle: Mutex<Option<Cycle>>,
    request: Mutex<Request>,
    requested: Notify,
}

/// The scrub that operators have requested. Requests that overlap become one.
#[derive(Clone, Debug, Default)]
pub(crate) struct Request {
    pub id: i64,
    /// The logs that have yet to be started.
    pending: BTreeSet<PartitionId>,
    bytes_per_second: u64,
    pub is_running: bool,
    pub total_bytes: u64,
    pub checked_bytes: u64,
    /// The damage that was found, or the reason why a log could not be read.
    pub results: Vec<(PartitionId, Result<String, String>)>,
}

impl Scrubber {
    /// Creates a scrubber that has not started.
    pub fn new(node: &Arc<Node>) -> Arc<Scrubber> {
        let interval_ms = u64::try_from(node.config.get(keys::LOG_SCRUB_INTERVAL_MS)).ok();
        Arc::new(Scrubber {
            node: Arc::clone(node),
            interval: interval_ms.map(Duration::from_millis),
            bytes_per_second: node
                .config
                .get(keys::LOG_SCRUB_IO_MAX_BYTES_PER_SECOND)
                .unsigned_abs(),
            cycle: Mutex::default(),
            request: Mutex::default(),
            requested: Notify::new(),
        })
    }

    /// Starts the task.
    pub fn start(self: &Arc<Self>) -> TaskGuard {
        task::spawn_guarded(Arc::clone(self).run())
    }

    /// Scrubs these topics, or all, as soon as possible. Returns the ID of the request.
    pub(crate) fn request(&self, topics: &BTreeSet<&str>, bytes_per_second: Option<u64>) -> i64 {
        let mut request = self.request.lock();
        if !request.is_running {
            *request = Request {
                id: self.node.clock.wall().0.max(request.id + 1),
                is_running: true,
                ..Request::default()
            };
        }
        request.bytes_per_second = bytes_per_second.unwrap_or(self.bytes_per_second);
        let image = &self.node.published.load().image;
        for id in image.lookup().assigned_to(self.node.id) {
            let is_selected = topics.is_empty() || topics.contains(image.topics[&id.topic].name.as_str());
            if is_selected && request.pending.insert(id) {
                request.total_bytes += self
                    .node
                    .partitions
                    .get(id)
                    .map_or(0, |handle| handle.log.size_bytes());
            }
        }
        self.requested.notify_one();
        request.id
    }

    pub(crate) fn progress(&self) -> Request {
        let request = self.request.lock();
        Request {
            pending: BTreeSet::new(),
            results: request.results.clone(),
            ..*request
        }
    }

    /// Returns the time for which some log has not been checked, and the interval, unless the cycle is off or has never run.
    pub(crate) fn age(&self) -> Option<(Duration, Duration)> {
        let since = self.cycle.lock().as_ref()?.checked_since;
        Some((self.elapsed_since(since), self.interval?))
    }

    fn elapsed_since(&self, time: WallMs) -> Duration {
        Duration::from_millis(u64::try_from(self.node.clock.wall().0.saturating_sub(time.0)).unwrap_or(0))
    }

    async fn run(self: Arc<Self>) {
        // Until then, logs that are not open yet would be left out.
        let is_unfenced = || {
            self.node
                .published
                .load()
                .image
                .brokers
                .get(&self.node.id)
                .is_some_and(|me| !me.fenced)
        };
        while !is_unfenced() {
            task::sleep(READY_POLL_INTERVAL).await;
        }
        let loading = Arc::clone(&self);
        *self.cycle.lock() = task::run_blocking(move || loading.read_checkpoint()).await;
        let not_before = self
            .node
            .now()
            .after(START_DELAY.min(self.interval.unwrap_or_default()));
        let mut walk = None;
        let mut saved_at = self.node.now();
        loop {
            if self.request.lock().is_running {
                self.run_request().await;
            }
            let pause = match self.time_until_due(not_before) {
                Duration::ZERO => self.advance_cycle(&mut walk, &mut saved_at).await,
                idle => idle.min(IDLE_MAX),
            };
            let _ = task::timeout(pause, self.requested.notified()).await;
        }
    }

    async fn run_request(&self) {
        while let Some(id) = self.next_requested() {
            let Some(handle) = self.node.partitions.get(id) else {
                let image = &self.node.published.load().image;
                if image
                    .partition(id)
                    .is_some_and(|state| state.replicas.contains(&self.node.id))
                {
                    self.add_result(id, Err("its log is not open".to_owned()));
                }
                continue;
            };
            let mut walk = Walk::new(handle, Offset::ZERO);
            loop {
                let started = self.node.now();
                let step = match walk.step(&self.node).await {
                    Ok(step) => step,
                    Err(fault) => break self.add_result(id, Err(fault.to_string())),
                };
                self.request.lock().checked_bytes += u64::from(step.checked_bytes);
                let pause = step.duration_at(self.request.lock().bytes_per_second);
                let pause = pause.saturating_sub(self.node.now().since(started));
                step.damage
                    .into_iter()
                    .for_each(|damage| self.add_result(id, Ok(damage)));
                if !pause.is_zero() {
                    task::sleep(pause).await;
                }
                if step.is_done {
                    break;
                }
            }
        }
    }

    fn next_requested(&self) -> Option<PartitionId> {
        let mut request = self.request.lock();
        let next = request.pending.pop_first();
        request.is_running = next.is_some();
        next
    }

    fn add_result(&self, id: PartitionId, result: Result<String, String>) {
        let results = &mut self.request.lock().results;
        if results.len() < RESULTS_MAX || result.is_err() && results.len() < 2 * RESULTS_MAX {
            results.push((id, result));
        }
    }

    fn time_until_due(&self, not_before: Moment) -> Duration {
        let Some(interval) = self.interval else {
            return IDLE_MAX;
        };
        let until_next = match *self.cycle.lock() {
            Some(cycle) if cycle.next.is_some() => return Duration::ZERO,
            // A start in the future is from a clock that was wrong.
            Some(cycle) if cycle.started <= self.node.clock.wall() => {
                interval.saturating_sub(self.elapsed_since(cycle.started))
            }
            _ => Duration::ZERO,
        };
        until_next.max(not_before.since(self.node.now()))
    }

    /// Takes one step of the cycle, and returns the pause after it.
    async fn advance_cycle(self: &Arc<Self>, walk: &mut Option<Walk>, saved_at: &mut Moment) -> Duration {
        let started = self.node.now();
        let mut cycle = self.running_cycle();
        if walk.is_none()
            && let Some((from, offset)) = cycle.next
            && let Some(handle) = self.node.partitions.first_from(from)
        {
            let offset = if handle.id == from { offset } else { Offset::ZERO };
            *walk = Some(Walk::new(handle, offset));
        }
        let mut pause = Duration::ZERO;
        cycle.next = None;
        if let Some(mut current) = walk.take() {
            let id = current.handle.id;
            let step = current.step(&self.node).await.unwrap_or_else(|fault| {
                warn!(partition = %current.handle.name, %fault, "the scrub cannot read a log, and leaves it out");
                Step::done()
            });
            pause = step.duration_at(self.bytes_per_second);
            if step.is_done {
                let index = PartitionIndex(id.index.0 + 1);
                cycle.next = Some((PartitionId { index, ..id }, Offset::ZERO));
            } else {
                cycle.next = Some((id, current.offset));
                *walk = Some(current);
            }
        } else {
            cycle.checked_since = cycle.started;
            info!(
                seconds = self.elapsed_since(cycle.started).as_secs(),
                "the scrub has checked every log"
            );
        }
        *self.cycle.lock() = Some(cycle);
        if cycle.next.is_none() || CHECKPOINT_INTERVAL <= started.since(*saved_at) {
            *saved_at = started;
            let saving = Arc::clone(self);
            task::run_blocking(move || saving.write_checkpoint(cycle)).await;
        }
        pause.saturating_sub(self.node.now().since(started))
    }

    /// Returns the cycle, which is a new one if the last is done.
    fn running_cycle(&self) -> Cycle {
        let now = self.node.clock.wall();
        match *self.cycle.lock() {
            Some(cycle) if cycle.next.is_some() => cycle,
            last => Cycle {
                started: now,
                checked_since: last.map_or(now, |last| last.checked_since.min(now)),
                next: Some((FIRST_PARTITION, Offset::ZERO)),
            },
        }
    }

    fn checkpoint_path(&self) -> Option<PathBuf> {
        let dirs = &self.node.dirs;
        let online = (0..dirs.count())
            .map(DirIndex)
            .find(|dir| !dirs.is_offline(*dir))?;
        Some(dirs.path(online).join(FILE_NAME))
    }

    fn read_checkpoint(&self) -> Option<Cycle> {
        let bytes = self
            .node
            .dirs
            .host()
            .disk
            .read_file(&self.checkpoint_path()?, CHECKPOINT_BYTES_MAX);
        Cycle::parse(str::from_utf8(&bytes.ok()?).ok()?)
    }

    fn write_checkpoint(&self, cycle: Cycle) {
        if let Some(path) = self.checkpoint_path()
            && let Err(error) =
                host::replace_file(&*self.node.dirs.host().disk, &path, cycle.format().as_bytes())
        {
            debug!(%error, "cannot write the scrub's checkpoint; a restart repeats some of its work");
        }
    }
}
