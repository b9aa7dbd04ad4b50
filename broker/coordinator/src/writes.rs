//! Tracks the result of the records that a coordinator lane sent to storage.
//!
//! This module must not abandon a write that is in the log. It takes effect when it is committed, even if no caller
//! still waits.

use std::sync::Arc;
use std::time::Duration;

use broker_partitions::delayed_produce::{AppendState, DelayedProduce};
use broker_partitions::metrics::StorageMetrics;
use broker_partitions::partition_handle::PartitionHandle;
use coordinator_shard::{WriteError, WriteId, WriteOutcome};
use local_log::{AppendError, AppendInfo, AppendRefusal};

use super::event::{CoordinatorHandle, CoordinatorReport};
use super::load;

/// An in-flight append from a coordinator lane.
pub struct PendingAppend {
    pub handle: Arc<PartitionHandle>,
    /// The writes in the batch.
    pub writes: Vec<WriteId>,
    /// `offsets.commit.timeout.ms`
    pub timeout: Duration,
    /// Receives the result.
    pub coordinator: CoordinatorHandle,
    pub metrics: Arc<StorageMetrics>,
}

impl PendingAppend {
    /// Waits for the append and reports its outcome to the lane.
    pub async fn run(self, delayed: Arc<DelayedProduce>) {
        if task::timeout(self.timeout, delayed.completion()).await.is_err() {
            self.report(WriteOutcome::TimedOut);
            let outages = &self.metrics.outages;
            outages.watch_appends(&delayed, delayed.completion()).await;
        }
        match delayed.take().pop() {
            Some(AppendState::Appended { appended, outcome }) => {
                match coordinator_core::write_outcome_for(outcome) {
                    WriteOutcome::TimedOut => self.wait_until_committed(appended).await,
                    outcome => self.report(outcome),
                }
            }
            other => self.report(WriteOutcome::Failed(write_error(other))),
        }
    }

    /// Keeps waiting for a write that is in the log but under-replicated, because replicas may catch up.
    async fn wait_until_committed(&self, appended: AppendInfo) {
        self.report(WriteOutcome::TimedOut);
        if load::wait_for_high_watermark(
            &self.handle,
            self.coordinator.leader_epoch,
            appended.last_offset.next(),
        )
        .await
        {
            self.report(WriteOutcome::Committed);
        } else {
            // The shard ends with the leadership; the next leader learns the outcome from the log.
            self.report(WriteOutcome::Failed(WriteError::NotLeader));
        }
    }

    fn report(&self, outcome: WriteOutcome) {
        self.coordinator
            .report(CoordinatorReport::Written(self.writes.clone(), outcome));
    }
}

/// Returns the reason that nothing was appended (G-2, T-33).
fn write_error(state: Option<AppendState>) -> WriteError {
    match state {
        Some(AppendState::Rejected { refusal, .. }) => coordinator_core::write_error_for(refusal),
        Some(AppendState::Failed { error, .. }) => match error {
            AppendError::Fault(_) | AppendError::Rejected(AppendRefusal::StaleGuard) => WriteError::NotLeader,
            AppendError::Rejected(AppendRefusal::StaleProducerEpoch { .. }) => WriteError::ProducerFenced,
            AppendError::Rejected(AppendRefusal::StaleCoordinatorEpoch { .. }) => {
                WriteError::CoordinatorFenced
            }
            AppendError::Rejected(AppendRefusal::TransactionEnded { .. }) => WriteError::InvalidTxnState,
            AppendError::Rejected(_) => WriteError::Invalid,
        },
        _ => WriteError::NotEnoughReplicas,
    }
}
