//! Observes what the transaction coordinators decide, in their logs and in their markers.

use bytes::Bytes;
use coordinators::coordinator::{CoordinatorType, Record};
use coordinators::transaction::{self, MarkerRequest, TxnState};
use wire::batch::Batch;

use super::watcher::Watcher;
use crate::observation::{Observation, TxnDecision};

impl Watcher {
    /// Reports the Prepare records in a committed batch of `__transaction_state`.
    pub(super) fn report_decisions(&self, batch: &Batch) {
        // The caller reports a corrupt batch.
        let Ok(body) = batch.check().and_then(|()| batch.body(usize::MAX)) else {
            return;
        };
        for stored in batch.records(&body).flatten() {
            let key = Bytes::copy_from_slice(stored.key.unwrap_or_default());
            let value = stored.value.map(Bytes::copy_from_slice);
            if let Ok(Some(Record::Transaction(transaction::Record { value: Some(txn), .. }))) =
                coordinator_records::decode(CoordinatorType::Transactions, &key, value)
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
        self.ports.observe(Observation::MarkersSent {
            by: self.ports.incarnation,
            decision: TxnDecision {
                producer: request.marker.producer,
                txn_result: request.marker.txn_result,
            },
        });
    }
}
