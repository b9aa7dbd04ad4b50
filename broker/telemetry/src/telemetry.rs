//! The telemetry of one broker.

use config::{NodeConfig, keys};
use parking_lot::Mutex;

use crate::store::TelemetryStore;
use crate::subscriptions::SubscriptionCache;

/// The subscriptions to client metrics, and the metrics that clients have pushed.
pub struct Telemetry {
    pub(crate) subscriptions: SubscriptionCache,
    pub store: Mutex<TelemetryStore>,
}

impl Telemetry {
    /// Creates the state before any push.
    pub fn new(config: &NodeConfig) -> Telemetry {
        Telemetry {
            subscriptions: SubscriptionCache::default(),
            store: Mutex::new(TelemetryStore::new(config.size(keys::TELEMETRY_MAX_SERIES))),
        }
    }
}
