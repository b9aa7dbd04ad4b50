//! What is asked of a leader for one partition, what it answers, and what must then be done to the log.

use ids::{LeaderEpoch, Offset, PartitionId};

use crate::offsets::{EpochEndOffset, HighWatermark, LogEnd, LogStart};

/// A follower's log, as the fetcher must know it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalLog {
    /// Where it starts.
    pub start: LogStart,
    /// Where it ends: what is asked for next.
    pub end: LogEnd,
    /// Epoch of the last record; absent in an empty log, and in one without a history.
    pub last_epoch: Option<LeaderEpoch>,
}

/// What is asked of the leader for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionFetch {
    /// From where: the log's end.
    pub offset: Offset,
    /// Under which leadership.
    pub leader_epoch: LeaderEpoch,
    /// Epoch of the last local record, so that the leader can see where the histories part (F-22).
    pub last_fetched_epoch: Option<LeaderEpoch>,
    /// Where the local log starts.
    pub log_start: LogStart,
}

/// A leader's answer for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionResponse {
    /// Records, perhaps none, and what the leader says of its log.
    Records {
        /// The leader's watermark.
        high_watermark: HighWatermark,
        /// The leader's log start.
        log_start: LogStart,
    },
    /// The histories part. `ours` is our own history's answer for the leader's epoch (L-51).
    Diverging {
        /// The leader's.
        leader_end: EpochEndOffset,
        /// Ours.
        local_end: Option<EpochEndOffset>,
    },
    /// An error.
    Error(PartitionError),
}

/// Why a partition got no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionError {
    /// What was asked for lies outside of the leader's log (F-24).
    OutOfRange,
    /// Our leader epoch is over: newer metadata is on its way (F-26).
    FencedLeaderEpoch,
    /// The leader does not know yet that it leads, or anything else that passes.
    Retriable,
}

/// How what was wanted of a log ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogWriteOutcome {
    /// It is done, and the log is like this.
    Done(LocalLog),
    /// The log did not end where it was thought to: fetched again from where it does (F-25).
    OffsetMismatch(LocalLog),
    /// The records are damaged: fetched again after a back-off (F-26).
    CorruptRecords,
    /// The disk has no room: tried again after the longest back-off, for room may come.
    DiskFull,
    /// The log cannot be written: the partition is given up until it is followed anew (F-26, L-55).
    Failed,
}

/// What must be done for a partition. Where [`crate::replica::Replica::check_follower_epoch`] says no, nothing is done and nothing is
/// reported: the new leadership has been, or will be, told with [`super::ReplicaFetcher::add_partition`] or
/// [`super::ReplicaFetcher::remove_partition`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Append the records of the answer; then report [`super::ReplicaFetcher::on_appended`]. Then take the leader's watermark and log
    /// start over (F-25).
    Append {
        /// Which partition.
        partition: PartitionId,
        /// Under which leadership it was asked for; see [`crate::replica::Replica::check_follower_epoch`].
        leader_epoch: LeaderEpoch,
        /// Where the log must end.
        at: LogEnd,
        /// The leader's watermark.
        high_watermark: HighWatermark,
        /// The leader's log start.
        log_start: LogStart,
    },
    /// Cut the log back, then report [`super::ReplicaFetcher::on_truncated`].
    TruncateTo {
        /// Which partition.
        partition: PartitionId,
        /// Under which leadership.
        leader_epoch: LeaderEpoch,
        /// The new end.
        to: LogEnd,
    },
    /// Ask the leader for its log's end (F-24); report [`super::ReplicaFetcher::on_latest_offset`].
    FetchLatestOffset {
        /// Which partition.
        partition: PartitionId,
        /// Under which leadership.
        leader_epoch: LeaderEpoch,
    },
    /// Ask the leader for its log's start (F-24); report [`super::ReplicaFetcher::on_earliest_offset`].
    FetchEarliestOffset {
        /// Which partition.
        partition: PartitionId,
        /// Under which leadership.
        leader_epoch: LeaderEpoch,
    },
    /// Drop the whole log and begin anew at this offset (F-24), then report [`super::ReplicaFetcher::on_truncated`].
    TruncateFullyAndStartAt {
        /// Which partition.
        partition: PartitionId,
        /// Under which leadership.
        leader_epoch: LeaderEpoch,
        /// The new start and end.
        start: LogStart,
    },
}
