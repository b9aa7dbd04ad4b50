//! Decides from the samples whether a group advances in a partition, and if not, why. Does no I/O.

use cli_admin::group::describe::GroupPartitionView;

use super::offsets::{PartitionOffsets, TimeBehind};

/// Kafka's consumers commit every 5 s by default, so a group counts as stuck only after several such intervals.
pub const STUCK_AFTER_MS: i64 = 20_000;
/// Kafka Streams commits every 30 s, and a Connect sink every minute.
const COMMIT_INTERVAL_MAX_MS: i64 = 60_000;
/// The time after which a read of the next record is repeated if it has found none.
const PROBE_BACKOFF_MS: i64 = 10_000;

/// The reason why a group does not advance in a partition, from the least to the most urgent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PartitionProblem {
    /// A member has the partition, which has records, and the group has no offset at all.
    NeverCommitted,
    BeforeLogStart,
    BeyondLogEnd,
    /// A member has the partition, but the offset stays the same while records wait.
    Stalled,
    /// The next record belongs to an open transaction.
    Blocked,
}

/// The result of reading the log at a committed offset.
#[derive(Clone, Copy, Debug, Default)]
pub struct NextRecord {
    /// Only transaction markers, aborted records and gaps lie between the committed offset and this one.
    pub offset: i64,
    /// `None` until a record was found there.
    pub timestamp: Option<i64>,
    pub probed_ms: Option<i64>,
}

/// A partition that a group reads.
#[derive(Debug)]
pub struct GroupPartition {
    pub view: GroupPartitionView,
    pub next: NextRecord,
    pub problem: Option<PartitionProblem>,
    /// Since when the group has not been at the end, with the same offset.
    pub waiting_since_ms: Option<i64>,
    /// The longest recent wait that a commit has ended.
    commit_interval_ms: i64,
    behind: Option<TimeBehind>,
    log_start: i64,
}

impl GroupPartition {
    /// Combines a sample with the previous one.
    pub fn new(
        view: GroupPartitionView,
        previous: Option<&Self>,
        log: Option<&PartitionOffsets>,
        now_ms: i64,
    ) -> Self {
        let unmoved = previous.filter(|previous| previous.view.committed == view.committed);
        let mut partition = Self {
            next: unmoved.map(|previous| previous.next).unwrap_or_default(),
            problem: None,
            waiting_since_ms: None,
            commit_interval_ms: previous.map_or(0, |previous| previous.commit_interval_ms),
            behind: view.lag.map(|_| TimeBehind::default()),
            log_start: log.and_then(|log| log.log_start).unwrap_or(0),
            view,
        };
        if unmoved.is_none()
            && let Some(since_ms) = previous.and_then(|previous| previous.waiting_since_ms)
        {
            partition.commit_interval_ms =
                (now_ms - since_ms).clamp(partition.commit_interval_ms * 9 / 10, COMMIT_INTERVAL_MAX_MS);
        }
        let offset = partition.view.committed.unwrap_or(0).max(partition.log_start);
        // An unclean election can move the log end offset back.
        if partition.next.offset < offset || partition.waiting() < 0 {
            partition.next = NextRecord {
                offset,
                ..NextRecord::default()
            };
        }
        if partition.waiting() != 0 {
            let continued = unmoved.filter(|previous| previous.problem != Some(PartitionProblem::Blocked));
            partition.waiting_since_ms = continued
                .and_then(|previous| previous.waiting_since_ms)
                .or(Some(now_ms));
        }
        if partition.has_lag() {
            partition.behind = log.and_then(|log| log.time_behind(partition.next.offset, now_ms));
        }
        partition
    }

    /// Returns the number of offsets that may have unread records. It is negative beyond the log end offset.
    pub fn waiting(&self) -> i64 {
        self.view.log_end.map_or(0, |end| end - self.next.offset)
    }

    /// Returns true if records may wait after the committed offset.
    pub fn has_lag(&self) -> bool {
        self.view.lag.is_some_and(|lag| lag > 0) && self.waiting() > 0
    }

    /// Returns true if the group has waited for longer than its commits usually take.
    pub fn is_overdue(&self, now_ms: i64) -> bool {
        self.waiting_since_ms
            .is_some_and(|since_ms| STUCK_AFTER_MS.max(2 * self.commit_interval_ms) <= now_ms - since_ms)
    }

    /// Returns true if the group has read up to the first record of a transaction. A group that has read further does
    /// not use `read_committed`.
    pub fn waits_at(&self, offset: i64) -> bool {
        // The offset before it may be a marker that has not been probed yet.
        let is_unprobed = self.view.committed.is_some() && self.next.timestamp.is_none();
        offset == self.next.offset || (is_unprobed && offset - 1 == self.next.offset)
    }

    /// Returns the problem that the offsets show. `is_read` tells whether a member should be advancing here.
    pub fn find_problem(&self, is_read: impl FnOnce() -> bool, now_ms: i64) -> Option<PartitionProblem> {
        let committed = self.view.committed?;
        // Without permission to read the log, a single offset is taken for a marker.
        let has_record =
            self.next.timestamp.is_some() || (self.next.probed_ms.is_some() && self.waiting() > 1);
        if self.waiting() < 0 {
            Some(PartitionProblem::BeyondLogEnd)
        } else if committed < self.log_start {
            Some(PartitionProblem::BeforeLogStart)
        } else if has_record && self.has_lag() && self.is_overdue(now_ms) && is_read() {
            Some(PartitionProblem::Stalled)
        } else {
            None
        }
    }

    /// Returns true if the next record should be read, because it is older than the samples or has waited for one.
    pub fn needs_probe(&self, now_ms: i64) -> bool {
        self.has_lag()
            && self.next.timestamp.is_none()
            && self
                .next
                .probed_ms
                .is_none_or(|probed_ms| now_ms - probed_ms >= PROBE_BACKOFF_MS)
            && self
                .behind
                .is_some_and(|behind| behind.is_lower_bound || behind.millis > 0)
    }

    /// Returns the time for which the next record has waited, by its timestamp if it is older than the samples.
    pub fn time_behind(&self, now_ms: i64) -> Option<TimeBehind> {
        self.view.lag?;
        let sampled = self.behind?;
        Some(match self.next.timestamp {
            Some(time_ms @ 0..) if sampled.is_lower_bound => TimeBehind {
                millis: now_ms.saturating_sub(time_ms).max(sampled.millis),
                is_lower_bound: false,
            },
            _ => sampled,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Samples a log that ends at offset 100, and has a record at every offset.
    fn sample(previous: Option<&GroupPartition>, committed: i64, now_ms: i64) -> GroupPartition {
        let mut view = GroupPartitionView {
            committed: Some(committed),
            ..GroupPartitionView::default()
        };
        view.set_log_end(Some(100));
        let mut partition = GroupPartition::new(view, previous, None, now_ms);
        partition.next.timestamp = Some(0);
        partition
    }

    #[test]
    fn a_group_that_commits_rarely_gets_more_time() {
        let first = sample(None, 1, 0);
        assert_eq!(first.find_problem(|| true, 19_000), None);
        assert_eq!(
            first.find_problem(|| true, 20_000),
            Some(PartitionProblem::Stalled)
        );

        let second = sample(Some(&first), 2, 30_000);
        assert_eq!(second.find_problem(|| true, 89_000), None);
        assert_eq!(
            second.find_problem(|| true, 90_000),
            Some(PartitionProblem::Stalled)
        );
    }

    #[test]
    fn the_wait_starts_again_when_a_blocking_transaction_ends() {
        let mut blocked = sample(None, 1, 0);
        blocked.problem = Some(PartitionProblem::Blocked);
        assert_eq!(
            sample(Some(&blocked), 1, 60_000).find_problem(|| true, 60_000),
            None
        );
    }
}
