//! A few futures that one task waits for. All are polled whenever it is woken.
//!
//! `FuturesUnordered` wakes its task again each time that it has polled all that it holds, and the runtime then wakes another thread
//! to share that work: with one or two futures, that is at every request. Must not: hold many.

use std::future::poll_fn;
use std::task::Poll;

use futures::FutureExt;

/// In the order in which they came.
pub struct SmallFutureSet<F>(Vec<F>);

impl<F: Future + Unpin> SmallFutureSet<F> {
    /// None yet.
    pub const fn new() -> SmallFutureSet<F> {
        SmallFutureSet(Vec::new())
    }

    /// One more.
    pub fn push(&mut self, future: F) {
        self.0.push(future);
    }

    /// Waits until one has ended, for ever where there is none; gives all that have, in order. Nothing is lost when it is dropped.
    pub async fn next_completed(&mut self) -> Vec<F::Output> {
        poll_fn(|context| {
            let mut completed = Vec::new();
            self.0.retain_mut(|future| {
                future
                    .poll_unpin(context)
                    .map(|output| completed.push(output))
                    .is_pending()
            });
            match completed.is_empty() {
                true => Poll::Pending,
                false => Poll::Ready(completed),
            }
        })
        .await
    }
}
