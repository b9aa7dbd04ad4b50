//! The per-partition requests and responses of a replica fetcher, and the effects that they cause.

use ids::{LeaderEpoch, Offset, PartitionId};

use crate::fetch_session::{SessionEpoch, SessionId};
use crate::offsets::{EpochEndOffset, HighWatermark, LogEnd, LogStart};

/// The state of a follower's log that the fetcher needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalLog {
    pub start: LogStart,
    /// The log end offset, which is the next fetch offset.
    pub end: LogEnd,
    /// The epoch of the last record. `None` if the log is empty or has no leader epochs.
    pub last_epoch: Option<LeaderEpoch>,
}

/// The fetch parameters for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionFetch {
    /// The local log end offset.
    pub offset: Offset,
    pub leader_epoch: LeaderEpoch,
    /// The epoch of the last local record, from which the leader detects divergence (F-22).
    pub last_fetched_epoch: Option<LeaderEpoch>,
    pub log_start: LogStart,
}

/// The ID of a fetch request. The shell sends a fetcher's concurrent requests over separate connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FetchRequestId(pub u64);

/// A fetch request to send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchPlan {
    pub request: FetchRequestId,
    /// The session to continue. `None` means a full request that creates a session.
    pub session: Option<(SessionId, SessionEpoch)>,
    /// New or changed partitions, or all partitions in a full request.
    pub fetches: Vec<(PartitionId, PartitionFetch)>,
    /// Partitions to remove from the session.
    pub forgotten: Vec<PartitionId>,
}

/// The effect of the follower's replication throttle on a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Throttling {
    /// The throttle does not apply to the partition.
    Exempt,
    WithinQuota,
    OverQuota,
}

/// The leader's response for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionResponse {
    /// Zero or more records, with the leader's offsets.
    Records {
        high_watermark: HighWatermark,
        last_stable: Offset,
        log_start: LogStart,
    },
    /// The logs diverge. `local_end` is the local end offset for the leader's epoch (L-51).
    Diverging {
        leader_end: EpochEndOffset,
        local_end: Option<EpochEndOffset>,
    },
    Error(PartitionError),
}

/// A partition-level fetch error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionError {
    /// The fetch offset is outside the leader's log (F-24).
    OutOfRange,
    /// The leader has the fetch offset only in the object store.
    MovedToTieredStorage,
    /// The follower's leader epoch is stale, and newer metadata will arrive (F-26).
    FencedLeaderEpoch,
    /// A transient error, such as a leader that has not yet learned of its election.
    Retriable,
}

/// The outcome of an append or truncation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogWriteOutcome {
    /// The write succeeded, with this resulting log state.
    Done(LocalLog),
    /// The log did not end at the expected offset. Fetching resumes from its actual end (F-25).
    OffsetMismatch(LocalLog),
    /// The records are corrupt. They are fetched again after a backoff (F-26).
    CorruptRecords,
    /// This log is being repaired. The fetcher retries after a backoff.
    Repairing,
    /// The remote log could not be read. The fetcher retries after a backoff.
    RemoteUnavailable,
    /// The disk is full. The fetcher retries after the maximum backoff, because space may be freed.
    DiskFull,
    /// The log cannot be written. The partition is marked failed until it is added again (F-26, L-55).
    Failed,
}

/// An action for the shell to execute on a partition. If [`crate::replica::Replica::check_follower_epoch`] fails, the
/// shell does nothing and reports nothing: the new leader epoch reaches the fetcher through
/// [`super::ReplicaFetcher::add_partition`] or [`super::ReplicaFetcher::remove_partition`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Append the fetched records and call [`super::ReplicaFetcher::on_appended`]. Then apply the leader's high
    /// watermark and log start offset (F-25).
    Append {
        partition: PartitionId,
        /// The leader epoch of the fetch; see [`crate::replica::Replica::check_follower_epoch`].
        leader_epoch: LeaderEpoch,
        /// The expected log end offset.
        at: LogEnd,
        /// The leader's high watermark.
        high_watermark: HighWatermark,
        /// The leader's last stable offset.
        last_stable: Offset,
        /// The leader's log start offset.
        log_start: LogStart,
    },
    /// Truncate the log, then call [`super::ReplicaFetcher::on_truncated`].
    TruncateTo {
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
        to: LogEnd,
    },
    /// Request the leader's log end offset (F-24), then call [`super::ReplicaFetcher::on_latest_offset`].
    FetchLatestOffset {
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
    },
    /// Request the leader's log start offset (F-24), then call [`super::ReplicaFetcher::on_earliest_offset`].
    FetchEarliestOffset {
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
    },
    /// Restart the log from the remote log, at or after the leader's local start. Then call
    /// [`super::ReplicaFetcher::on_truncated`].
    RestartFromRemote {
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
    },
    /// Delete the whole log and restart it at `start` (F-24), then call [`super::ReplicaFetcher::on_truncated`].
    TruncateFullyAndStartAt {
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
        start: LogStart,
    },
}
