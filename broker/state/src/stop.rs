//! Lets a component request that the node stop, with a reason.
//!
//! This module must not stop anything itself.

use std::sync::OnceLock;

use tokio::sync::Notify;

/// The reason the node cannot continue.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StopReason {
    /// The committed metadata cannot be loaded.
    #[error("cannot load the cluster metadata: {0}")]
    Metadata(String),
    /// A log cannot be renamed after a metadata rollback.
    #[error("cannot rejoin after the metadata rollback: {0}; repair the disk and restart this broker")]
    Rejoin(String),
}

/// A stop request. Only the first reason is kept.
#[derive(Debug, Default)]
pub struct StopSignal {
    reason: OnceLock<StopReason>,
    notify: Notify,
}

impl StopSignal {
    /// Requests that the node stop.
    pub fn request(&self, reason: StopReason) {
        // A later reason is a consequence of the first.
        let _ = self.reason.set(reason);
        self.notify.notify_one();
    }

    /// Waits for a stop request.
    pub async fn requested(&self) -> StopReason {
        loop {
            if let Some(reason) = self.reason.get() {
                return reason.clone();
            }
            self.notify.notified().await;
        }
    }
}
