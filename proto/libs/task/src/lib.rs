//! The only way to start a task or a thread, so that none can die unnoticed. `cargo tidy` rejects the others.
//!
//! Tokio keeps a panic in the task's handle, which most callers drop. A node would then run on without its retention, its
//! session or its share partitions. So a panic aborts the process, which is restarted and meanwhile fenced. Only work for
//! a single client is *isolated*: its panic is logged, and ends nothing else.
//!
//! Code that the simulator runs uses [`detach`], [`spawn_guarded`], the timers and the functions for blocking work. Inside
//! [`with_executor`], they need no Tokio runtime.
//!
//! Tasks and closures are boxed, because Tokio's code would otherwise be compiled again for every type of them.
#![deny(clippy::unwrap_used)]

mod abort_on_drop;
mod blocking;
mod detached;
mod executor;
mod guard;
mod join;
mod run_queue;
mod small_future_set;
mod stall_watchdog;
#[cfg(test)]
mod tests;
mod time;
mod wait;

use std::io;
use std::panic::Location;

pub use abort_on_drop::OwnedTask;
pub use blocking::{block_in_place, run_blocking, spawn_blocking};
pub use detached::{TaskGuard, detach, spawn_guarded};
pub use executor::{Executor, with_executor};
use futures::future::FutureExt as _;
pub use guard::{abort_on_panic, call};
pub use join::join;
pub use run_queue::{RunQueue, detach_in};
pub use small_future_set::SmallFutureSet;
pub use stall_watchdog::{StallWatchdog, Watch};
pub use time::{Elapsed, sleep, sleep_or_pending, timeout};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
pub use wait::{Wait, note_wait};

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
    let body: Box<dyn FnOnce() -> T + Send> = Box::new(body);
    builder.spawn(move || guard::call_from(origin, body))
}
