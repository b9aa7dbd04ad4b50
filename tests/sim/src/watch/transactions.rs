//! Observes what the transaction coordinators decide, in their logs and in their markers.

use bytes::Bytes;
use coordinator_core::{CoordinatorType, Record};
use ids::Offset;
use local_log::Log;
use transactions_core::{MarkerRequest, TxnState};
use wire::batch::Batch;

use super::watcher::Watcher;
use crate::coverage::Mark;
use crate::observation::{Observation, TxnDecision};

impl Watcher {
    /// Reports the Prepare records in the newly committed batches of `__transaction_state`, which end at `read_below`.
    pub(super) fn report_decisions(&self, log: &Log, batches: &[Batch], read_below: Offset) {
        // The store commits a diskless record even if the local disk has failed.
        if read_below.max(log.view().local_start()) < log.bounds().high_watermark {
            self.ports.observe(Observation::DecisionsUnreadable);
        }
        batches
            .iter()
            .for_each(|batch| self.report_prepare_records(batch));
    }

    fn report_prepare_records(&self, batch: &Batch) {
        let Ok(body) = batch.check().and_then(|()| batch.body(usize::MAX)) else {
            return self.ports.observe(Observation::DecisionsUnreadable);
        };
        for stored in batch.records(&body).flatten() {
            let key = Bytes::copy_from_slice(stored.key.unwrap_or_default());
            let value = stored.value.map(Bytes::copy_from_slice);
            if let Ok(Some(Record::Transaction(transactions_core::Record { value: Some(txn), .. }))) =
                coordinator_core::encoding::decode(CoordinatorType::Transactions, &key, value)
                && let TxnState::Prepare(txn_result) = txn.state
            {
                self.ports.observe(Observation::DecisionCommitted(TxnDecision {
                    producer: txn.producer,
                    txn_result,
                }));
            }
        }
    }

    pub(super) fn report_markers(&self, request: &MarkerRequest) {
        let previous = self
            .state
            .lock()
            .last_sent_markers
            .insert(request.id.clone(), request.marker);
        if previous == Some(request.marker) {
            self.ports.mark(Mark::MarkerRetried);
        }
        self.ports.observe(Observation::MarkersSent {
            by: self.ports.incarnation,
            decision: TxnDecision {
                producer: request.marker.producer,
                txn_result: request.marker.txn_result,
            },
        });
    }
}
