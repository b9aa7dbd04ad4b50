//! Decides what the panic of a task or a thread does.

use std::any::Any;
use std::panic::{AssertUnwindSafe, Location};
use std::sync::OnceLock;

use futures::FutureExt as _;
use tracing::error;

type Origin = &'static Location<'static>;

static FLUSH_LOG: OnceLock<fn()> = OnceLock::new();

/// Makes the panic of a task abort this process, after `flush_log`. Every program calls this first. A test does not, so
/// that a panic fails only that test.
pub fn abort_on_panic(flush_log: fn()) {
    FLUSH_LOG.get_or_init(|| flush_log);
}

/// Runs work on this thread whose panic must abort the process, even inside an isolated task.
#[track_caller]
pub fn call<T>(work: impl FnOnce() -> T) -> T {
    call_from(Location::caller(), work)
}

pub(crate) fn call_from<T>(origin: Origin, work: impl FnOnce() -> T) -> T {
    std::panic::catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| abort(origin, panic))
}

pub(crate) async fn critical<T>(origin: Origin, task: impl Future<Output = T>) -> T {
    let result = AssertUnwindSafe(task).catch_unwind().await;
    result.unwrap_or_else(|panic| abort(origin, panic))
}

pub(crate) async fn isolated<T>(origin: Origin, task: impl Future<Output = T>) -> Option<T> {
    let result = AssertUnwindSafe(task).catch_unwind().await;
    if result.is_err() {
        error!(started_at = %origin, "a task panicked; the process continues without it");
    }
    result.ok()
}

fn abort(origin: Origin, panic: Box<dyn Any + Send>) -> ! {
    let Some(flush_log) = FLUSH_LOG.get() else {
        std::panic::resume_unwind(panic);
    };
    error!(started_at = %origin, "a critical task panicked; aborting the process");
    flush_log();
    std::process::abort()
}
