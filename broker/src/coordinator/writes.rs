//! Follows what became of the records that a lane asked the storage to append.
//!
//! Must not: give up a write that is in the log. It counts when it is committed, whoever still waits.

use std::sync::Arc;
use std::time::Duration;

use broker_core::coordinator;
use broker_core::shard::{WriteError, WriteId, WriteOutcome};
use partition_log::{AppendError, AppendInfo, AppendRefusal};

use super::event::{Report, WayBack};
use super::load;
use crate::storage::hosted::Hosted;
use crate::storage::ticket::{PartState, Ticket};

/// One append of a lane.
pub struct Following {
    /// Where to.
    pub hosted: Arc<Hosted>,
    /// What it consists of.
    pub writes: Vec<WriteId>,
    /// `offsets.commit.timeout.ms`
    pub patience: Duration,
    /// Whom to tell.
    pub back: WayBack,
}

impl Following {
    /// Tells the lane what became of it.
    pub async fn run(self, ticket: Arc<Ticket>) {
        if tokio::time::timeout(self.patience, ticket.decided())
            .await
            .is_err()
        {
            self.tell(WriteOutcome::TimedOut);
            ticket.decided().await;
        }
        match ticket.take().pop() {
            Some(PartState::Appended { appended, outcome }) => {
                match coordinator::write_outcome_for(outcome) {
                    WriteOutcome::TimedOut => self.until_committed(appended).await,
                    outcome => self.tell(outcome),
                }
            }
            other => self.tell(WriteOutcome::Failed(refused(other))),
        }
    }

    /// It is in the log, and too few replicas have it: they may come back.
    async fn until_committed(&self, appended: AppendInfo) {
        self.tell(WriteOutcome::TimedOut);
        if load::committed_up_to(&self.hosted, self.back.under, appended.last_offset.next()).await {
            self.tell(WriteOutcome::Committed);
        } else {
            // The shard ends with its leadership; the next one reads what became of it.
            self.tell(WriteOutcome::Failed(WriteError::NotLeader));
        }
    }

    fn tell(&self, outcome: WriteOutcome) {
        self.back.tell(Report::Written(self.writes.clone(), outcome));
    }
}

/// Why nothing was appended (G-2, T-33).
fn refused(state: Option<PartState>) -> WriteError {
    match state {
        Some(PartState::NotAdmitted { refusal, .. }) => coordinator::write_error_for(refusal),
        Some(PartState::Failed { error, .. }) => match error {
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
