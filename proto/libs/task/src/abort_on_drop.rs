//! A task that ends with its owner.

use std::pin::Pin;
use std::task::{Context, Poll};

use futures::FutureExt as _;
use tokio::task::JoinHandle;

/// Cancels a task when it is dropped. Awaiting it returns the task's result.
#[derive(Debug)]
pub struct OwnedTask<T = ()>(pub JoinHandle<T>);

impl<T> OwnedTask<T> {
    /// Returns true if the task has ended.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.0.is_finished()
    }

    /// Cancels the task, and waits until it has ended.
    pub async fn stop(mut self) {
        self.0.abort();
        // The result is either discarded, or reports the cancellation.
        let _ = (&mut self.0).await;
    }
}

impl<T> Future for OwnedTask<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        match std::task::ready!(self.0.poll_unpin(context)) {
            Ok(result) => Poll::Ready(result),
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            // The runtime is shutting down, and drops the owner too.
            Err(_) => Poll::Pending,
        }
    }
}

impl<T> Drop for OwnedTask<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}
