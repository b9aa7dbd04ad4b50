//! Tasks and threads that the broker cannot run without.
//!
//! A panic in one of them means that the broker's state is wrong. A broker that exits is fenced and replaced, but one
//! that runs without its lanes, session or metadata would give wrong responses.
//!
//! This module must not catch a panic and continue.

use std::future::Future;
use std::panic::AssertUnwindSafe;

use futures::FutureExt;
use futures::future::BoxFuture;
use tracing::error;

/// Spawns a task that aborts the process if it panics.
pub fn spawn(name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
    tokio::spawn(guard(name, task));
}

/// Wraps a task so that it aborts the process if it panics.
pub fn guard(name: &'static str, task: impl Future<Output = ()> + Send + 'static) -> BoxFuture<'static, ()> {
    Box::pin(abort_on_panic(name, Box::pin(task)))
}

/// Takes a boxed future, so that it is compiled once for all tasks.
async fn abort_on_panic(name: &'static str, task: BoxFuture<'static, ()>) {
    if AssertUnwindSafe(task).catch_unwind().await.is_err() {
        abort_process(name);
    }
}

/// Spawns a thread that aborts the process if it panics.
///
/// # Errors
/// The thread cannot be spawned.
pub fn spawn_thread(
    name: String,
    task: &'static str,
    body: impl FnOnce() + Send + 'static,
) -> std::io::Result<()> {
    std::thread::Builder::new()
        .name(name)
        .spawn(move || call(task, body))?;
    Ok(())
}

/// Runs `body` on this thread and aborts the process if it panics.
pub fn call<T>(task: &'static str, body: impl FnOnce() -> T) -> T {
    std::panic::catch_unwind(AssertUnwindSafe(body)).unwrap_or_else(|_| abort_process(task))
}

fn abort_process(task: &str) -> ! {
    error!(
        what = task,
        "a critical task panicked; aborting the broker process"
    );
    observe::stderr().drain();
    std::process::abort()
}
