//! Who waits for the replicas of a partition: a producer until they have its batch, a deleter until they have deleted.
//!
//! Must not: decide when a wait is over; [`broker_core::replica`] does.

use std::collections::HashMap;
use std::sync::Arc;

use broker_core::produce::{WaitOutcome, WaiterId};
use tokio::sync::oneshot;

use super::delayed_produce::DelayedProduce;

/// Whom to tell that a wait is over.
pub enum Waiter {
    /// A Produce request, and the place of the partition in it.
    Produce(Arc<DelayedProduce>, usize),
    /// A request to delete records.
    DeleteRecords(oneshot::Sender<WaitOutcome>),
}

impl Waiter {
    /// Tells it.
    pub fn complete(self, outcome: WaitOutcome) {
        match self {
            Waiter::Produce(delayed, index) => delayed.complete_wait(index, outcome),
            // Whoever asked may have gone.
            Waiter::DeleteRecords(sender) => drop(sender.send(outcome)),
        }
    }
}

/// Whom to tell that each wait is over.
pub type Waiters = HashMap<WaiterId, Waiter>;
