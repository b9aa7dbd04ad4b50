//! What a partition is asked of its producers and their transactions.

use std::sync::atomic::Ordering;

use broker_core::produce::Acks;
use partition_log::{ActiveProducer, Entrant, Guarded};
use tokio::sync::oneshot;

use super::super::shared::Shared;
use super::Owned;
use crate::seam;

impl Owned {
    /// Gives a guard if it leads.
    pub fn guard(&mut self, shared: &Shared, entrant: Entrant, reply: oneshot::Sender<Guarded>) {
        if let Ok(under) = self.replica.admits(Acks::Leader, || false) {
            // Whoever asked may have gone.
            let _ = reply.send(self.log.guard(entrant, seam::epoch_to_log(under), shared.wall()));
        }
    }

    /// All that the log remembers.
    pub fn producers(&self) -> Vec<ActiveProducer> {
        self.log.active_producers().collect()
    }

    /// Tells those who look at metrics.
    pub(super) fn publish_producers(&self) {
        let oldest = self.log.open_transactions().next();
        let written_ms = oldest.map_or(i64::MAX, |producer| producer.last_timestamp);
        self.hosted.open_written_ms.store(written_ms, Ordering::Relaxed);
        self.hosted
            .producers
            .store(self.log.producer_count(), Ordering::Relaxed);
    }
}
