//! The replicas that need a repair, as the lanes, the repair tasks, heartbeats and `millrace status` share them.
//!
//! This module must not know how a repair works.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use broker_core::copy_search::Source;
use ids::{Moment, Offset, PartitionId};
use local_log::{CleaningError, RepairScope, RepairStart, ReplacedFiles, SegmentReplacement, Sidecar};
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::dirs::DirIndex;

/// Damage counts against its disk for this long.
pub const DAMAGE_MEMORY: Duration = Duration::from_secs(24 * 60 * 60);
const REMEMBERED_MAX: usize = 10_000;

/// A request to a partition's lane. There is no reply if the partition is gone or offline.
pub enum RepairStep {
    /// What is known of the log's damage has changed.
    Notice,
    /// Draws the conclusions from an attempt or a scan, and registers or ends the repair.
    Review(oneshot::Sender<()>),
    Start(RepairScope, oneshot::Sender<Result<RepairStart, String>>),
    /// The replacement is returned, so that the lane does not close large files.
    Finish(
        SegmentReplacement,
        oneshot::Sender<(SegmentReplacement, Result<ReplacedFiles, CleaningError>)>,
    ),
    /// Lets a follower's fetcher truncate the log at these offsets, and copy the rest again.
    LeaveToFetcher(Range<Offset>),
    /// Lists records of which no replica has a copy.
    ReportLoss(Range<Offset>),
    /// The reply has the file's path if it was damaged.
    RewriteSidecar(Sidecar, oneshot::Sender<Option<PathBuf>>),
}

/// The reason why a repair does not finish.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// No source has supplied these offsets. The unavailable ones may still have them.
    NoCopy {
        offsets: Vec<Range<Offset>>,
        unavailable: BTreeSet<Source>,
    },
    /// The other replicas have compacted the damaged offsets differently, and none has supplied its whole log.
    CompactedDifferently,
    /// The new segments cannot be written.
    Disk(String),
}

/// An operator's permission to finish a repair without some records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SkipPermit {
    pub offsets: Vec<Range<Offset>>,
    /// Batches of another replica may be mixed into a compacted log.
    pub mixes_compacted_logs: bool,
    /// It also applies while a source is unavailable.
    pub ignores_unavailable: bool,
}

impl SkipPermit {
    /// Returns true if a repair may finish despite this obstacle.
    pub fn covers(&self, obstacle: &Obstacle) -> bool {
        match obstacle {
            Obstacle::NoCopy { offsets, unavailable } => {
                let is_permitted = |range: &Range<Offset>| {
                    (self.offsets.iter())
                        .any(|permitted| permitted.start <= range.start && range.end <= permitted.end)
                };
                offsets.iter().all(is_permitted) && (unavailable.is_empty() || self.ignores_unavailable)
            }
            Obstacle::CompactedDifferently => self.mixes_compacted_logs,
            Obstacle::Disk(_) => false,
        }
    }
}

/// The repair of one replica, which may have several damaged segments and gaps.
pub struct Repair {
    pub since: Moment,
    pub state: Mutex<RepairState>,
    /// Wakes the task for another attempt.
    pub changed: Notify,
    has_task: AtomicBool,
}

impl Repair {
    /// Returns true for the first caller, which runs the repair.
    pub fn claim(&self) -> bool {
        !self.has_task.swap(true, Ordering::Relaxed)
    }
}

/// The changing part of a [`Repair`].
#[derive(Clone, Debug, Default)]
pub struct RepairState {
    /// One for each damaged segment or gap, once attempts have failed for a while.
    pub obstacles: Vec<Obstacle>,
    /// Those of the latest attempts, however briefly they have failed.
    pub latest_obstacles: Vec<Obstacle>,
    pub permit: Option<SkipPermit>,
    pub is_left_to_fetcher: bool,
    pub listed_as_lost: Vec<Range<Offset>>,
}

/// The repairs of all lanes.
#[derive(Default)]
pub struct Repairs {
    running: Mutex<BTreeMap<PartitionId, Arc<Repair>>>,
    /// When a damaged file was found in which directory, oldest first.
    damage: Mutex<VecDeque<(Moment, DirIndex)>>,
}

impl Repairs {
    /// Returns a partition's repair.
    pub fn get(&self, id: PartitionId) -> Option<Arc<Repair>> {
        self.running.lock().get(&id).cloned()
    }

    /// Returns all repairs.
    pub fn all(&self) -> BTreeMap<PartitionId, Arc<Repair>> {
        self.running.lock().clone()
    }

    /// Adds a repair, and returns false if the partition has one.
    pub(crate) fn start(&self, id: PartitionId, now: Moment) -> bool {
        let mut running = self.running.lock();
        let is_new = !running.contains_key(&id);
        running.entry(id).or_insert_with(|| {
            Arc::new(Repair {
                since: now,
                state: Mutex::default(),
                changed: Notify::new(),
                has_task: AtomicBool::new(false),
            })
        });
        is_new
    }

    /// Removes a repair, and returns false if the partition has none.
    pub(crate) fn end(&self, id: PartitionId) -> bool {
        let ended = self.running.lock().remove(&id);
        ended.inspect(|repair| repair.changed.notify_one()).is_some()
    }

    /// Records that a file in this directory was damaged.
    pub fn count_damage(&self, dir: DirIndex, now: Moment) {
        let mut damage = self.damage.lock();
        if damage.len() == REMEMBERED_MAX {
            damage.pop_front();
        }
        damage.push_back((now, dir));
    }

    /// Returns the number of files that were damaged in a directory within [`DAMAGE_MEMORY`].
    pub fn recent_damage(&self, dir: DirIndex, now: Moment) -> usize {
        let damage = self.damage.lock();
        let is_counted =
            |(at, found_in): &&(Moment, DirIndex)| *found_in == dir && now.since(*at) < DAMAGE_MEMORY;
        damage.iter().filter(is_counted).count()
    }
}
