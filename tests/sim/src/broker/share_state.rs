//! The share sessions and share partitions of a broker process, and its view of the log for them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use broker_core::group::{MemberId, ShareStateResult};
use broker_core::share::{ChangeId, DeadLetters, LogBatch, LogBatches, SharePartition, ShareSessions};
use ids::{LeaderEpoch, Moment, Offset, PartitionId};
use partition_log::{AbortedTxn, BatchBuffer, BatchList, FirstBatch, ListLimits, ReadView};

use super::pending::RequestKey;
use super::share_calls::ShareCall;
use crate::message::{ShareFetch, StreamKey};

/// The longest wait of a request for the share coordinator.
pub(super) const STATE_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct ShareState {
    pub sessions: ShareSessions<StreamKey>,
    /// The connection of each session.
    pub connections: BTreeMap<MemberId, StreamKey>,
    pub partitions: BTreeMap<PartitionId, LedPartition>,
    pub requests: Vec<PendingFetch>,
    pub jobs: BTreeMap<u64, RunningJob>,
}

impl Default for ShareState {
    fn default() -> Self {
        Self {
            sessions: ShareSessions::new(100),
            connections: BTreeMap::new(),
            partitions: BTreeMap::new(),
            requests: Vec::new(),
            jobs: BTreeMap::new(),
        }
    }
}

impl ShareState {
    /// Returns the earliest lock timeout or request deadline.
    pub fn next_tick(&self) -> Option<Moment> {
        let timers = self
            .partitions
            .values()
            .filter_map(|led| led.active.as_ref()?.next_tick());
        timers
            .chain(
                self.requests
                    .iter()
                    .map(|pending| pending.arrived_at.after(STATE_TIMEOUT)),
            )
            .min()
    }
}

/// A share partition that this broker leads.
pub(super) struct LedPartition {
    pub number: u64,
    pub epoch: LeaderEpoch,
    /// `None` while it loads.
    pub active: Option<SharePartition>,
    pub stored: ChangeId,
    pub members: BTreeSet<MemberId>,
    pub is_writing_letters: bool,
}

/// A fetch whose acknowledgements are being stored.
pub(super) struct PendingFetch {
    pub handle: RequestKey,
    pub request: ShareFetch,
    pub arrived_at: Moment,
    pub partitions: Vec<PartitionId>,
    /// The applied acknowledgements, with the number of their share partition and the change that they wait for.
    pub applied: Vec<(PartitionId, u64, ChangeId)>,
}

/// A group coordinator's job.
pub(super) struct RunningJob {
    pub coordinator: (PartitionId, LeaderEpoch),
    pub result: ShareStateResult,
    pub calls_left: usize,
}

/// Deferred work for share groups.
pub(super) enum ShareTask {
    Send(ShareCall),
    /// The dead letters of the share partition with this number are written.
    DeadLetters(PartitionId, u64, Vec<DeadLetters>),
    /// Deletes the records below an offset from the log of a share coordinator.
    Prune(PartitionId, Offset),
}

/// Lists batches as the leader of a share partition does under `read_committed`. Returns `None` after a disk fault.
#[must_use]
pub fn list_batches(log: &ReadView, offsets: Range<Offset>, offsets_max: i64) -> Option<LogBatches> {
    let list = log.list_batches(offsets.clone(), limits(offsets_max)).ok()?;
    Some(log_batches(
        offsets.start,
        &list,
        log.aborted_batches(&list).ok()?,
    ))
}

/// Like [`list_batches`], for batches from the object store.
#[must_use]
pub fn list_remote_batches(
    buffer: &BatchBuffer,
    aborted: &[AbortedTxn],
    offsets: Range<Offset>,
    offsets_max: i64,
) -> LogBatches {
    let list = buffer.list_batches(offsets.clone(), limits(offsets_max));
    log_batches(offsets.start, &list, list.aborted_by(aborted))
}

fn limits(offsets_max: i64) -> ListLimits {
    ListLimits {
        offsets_max,
        bytes_max: u32::MAX,
        first: FirstBatch::Always,
    }
}

fn log_batches(start: Offset, list: &BatchList, aborted: Vec<bool>) -> LogBatches {
    let batches = list.batches.iter().zip(aborted);
    let batches = batches.map(|(batch, is_aborted)| LogBatch {
        offsets: batch.offsets(),
        is_deliverable: batch.has_user_records() && !is_aborted,
    });
    LogBatches {
        offsets: start..list.end,
        batches: batches.collect(),
    }
}
