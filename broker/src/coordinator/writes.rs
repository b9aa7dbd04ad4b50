//! Follows what became of the records that a lane asked the storage to append.
//!
//! Must not: give up a write that is in the log. It counts when it is committed, whoever still waits.

use std::sync::Arc;
use std::time::Duration;

use broker_core::coordinator;
use broker_core::shard::{WriteError, WriteId, WriteOutcome};
use partition_log::{AppendError, AppendInfo, AppendRefusal};

use super::event::{CoordinatorHandle, CoordinatorReport};
use super::load;
use crate::storage::delayed_produce::{AppendState, DelayedProduce};
use crate::storage::partition_handle::PartitionHandle;

/// One append of a lane.
pub struct PendingAppend {
    /// Where to.
    pub handle: Arc<PartitionHandle>,
    /// What it consists of.
    pub writes: Vec<WriteId>,
    /// `offsets.commit.timeout.ms`
    pub timeout: Duration,
    /// Whom to tell.
    pub coordinator: CoordinatorHandle,
}

impl PendingAppend {
    /// Tells the lane what became of it.
    pub async fn run(self, delayed: Arc<DelayedProduce>) {
        if tokio::time::timeout(self.timeout, delayed.completion())
            .await
            .is_err()
        {
            self.report(WriteOutcome::TimedOut);
            delayed.completion().await;
        }
        match delayed.take().pop() {
            Some(AppendState::Appended { appended, outcome }) => {
                match coordinator::write_outcome_for(outcome) {
                    WriteOutcome::TimedOut => self.wait_until_committed(appended).await,
                    outcome => self.report(outcome),
                }
            }
            other => self.report(WriteOutcome::Failed(write_error(other))),
        }
    }

    /// It is in the log, and too few replicas have it: they may come back.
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
            // The shard ends with its leadership; the next one reads what became of it.
            self.report(WriteOutcome::Failed(WriteError::NotLeader));
        }
    }

    fn report(&self, outcome: WriteOutcome) {
        self.coordinator
            .report(CoordinatorReport::Written(self.writes.clone(), outcome));
    }
}

/// Why nothing was appended (G-2, T-33).
fn write_error(state: Option<AppendState>) -> WriteError {
    match state {
        Some(AppendState::Rejected { refusal, .. }) => coordinator::write_error_for(refusal),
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
