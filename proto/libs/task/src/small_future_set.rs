//! A small set of futures that one task awaits. All are polled on every wakeup.
//!
//! `FuturesUnordered` wakes its task again whenever it has polled all its futures, and the runtime then wakes another
//! thread to share the work. With one or two futures, that happens on every request.
//!
//! This module must not hold many futures.

use std::future::poll_fn;
use std::task::Poll;

use futures::FutureExt;

/// A set of futures in insertion order.
pub struct SmallFutureSet<F>(Vec<F>);

impl<F> Default for SmallFutureSet<F> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<F: Future + Unpin> SmallFutureSet<F> {
    /// Adds a future.
    pub fn push(&mut self, future: F) {
        self.0.push(future);
    }

    /// Waits for the first future that completes. Waits forever if the set is empty. Cancel-safe.
    pub async fn next(&mut self) -> F::Output {
        poll_fn(|context| {
            for index in 0..self.0.len() {
                if let Poll::Ready(output) = self.0[index].poll_unpin(context) {
                    drop(self.0.remove(index));
                    return Poll::Ready(output);
                }
            }
            Poll::Pending
        })
        .await
    }

    /// Waits until at least one future completes, and returns all completed outputs in order. Waits forever if the set
    /// is empty. Cancel-safe.
    pub async fn next_completed(&mut self) -> Vec<F::Output> {
        poll_fn(|context| {
            let mut completed = Vec::new();
            self.0.retain_mut(|future| {
                future
                    .poll_unpin(context)
                    .map(|output| completed.push(output))
                    .is_pending()
            });
            if completed.is_empty() {
                Poll::Pending
            } else {
                Poll::Ready(completed)
            }
        })
        .await
    }
}
