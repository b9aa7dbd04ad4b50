//! Queries about a partition's producers and their transactions.

use std::sync::atomic::Ordering;

use broker_core::produce::Acks;
use local_log::{ActiveProducer, TxnProducer, VerificationStatus};
use tokio::sync::oneshot;

use super::LocalPartition;
use crate::shared::LaneContext;

impl LocalPartition {
    /// Replies with a verification guard if this replica is the leader.
    pub fn start_verification(
        &mut self,
        shared: &LaneContext,
        txn_producer: TxnProducer,
        reply: oneshot::Sender<VerificationStatus>,
    ) {
        if let Ok(leader_epoch) = self.replica.validate_append(Acks::Leader, || false) {
            // The caller may be gone.
            let _ = reply.send(
                self.log
                    .start_verification(txn_producer, leader_epoch, shared.wall()),
            );
        }
    }

    /// Returns all producers in the log's producer state.
    pub fn producers(&self) -> Vec<ActiveProducer> {
        self.log.active_producers().collect()
    }

    /// Publishes producer and open-transaction state for the metrics.
    pub(super) fn publish_producers(&mut self, shared: &LaneContext) {
        let oldest = self
            .log
            .open_transactions()
            .next()
            .and_then(|producer| producer.txn_first_offset);
        if self.first_unstable_offset != oldest {
            self.first_unstable_offset = oldest;
            // Use the current time, because record timestamps may be far in the past.
            let since_ms = oldest.map_or(i64::MAX, |_| shared.wall().0);
            self.handle
                .lso_blocked_since_ms
                .store(since_ms, Ordering::Relaxed);
        }
        self.handle
            .producers
            .store(self.log.producer_count(), Ordering::Relaxed);
    }
}
