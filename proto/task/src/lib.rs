//! The only way to start a task or a thread, so that none can die unnoticed. `cargo tidy` rejects the others.
//!
//! Tokio keeps a panic in the task's handle, which most callers drop. A node would then run on without its retention, its
//! session or its share partitions. So a panic aborts the process, which is restarted and meanwhile fenced. Only work for
//! a single client is *isolated*: its panic is logged, and ends nothing else.
//!
//! Code that the simulator runs uses [`detach`], [`spawn_guarded`], the timers and the functions for blocking work. Inside
//! [`with_executor`], they need no Tokio runtime.
//!
//! Tasks are boxed, because Tokio's code would otherwise be compiled again for every type of future.
#![deny(clippy::unwrap_used)]

mod abort_on_drop;
mod detached;
mod executor;
mod guard;
mod small_future_set;
#[cfg(test)]
mod tests;
mod time;

use std::io;
use std::panic::Location;

use futures::future::{Either, FutureExt as _};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::JoinHandle;

pub use abort_on_drop::OwnedTask;
pub use detached::{TaskGuard, detach, spawn_guarded};
pub use executor::{Executor, with_executor};
pub use guard::{abort_on_panic, call};
pub use small_future_set::SmallFutureSet;
pub use time::{Elapsed, sleep, sleep_or_pending, timeout};

/// Spawns a task on the current runtime. Its panic aborts the process.
#[track_caller]
pub fn spawn<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    spawn_on(&Handle::current(), task)
}

/// Like [`spawn`], on another runtime.
#[track_caller]
pub fn spawn_on<T: Send + 'static>(
    runtime: &Handle,
    task: impl Future<Output = T> + Send + 'static,
) -> JoinHandle<T> {
    runtime.spawn(guard::critical(Location::caller(), task.boxed()))
}

/// Spawns a task whose panic must not end the process, such as that of a connection. It then returns `None`.
#[track_caller]
pub fn spawn_isolated<T: Send + 'static>(
    task: impl Future<Output = T> + Send + 'static,
) -> JoinHandle<Option<T>> {
    tokio::spawn(guard::isolated(Location::caller(), task.boxed()))
}

/// Like [`spawn_isolated`], on the current `LocalSet`.
#[track_caller]
pub fn spawn_local_isolated<T: 'static>(task: impl Future<Output = T> + 'static) -> JoinHandle<Option<T>> {
    tokio::task::spawn_local(guard::isolated(Location::caller(), task.boxed_local()))
}

/// Starts work on a blocking thread without waiting for it. Its panic aborts the process.
#[track_caller]
pub fn spawn_blocking(work: impl FnOnce() + Send + 'static) {
    if let Some(executor) = executor::current() {
        return detach(sleep(executor.blocking_time()).map(|()| work()));
    }
    let origin = Location::caller();
    tokio::task::spawn_blocking(move || guard::call_from(origin, work));
}

/// Starts work on a blocking thread at once, and returns its result. Its panic continues in the caller.
pub fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> impl Future<Output = T> {
    if executor::current().is_none() {
        return Either::Left(join(tokio::task::spawn_blocking(work)));
    }
    let (sender, result) = tokio::sync::oneshot::channel();
    spawn_blocking(move || drop(sender.send(work())));
    Either::Right(result.map(|result| result.expect("the work ends only with the caller's executor")))
}

/// Runs blocking work on this thread, after another one has taken over its other tasks.
pub fn block_in_place<T>(work: impl FnOnce() -> T) -> T {
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(work),
        _ => work(),
    }
}

/// Spawns a thread. Its panic aborts the process.
///
/// # Errors
/// The system has no thread left.
#[track_caller]
pub fn spawn_thread<T: Send + 'static>(
    name: impl Into<String>,
    body: impl FnOnce() -> T + Send + 'static,
) -> io::Result<std::thread::JoinHandle<T>> {
    spawn_thread_with(std::thread::Builder::new().name(name.into()), body)
}

/// Like [`spawn_thread`], for a thread with more settings than its name.
///
/// # Errors
/// The system has no thread left.
#[track_caller]
pub fn spawn_thread_with<T: Send + 'static>(
    builder: std::thread::Builder,
    body: impl FnOnce() -> T + Send + 'static,
) -> io::Result<std::thread::JoinHandle<T>> {
    let origin = Location::caller();
    builder.spawn(move || guard::call_from(origin, body))
}

/// Waits for the result of a task that nobody aborts.
pub async fn join<T>(task: JoinHandle<T>) -> T {
    match task.await.map_err(tokio::task::JoinError::try_into_panic) {
        Ok(result) => result,
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        // The runtime is shutting down, and drops the caller too.
        Err(Err(_)) => std::future::pending().await,
    }
}
