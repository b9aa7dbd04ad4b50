//! Requests that wait for a partition's replicas: Produce until they have the batch, and DeleteRecords until they have
//! deleted.
//!
//! This module must not decide when a wait ends. [`broker_core::replica`] decides that.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_core::produce::{WaitOutcome, WaiterId};
use tokio::sync::oneshot;

use crate::delayed_produce::DelayedProduce;

/// The request to notify when a wait ends.
pub enum Waiter {
    /// A Produce request and the partition's index in it.
    Produce(Arc<DelayedProduce>, usize),
    /// A request to delete records.
    DeleteRecords(oneshot::Sender<WaitOutcome>),
}

impl Waiter {
    /// Notifies the request of the outcome.
    pub fn complete(self, outcome: WaitOutcome) {
        match self {
            Waiter::Produce(delayed, index) => delayed.complete_wait(index, outcome),
            // The caller may be gone.
            Waiter::DeleteRecords(sender) => {
                let _ = sender.send(outcome);
            }
        }
    }
}

/// The pending waits by ID.
pub type Waiters = BTreeMap<WaiterId, Waiter>;
