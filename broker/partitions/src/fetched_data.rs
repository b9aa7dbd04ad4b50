//! The data fetched from a leader for one partition, in flight to the lane, and the lane's reply.
//!
//! This module must not make decisions. `broker_core::replica_fetcher` makes the decisions.

use broker_core::offsets::{HighWatermark, LogStart};
use broker_core::replica_fetcher::LogWriteOutcome;
use bytes::Bytes;
use ids::{LeaderEpoch, Offset, PartitionId};
use local_log::RestartPoint;
use tokio::sync::oneshot;

/// An operation on a follower's log.
#[derive(Clone, Debug)]
pub enum FollowerOp {
    /// Appends these batches at `from`, then applies the leader's offsets (F-25).
    Append {
        /// The expected log end offset. The batches are not appended if it differs.
        from: Offset,
        /// The batches as received, a slice of the response frame.
        batches: Bytes,
        /// The leader's high watermark.
        high_watermark: HighWatermark,
        /// The leader's last stable offset.
        last_stable: Offset,
        /// The leader's log start offset.
        log_start: LogStart,
    },
    /// Truncates the log to this offset (F-23).
    Truncate(Offset),
    /// Truncates the whole log and restarts it at this offset (F-24).
    Restart(LogStart),
    /// Replaces the local log by the state of the remote log at this point.
    RestartFromRemote(Box<RestartPoint>),
}

impl FollowerOp {
    /// Returns true if the operation does not touch the log's files.
    pub fn is_empty(&self) -> bool {
        matches!(self, FollowerOp::Append { batches, .. } if batches.is_empty())
    }
}

/// Work for the log of a partition that this broker follows.
#[derive(Debug)]
pub struct FetchedData {
    pub partition: PartitionId,
    /// The leader epoch of the fetch. The data is discarded in any other epoch (F-26).
    pub leader_epoch: LeaderEpoch,
    pub op: FollowerOp,
    /// Receives the outcome. Dropped if the replica now has another leader, is the leader, or is gone.
    pub done: oneshot::Sender<LogWriteOutcome>,
}

impl FetchedData {
    /// Discards the data without a reply.
    pub fn discard(self) {
        drop(self.done);
    }
}
