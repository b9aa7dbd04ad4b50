//! Follows copies and drains from round to round, and decides which are stalled.
//!
//! A copy that waits for its throttle is not stalled. A fetch may exceed the throttle by far, and all copies in its queues
//! then pause until that is paid for.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{BrokerId, Moment, PartitionId};
use metadata::load_report::CopyFailure;
use metadata::restart::ClusterNode;

use super::copies::{CopyId, CopyKind, LogCopy, Position, Queue, Throttle};
use super::input::RoundInput;

/// Longer than a failover, a reconnection or a quick restart.
const STALLED_AFTER: Duration = Duration::from_secs(15);

/// For work that shows no progress until it ends: the fsync of a large log, and the steps between a drain's reassignments.
const UNOBSERVED_STALLED_AFTER: Duration = Duration::from_secs(60);

/// The default of `replica.fetch.max.bytes`.
const FETCH_BYTES: u64 = 1 << 20;

/// A throttle that explains a longer pause is itself the problem.
const THROTTLED_PAUSE_MAX: Duration = Duration::from_secs(600);

const FULL_PERCENT: u64 = 99;

/// The reason why a copy makes no progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StallCause {
    NoLeader,
    TargetDown,
    DirectoryOffline,
    NoStore,
    Failed(CopyFailure),
    /// Producers write faster than the throttle.
    Outrun(Throttle),
    /// The throttle lets next to nothing through.
    Throttled(Throttle),
    /// The stalled copy of this partition takes its turns.
    Behind(PartitionId),
    Unknown,
}

/// A copy that makes no progress.
#[derive(Debug)]
pub(super) struct StalledCopy<'a> {
    pub copy: &'a LogCopy<'a>,
    pub since: Moment,
    pub cause: StallCause,
}

/// The progress of all copies and drains.
#[derive(Clone, Debug, Default)]
pub(super) struct Progress {
    tracks: BTreeMap<CopyId, Track>,
    /// The last round in which bytes passed through each queue, and their number.
    queues: BTreeMap<Queue, (Moment, u64)>,
    /// The number of replicas that each draining broker has left, and the last time at which its drain was at work.
    drains: BTreeMap<BrokerId, (usize, Moment)>,
}

#[derive(Clone, Debug)]
struct Track {
    position: Position,
    /// The last time at which it advanced, or at which it could not be expected to.
    progressed_at: Moment,
    queues: Vec<Queue>,
    /// The time since which the metadata shows that it cannot advance.
    blocked_since: Option<Moment>,
    /// While producers outrun the throttle: the least that was left to copy, and when.
    least_left: Option<(u64, Moment)>,
}

impl StallCause {
    pub(super) fn obstructing_partition(self) -> Option<PartitionId> {
        match self {
            Self::Behind(partition) => Some(partition),
            _ => None,
        }
    }
}

impl StalledCopy<'_> {
    /// Returns true if it only lacks throttle, so that any move in its place would stall too.
    pub(super) fn lacks_throttle(&self) -> bool {
        matches!(self.cause, StallCause::Outrun(_) | StallCause::Throttled(_)) && !self.wastes_throttle()
    }

    /// Returns true if it keeps fetching, and would not finish even if it had the throttle to itself.
    fn wastes_throttle(&self) -> bool {
        match self.cause {
            StallCause::Failed(failure) => failure != CopyFailure::ObjectStore,
            StallCause::Outrun(_) => self.copy.is_outrun_by(self.copy.write_rate),
            _ => false,
        }
    }
}

impl Progress {
    /// Returns true if there is nothing to follow.
    pub(super) fn is_idle(&self) -> bool {
        self.tracks.is_empty() && self.drains.is_empty()
    }

    pub(super) fn observe(&mut self, input: &RoundInput, copies: &[LogCopy<'_>]) {
        let mut previous = std::mem::take(&mut self.tracks);
        let mut passed: BTreeMap<Queue, u64> = BTreeMap::new();
        let mut charge = |queues: &[Queue], bytes: u64| {
            for queue in queues {
                *passed.entry(*queue).or_default() += bytes.max(FETCH_BYTES);
            }
        };
        for copy in copies {
            // A copy that is new here, or in its queues, may have fetched just now.
            let known = previous.remove(&copy.id);
            if known.as_ref().is_none_or(|track| track.queues != copy.queues) {
                charge(&copy.queues, 0);
            }
            let mut track = known.unwrap_or_else(|| Track::new(input.now));
            if let Some(bytes) = track.advance(input, copy)
                && track.outrun_since(input, copy).is_none()
            {
                charge(&copy.queues, bytes);
            }
            self.tracks.insert(copy.id, track);
        }
        for ended in previous.values() {
            charge(&ended.queues, 0);
        }
        self.queues.extend(
            passed
                .into_iter()
                .map(|(queue, bytes)| (queue, (input.now, bytes))),
        );
        self.observe_drains(input, copies);
    }

    /// Call it after [`Self::observe`], with the same copies.
    pub(super) fn stalled_copies<'a>(
        &self,
        input: &RoundInput,
        copies: &'a [LogCopy<'a>],
    ) -> Vec<StalledCopy<'a>> {
        let mut stalled = Vec::new();
        let mut wasted = BTreeMap::new();
        for copy in copies {
            let Some((since, cause)) = self.diagnose(input, copy) else {
                continue;
            };
            let found = StalledCopy { copy, since, cause };
            if found.wastes_throttle() {
                for queue in &copy.queues {
                    wasted.entry(*queue).or_insert(copy.id.partition);
                }
            }
            stalled.push(found);
        }
        for found in stalled.iter_mut().filter(|found| !found.wastes_throttle()) {
            if matches!(found.cause, StallCause::Outrun(_) | StallCause::Unknown)
                && let Some(other) = found.copy.queues.iter().find_map(|queue| wasted.get(queue))
                && *other != found.copy.id.partition
            {
                found.cause = StallCause::Behind(*other);
            }
        }
        stalled
    }

    /// Returns the brokers whose drain moves nothing, and the time since which that is so.
    pub(super) fn stalled_drains(&self, input: &RoundInput) -> Vec<(BrokerId, Moment)> {
        let drains = self.drains.iter().map(|(broker, (_, at))| (*broker, *at));
        drains
            .filter(|(_, at)| input.now.since(*at) >= UNOBSERVED_STALLED_AFTER)
            .collect()
    }

    /// A drain of several brokers may be busy with another one, so any operator's reassignment counts as its work.
    fn observe_drains(&mut self, input: &RoundInput, copies: &[LogCopy<'_>]) {
        let image = &input.image;
        let is_reassigning = copies.iter().any(|copy| {
            copy.state.is_reassigning() && !image.balancer_moves.contains_key(&copy.id.partition)
        });
        let previous = std::mem::take(&mut self.drains);
        for broker in image.brokers.keys().filter(|id| image.is_draining(**id)) {
            let left = image.lookup().assigned_to(*broker).count();
            let unchanged = previous
                .get(broker)
                .filter(|(before, _)| *before == left && !is_reassigning);
            if left > 0 {
                self.drains
                    .insert(*broker, unchanged.copied().unwrap_or((left, input.now)));
            }
        }
    }

    fn diagnose(&self, input: &RoundInput, copy: &LogCopy<'_>) -> Option<(Moment, StallCause)> {
        let CopyId { partition, kind, to } = copy.id;
        let track = &self.tracks[&copy.id];
        if let Some(since) = track.blocked_since {
            let cause = obstacle(input, copy)?;
            return (input.now.since(since) >= STALLED_AFTER).then_some((since, cause));
        }
        let since = track.progressed_at;
        if kind == CopyKind::Sync {
            return (input.now.since(since) >= UNOBSERVED_STALLED_AFTER)
                .then_some((since, StallCause::Unknown));
        }
        let idle_for = |at| idle_time(input, to, at);
        let is_idle = idle_for(since) >= STALLED_AFTER;
        if is_idle && let Some(failure) = input.log(to, partition).and_then(|log| log.copy_failure) {
            return Some((since, StallCause::Failed(failure)));
        }
        if let Some(since) = track.outrun_since(input, copy) {
            return Some((since, StallCause::Outrun(copy.throttle?)));
        }
        let mut uses = copy.queues.iter().filter_map(|queue| self.queues.get(queue));
        if !is_idle || uses.any(|(at, bytes)| idle_for(*at) < STALLED_AFTER + throttled_pause(copy, *bytes)) {
            return None;
        }
        let directory = copy.state.directory_on(to)?;
        let cause = if throttled_pause(copy, FETCH_BYTES) == THROTTLED_PAUSE_MAX {
            StallCause::Throttled(copy.throttle?)
        } else if kind == CopyKind::Replica && input.is_fuller_than(to, directory, FULL_PERCENT) {
            StallCause::Failed(CopyFailure::OwnLog)
        } else {
            StallCause::Unknown
        };
        Some((since, cause))
    }
}

impl Track {
    fn new(now: Moment) -> Self {
        Self {
            position: Position::default(),
            progressed_at: now,
            queues: Vec::new(),
            blocked_since: None,
            least_left: None,
        }
    }

    /// Returns the bytes by which the copy has grown, if it has advanced.
    fn advance(&mut self, input: &RoundInput, copy: &LogCopy<'_>) -> Option<u64> {
        let now = input.now;
        self.queues.clone_from(&copy.queues);
        let is_rolling = is_rolling(input, copy);
        let is_blocked = !is_rolling && obstacle(input, copy).is_some();
        let was_blocked = self.blocked_since.is_some();
        self.blocked_since = is_blocked.then(|| self.blocked_since.unwrap_or(now));
        let can_progress = !is_rolling && !is_blocked && !was_blocked;
        let position = if can_progress { copy.position(input) } else { None };
        let Some(position) = position else {
            self.progressed_at = now;
            self.least_left = None;
            return None;
        };
        if !copy.is_outrun_by(copy.shared_write_rate) {
            self.least_left = None;
        } else if self.least_left.is_none_or(|(least, _)| position.left < least) {
            self.least_left = Some((position.left, now));
        }
        let before = std::mem::replace(&mut self.position, position);
        if before.copied == position.copied {
            return None;
        }
        self.progressed_at = now;
        Some(position.size_bytes.saturating_sub(before.size_bytes))
    }

    fn outrun_since(&self, input: &RoundInput, copy: &LogCopy<'_>) -> Option<Moment> {
        let (_, since) = self.least_left?;
        (idle_time(input, copy.id.to, since) >= STALLED_AFTER).then_some(since)
    }
}

/// Returns the reason why the metadata rules out any progress, if there is one.
fn obstacle(input: &RoundInput, copy: &LogCopy<'_>) -> Option<StallCause> {
    let image = &input.image;
    let CopyId { partition, kind, to } = copy.id;
    if kind != CopyKind::Directory && copy.state.leader.is_none() {
        Some(StallCause::NoLeader)
    } else if kind == CopyKind::Sync {
        None
    } else if input.is_down(to) {
        Some(StallCause::TargetDown)
    } else if !image.is_replica_online(copy.state, to) {
        Some(StallCause::DirectoryOffline)
    } else {
        let lacks_store = image.brokers[&to].lacks_store_for(image.storage_mode(partition.topic));
        (kind == CopyKind::Replica && lacks_store).then_some(StallCause::NoStore)
    }
}

/// Returns true if a tool is restarting one of the partition's brokers, which is then expected back.
fn is_rolling(input: &RoundInput, copy: &LogCopy<'_>) -> bool {
    let leases = &input.image.restarts.leases;
    let mut held = copy
        .state
        .replicas
        .iter()
        .filter_map(|id| leases.get(&ClusterNode::Broker(*id)));
    held.any(|lease| lease.tool.is_some())
}

/// Returns for how long a broker's reports have shown nothing new. A report that is overdue counts as such a report.
fn idle_time(input: &RoundInput, broker: BrokerId, since: Moment) -> Duration {
    let reported = input
        .reports
        .get(&broker)
        .map_or(Duration::ZERO, |received| received.at.since(since));
    reported.max(input.now.since(since).saturating_sub(input.report_age_max()))
}

/// Returns the pause that may follow these bytes. It is doubled, because the sender and the receiver each have a throttle.
fn throttled_pause(copy: &LogCopy<'_>, bytes: u64) -> Duration {
    let seconds = copy
        .throttle
        .map_or(0, |throttle| bytes.saturating_mul(2) / throttle.rate.max(1));
    Duration::from_secs(seconds).min(THROTTLED_PAUSE_MAX)
}
