//! Work that blocks its thread. It runs with Tokio and with an [`Executor`](crate::Executor).

use std::any::Any;
use std::panic::Location;

use futures::future::{BoxFuture, FutureExt as _};
use tokio::runtime::{Handle, RuntimeFlavor};

use crate::detached::detach;
use crate::join::join;
use crate::time::sleep;
use crate::{executor, guard, run_queue};

type Closure<T> = Box<dyn FnOnce() -> T + Send>;
type AnyResult = Box<dyn Any + Send>;

/// Starts work on a blocking thread without waiting for it. Its panic aborts the process.
#[track_caller]
pub fn spawn_blocking(work: impl FnOnce() + Send + 'static) {
    spawn_boxed(Box::new(work));
}

/// Starts work on a blocking thread at once, and returns its result. Its panic continues in the caller.
pub fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> impl Future<Output = T> {
    let result = run_boxed(Box::new(|| Box::new(work())));
    async { *result.await.downcast().expect("the work returns this type") }
}

/// Runs blocking work on this thread, after another one has taken over its other tasks.
pub fn block_in_place<T>(work: impl FnOnce() -> T) -> T {
    let mut work = Some(work);
    let mut result = None;
    call_in_place(&mut || result = work.take().map(|work| work()));
    result.expect("the work runs once")
}

#[track_caller]
fn spawn_boxed(work: Closure<()>) {
    if let Some(executor) = executor::current() {
        return detach(sleep(executor.blocking_time()).map(|()| work()));
    }
    let origin = Location::caller();
    tokio::task::spawn_blocking(move || guard::call_from(origin, work));
}

fn run_boxed(work: Closure<AnyResult>) -> BoxFuture<'static, AnyResult> {
    if executor::current().is_none() {
        return join(tokio::task::spawn_blocking(work)).boxed();
    }
    let (sender, result) = tokio::sync::oneshot::channel();
    spawn_blocking(move || drop(sender.send(work())));
    Box::pin(result.map(|result| result.expect("the work ends only with the caller's executor")))
}

fn call_in_place(work: &mut dyn FnMut()) {
    run_queue::release_current();
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(work),
        _ => work(),
    }
}
