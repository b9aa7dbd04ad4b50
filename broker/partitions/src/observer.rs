//! Lets the simulator's checkers see each change of a partition at the moment at which it happens.

use broker_core::replica::{Effect, Replica};
use ids::Offset;
use local_log::{AppendInfo, Log, OpenReport};
use wire::batch::Batch;

/// Watches the partitions of a broker. It must not change anything.
pub trait PartitionObserver: Send + Sync {
    /// Is called with the state after the change.
    fn observe(&self, replica: &Replica, log: &Log, change: Change<'_>);
}

/// A change of a partition.
#[derive(Clone, Copy, Debug)]
pub enum Change<'a> {
    Opened(&'a OpenReport),
    /// The lane has applied an effect of the replica.
    Applied(&'a Effect),
    /// The leader has appended a batch, or has found it to be a duplicate.
    Appended(&'a Batch, AppendInfo),
    /// The leader has appended batches from the source of a mirror.
    Mirrored,
    /// A follower is about to truncate its log at `from`.
    Truncating {
        from: Offset,
        /// The records may be committed, so the follower has tried to keep a copy.
        is_kept: bool,
    },
    /// The log was truncated, or restarted at another offset.
    Truncated,
    /// A repair has replaced segments, or has tried to.
    Repaired,
    /// A sync has failed.
    SyncFailed,
}
