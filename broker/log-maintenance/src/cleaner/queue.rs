//! Picks the next log to compact (L-36) and tracks uncleanable logs (L-43). Kafka's equivalent is `LogCleanerManager`.
//!
//! This module must not give two threads logs with the same name. A recreated topic uses the same file names as the old
//! one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use broker_partitions::cleaning::UncleanableLog;
use broker_partitions::dirs::DirIndex;
use broker_partitions::event::{Event, LaneHandle};
use broker_partitions::partition_handle::PartitionHandle;
use broker_state::Node;
use ids::{Moment, PartitionId};
use local_log::{CleaningError, LogFault, TopicPartition};
use tokio::sync::oneshot;
use tracing::{error, info};

use super::pass::{CleaningOutcome, LogToClean};

/// The minimum and maximum retry backoff for a log. The backoff doubles with each failure.
const RETRY_BACKOFF_RANGE: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(600));
/// Less may be no more than another log's deleted index.
const GAINED_BYTES_MIN: u64 = 1 << 20;

#[doc(alias = "LogCleanerManager")]
pub(super) struct CleanerQueue {
    lanes: Vec<LaneHandle>,
    /// The logs found by the last scan, with the most urgent last.
    due: Vec<LogToClean>,
    in_progress: BTreeSet<TopicPartition>,
    failed: BTreeMap<PartitionId, RetryState>,
}

struct RetryState {
    backoff: Duration,
    retry_at: Moment,
    /// The free bytes of the disk, if the pass has failed for lack of them.
    free_bytes: Option<u64>,
    /// The failure, which the log is not told of twice.
    suspicion: Option<String>,
}

impl RetryState {
    /// A disk that has gained space ends the backoff, because an operator who has made room expects the problem to end.
    fn is_waiting(&self, now: Moment, free_bytes: Option<u64>) -> bool {
        let has_gained = self
            .free_bytes
            .zip(free_bytes)
            .is_some_and(|(before, after)| before + GAINED_BYTES_MIN <= after);
        now < self.retry_at && !has_gained
    }
}

fn free_bytes(node: &Node) -> BTreeMap<DirIndex, u64> {
    let statuses = node.dirs.statuses().into_iter();
    statuses
        .filter_map(|(dir, status)| Some((dir, status.space?.free_bytes)))
        .collect()
}

impl CleanerQueue {
    pub(super) fn new(lanes: Vec<LaneHandle>) -> CleanerQueue {
        CleanerQueue {
            lanes,
            due: Vec::new(),
            in_progress: BTreeSet::new(),
            failed: BTreeMap::new(),
        }
    }

    /// Returns the next log to compact. The caller must then call [`CleanerQueue::on_finished`].
    pub(super) fn next_log(&mut self, node: &Node) -> Option<LogToClean> {
        if self.due.is_empty() {
            self.refresh(node);
        }
        while let Some(due) = self.due.pop() {
            if self.in_progress.insert(due.handle.name.clone()) {
                return Some(due);
            }
        }
        None
    }

    fn refresh(&mut self, node: &Node) {
        let receivers = self.lanes.iter().map(|lane| {
            let (reply, cleanable_ranges) = oneshot::channel();
            lane.send(Event::CollectCleanable(reply));
            cleanable_ranges
        });
        let receivers: Vec<_> = receivers.collect();
        let cleanable_ranges = receivers
            .into_iter()
            .flat_map(|cleanable_ranges| cleanable_ranges.blocking_recv().unwrap_or_default());
        let now = node.now();
        let lacks_space = self.failed.values().any(|failed| failed.free_bytes.is_some());
        let free = if lacks_space {
            free_bytes(node)
        } else {
            BTreeMap::new()
        };
        let mut dirty_logs = BTreeSet::new();
        let mut dirtiest_ppm = 0;
        let mut overdue_ms = 0;
        for (id, cleanable) in cleanable_ranges {
            let Some(handle) = node.partitions.get(id) else {
                continue;
            };
            if let Ok(cleanable) = &cleanable {
                dirtiest_ppm = dirtiest_ppm.max(cleanable.dirty_ratio_ppm());
                overdue_ms = overdue_ms.max(cleanable.overdue_ms);
                if cleanable.reason.is_none() {
                    continue;
                }
            }
            dirty_logs.insert(id);
            match cleanable {
                _ if self
                    .failed
                    .get(&id)
                    .is_some_and(|failed| failed.is_waiting(now, free.get(&handle.dir()).copied())) => {}
                Ok(cleanable) => self.due.push(LogToClean { handle, cleanable }),
                Err(fault) => self.mark_uncleanable(node, &handle, 0, &fault.into(), Duration::ZERO),
            }
        }
        self.due
            .sort_by_key(|due| (due.cleanable.reason, due.cleanable.dirty_ratio_ppm()));
        self.failed.retain(|id, _| dirty_logs.contains(id));
        node.uncleanable.lock().retain(|id, _| dirty_logs.contains(id));
        node.metrics.cleaner.record_scan(dirtiest_ppm, overdue_ms);
    }

    /// Records the outcome of a pass. Returns true if no more logs are queued.
    pub(super) fn on_finished(
        &mut self,
        node: &Node,
        due: &LogToClean,
        outcome: CleaningOutcome,
        backoff: Duration,
    ) -> bool {
        let handle = &due.handle;
        self.in_progress.remove(&handle.name);
        match outcome {
            CleaningOutcome::Skipped => {}
            CleaningOutcome::Cleaned => {
                self.failed.remove(&handle.id);
                if node.uncleanable.lock().remove(&handle.id).is_some() {
                    info!(partition = %handle.name, "the log is no longer uncleanable");
                }
            }
            CleaningOutcome::Failed(stop) => {
                self.mark_uncleanable(node, handle, due.cleanable.dirty_bytes, &stop, backoff)
            }
        }
        self.due.is_empty()
    }

    fn mark_uncleanable(
        &mut self,
        node: &Node,
        handle: &PartitionHandle,
        dirty_bytes: u64,
        stop: &CleaningError,
        backoff: Duration,
    ) {
        // If a recreated topic now owns the name, the files were renamed away and the disk is healthy.
        if !node.dirs.owns_name(&handle.name, handle.id.topic) {
            return;
        }
        if let CleaningError::Fault(fault) = stop {
            // The same failure after a repair is not damage: the batch was written that way.
            let suspicion = Some(fault.to_string());
            let is_new = self
                .failed
                .get(&handle.id)
                .is_none_or(|failed| failed.suspicion != suspicion);
            if is_new && handle.log.suspect(fault) {
                let retry = RetryState {
                    backoff,
                    retry_at: node.now().after(RETRY_BACKOFF_RANGE.0),
                    free_bytes: None,
                    suspicion,
                };
                self.failed.insert(handle.id, retry);
                return;
            }
            if !matches!(fault, LogFault::Corrupt { .. }) {
                node.dirs
                    .report_fault(handle.dir(), "cannot clean a log", &handle.name, fault);
            }
        }
        let delay = self
            .failed
            .get(&handle.id)
            .map_or(backoff, |failed| failed.backoff * 2);
        let delay = delay.clamp(RETRY_BACKOFF_RANGE.0, RETRY_BACKOFF_RANGE.1);
        let until = node.now().after(delay);
        self.failed.insert(
            handle.id,
            RetryState {
                backoff: delay,
                retry_at: until,
                suspicion: Some(stop.to_string()),
                free_bytes: if is_disk_full(stop) {
                    free_bytes(node).remove(&handle.dir())
                } else {
                    None
                },
            },
        );
        let uncleanable = UncleanableLog {
            dir: handle.dir(),
            dirty_bytes,
            reason: format!("{stop}; {}", remediation_hint(stop)).into(),
        };
        let reason = Arc::clone(&uncleanable.reason);
        let before = node.uncleanable.lock().insert(handle.id, uncleanable);
        if before.is_none_or(|before| before.reason != reason) {
            error!(partition = %handle.name, why = %reason, "a log is uncleanable: it is still served, but is not compacted and keeps growing until the \
             cause is fixed");
        }
    }
}

const fn is_disk_full(stop: &CleaningError) -> bool {
    matches!(
        stop,
        CleaningError::DiskFull | CleaningError::Fault(LogFault::DiskFull { .. })
    )
}

fn remediation_hint(stop: &CleaningError) -> &'static str {
    match stop {
        CleaningError::DiskFull | CleaningError::Fault(LogFault::DiskFull { .. }) => {
            "free up space on that disk; the cleaner needs up to segment.bytes"
        }
        CleaningError::RecordTooLarge { .. } | CleaningError::TooManyKeys { .. } => {
            "raise log.cleaner.dedupe.buffer.size"
        }
        CleaningError::Fault(LogFault::Corrupt { .. }) => {
            "the batch is stored as it was written, but cannot be decoded; delete the records up to it, or copy the topic \
             without it"
        }
        CleaningError::Fault(LogFault::Io { .. }) => "repair the disk, then restart this broker",
        CleaningError::Fault(LogFault::Exhausted { .. }) | CleaningError::Cancelled => {
            "the cleaner retries automatically"
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn free_space_ends_only_the_backoff_of_a_pass_that_lacked_it() {
        let now = Moment::default();
        let backoff = RETRY_BACKOFF_RANGE.1;
        let failed = |free_bytes| RetryState {
            suspicion: None,
            backoff,
            retry_at: now.after(backoff),
            free_bytes,
        };
        assert!(failed(Some(0)).is_waiting(now, Some(4096)));
        assert!(!failed(Some(0)).is_waiting(now, Some(100 << 20)));
        assert!(failed(None).is_waiting(now, Some(100 << 20)));
    }
}
