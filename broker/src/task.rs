//! Spawns tasks as boxed futures.
//!
//! Tokio's code for a task is compiled again for every type of future. Boxed futures share one copy, which makes this crate
//! much faster to build.

use futures::future::BoxFuture;
use tokio::task::JoinHandle;

/// Spawns a task on the current runtime.
pub fn spawn<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    let boxed: BoxFuture<'static, T> = Box::pin(task);
    tokio::spawn(boxed)
}
