//! How a part of the node asks the whole to stop, and why.
//!
//! Must not: stop anything itself.

use std::sync::OnceLock;

use tokio::sync::Notify;

/// Why the node cannot go on.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StopReason {
    /// The committed metadata cannot be followed.
    #[error("cannot load the cluster metadata: {0}")]
    Metadata(String),
}

/// The request to stop; the first one counts.
#[derive(Debug, Default)]
pub struct StopSignal {
    reason: OnceLock<StopReason>,
    notify: Notify,
}

impl StopSignal {
    /// Asks the node to stop.
    pub fn request(&self, reason: StopReason) {
        // A later reason is a consequence of the first.
        let _ = self.reason.set(reason);
        self.notify.notify_one();
    }

    /// Waits until somebody asks.
    pub async fn requested(&self) -> StopReason {
        loop {
            if let Some(reason) = self.reason.get() {
                return reason.clone();
            }
            self.notify.notified().await;
        }
    }
}
