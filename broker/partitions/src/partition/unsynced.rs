//! The work of a partition that waits for a sync.

use std::collections::VecDeque;
use std::sync::Arc;

use broker_core::produce::Acks;
use broker_core::replica_fetcher::LogWriteOutcome;
use ids::{Moment, Offset, PartitionEpoch};
use local_log::AppendInfo;
use tokio::sync::oneshot;

use crate::delayed_produce::DelayedProduce;

/// An append of a leader that is not completed yet.
pub(super) struct PendingAppend {
    pub appended: AppendInfo,
    pub acks: Acks,
    pub delayed_produce: (Arc<DelayedProduce>, usize),
}

#[derive(Default)]
pub(super) struct Unsynced {
    /// In offset order, with the time at which each was written.
    pub appends: VecDeque<(PendingAppend, Moment)>,
    /// The reply to the fetcher, whose next fetch tells the leader that this follower has the records.
    pub fetch: Option<oneshot::Sender<LogWriteOutcome>>,
    /// True while a sync for this work is in progress.
    pub is_syncing: bool,
    /// The end of the appends that have failed for lack of a sync, and that the replica does not know yet.
    pub failed_end: Option<Offset>,
}

/// The progress of the sync that the controller waits for in one partition epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AwaitedSync {
    None,
    /// The records below `end` are not durable yet.
    Running {
        epoch: PartitionEpoch,
        end: Offset,
    },
    Reported(PartitionEpoch),
}
