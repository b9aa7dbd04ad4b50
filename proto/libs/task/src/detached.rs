//! Tasks without a result. They work with Tokio and with an [`Executor`](crate::Executor).

use std::panic::Location;

use futures::future::{self, AbortHandle, BoxFuture, FutureExt as _};

use crate::{executor, guard};

/// Cancels a task when it is dropped.
#[derive(Debug)]
#[must_use = "dropping the guard cancels the task"]
pub struct TaskGuard(AbortHandle);

impl Drop for TaskGuard {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Spawns a task that nobody waits for. Its panic aborts the process.
#[track_caller]
pub fn detach(task: impl Future<Output = ()> + Send + 'static) {
    detach_boxed(task.boxed());
}

/// Like [`detach`], for a task that ends with the returned guard.
#[track_caller]
pub fn spawn_guarded(task: impl Future<Output = ()> + Send + 'static) -> TaskGuard {
    spawn_guarded_boxed(task.boxed())
}

#[track_caller]
fn detach_boxed(task: BoxFuture<'static, ()>) {
    match executor::current() {
        None => {
            tokio::spawn(guard::critical(Location::caller(), task));
        }
        Some(executor) => executor.spawn(task),
    }
}

#[track_caller]
fn spawn_guarded_boxed(task: BoxFuture<'static, ()>) -> TaskGuard {
    let (task, abort) = future::abortable(task);
    detach(task.map(drop));
    TaskGuard(abort)
}
