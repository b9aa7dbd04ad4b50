//! What a partition is asked of its producers and their transactions.

use std::sync::atomic::Ordering;

use broker_core::produce::Acks;
use partition_log::{ActiveProducer, TxnProducer, VerificationStatus};
use tokio::sync::oneshot;

use super::super::shared::Shared;
use super::Owned;

impl Owned {
    /// Gives a guard if it leads.
    pub fn guard(
        &mut self,
        shared: &Shared,
        entrant: TxnProducer,
        reply: oneshot::Sender<VerificationStatus>,
    ) {
        if let Ok(under) = self.replica.validate_append(Acks::Leader, || false) {
            // Whoever asked may have gone.
            let _ = reply.send(self.log.start_verification(entrant, under, shared.wall()));
        }
    }

    /// All that the log remembers.
    pub fn producers(&self) -> Vec<ActiveProducer> {
        self.log.active_producers().collect()
    }

    /// Tells those who look at metrics.
    pub(super) fn publish_producers(&mut self, shared: &Shared) {
        let oldest = self
            .log
            .open_transactions()
            .next()
            .and_then(|it| it.txn_first_offset);
        if self.oldest_open != oldest {
            self.oldest_open = oldest;
            // Not the time of its records, which may be that of events long past.
            let since_ms = oldest.map_or(i64::MAX, |_| shared.wall().0);
            self.hosted.held_since_ms.store(since_ms, Ordering::Relaxed);
        }
        self.hosted
            .producers
            .store(self.log.producer_count(), Ordering::Relaxed);
    }
}
