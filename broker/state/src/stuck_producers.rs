//! Frees a librdkafka producer that hangs in `send_offsets_to_transaction` (librdkafka's issue 5511).
//!
//! The producer caches the group's coordinator. If that broker has left the metadata, the producer waits for it after
//! AddOffsetsToTxn, and looks for another only when one of its connections opens or closes. So the transaction coordinator
//! closes the connection of a producer that is silent at this point. It cannot tell a hanging producer from a slow
//! application, so it does that only when a broker is fenced, and once more for each transactional ID after that.

use std::collections::BTreeSet;
use std::time::Duration;

use host::Clock;
use ids::Moment;
use metadata::image::Image;
use parking_lot::Mutex;

/// The silence after which a producer counts as stuck. librdkafka looks for a coordinator at most once per second.
const SILENCE: Duration = Duration::from_secs(1);
/// The default of librdkafka's `metadata.max.age.ms`, after which it forgets an unused coordinator.
const CACHE_LIFETIME: Duration = Duration::from_mins(15);

/// The time at which a broker last left the metadata, and the transactional IDs that were disconnected since.
#[derive(Debug, Default)]
pub struct StuckProducers(Mutex<Option<(Moment, BTreeSet<String>)>>);

impl StuckProducers {
    pub(super) fn on_image(&self, before: &Image, after: &Image, now: Moment) {
        let mut unfenced = before.brokers.iter().filter(|(_, broker)| !broker.fenced);
        let has_lost_broker = unfenced.any(|(id, broker)| {
            let current = after.brokers.get(id);
            current.is_none_or(|current| current.fenced || current.epoch != broker.epoch)
        });
        if has_lost_broker {
            *self.0.lock() = Some((now, BTreeSet::new()));
        }
    }

    /// Completes when the connection of this silent producer must be closed.
    pub async fn wait(&self, transactional_id: &str, clock: &dyn Clock) {
        let silent_since = clock.now();
        loop {
            task::sleep(SILENCE).await;
            if let Some((fenced_at, disconnected)) = &mut *self.0.lock()
                && clock.now().since(*fenced_at) < CACHE_LIFETIME
                // A producer that was already silent may have sent its offsets, and would then hang in its next transaction.
                && (silent_since < *fenced_at || disconnected.insert(transactional_id.to_owned()))
            {
                return;
            }
        }
    }
}
