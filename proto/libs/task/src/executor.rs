//! An executor that takes the place of Tokio on one thread, so that the simulator decides when each task runs.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use futures::future::BoxFuture;

/// Runs tasks and timers in simulated time.
pub trait Executor {
    /// Starts a task.
    fn spawn(&self, task: BoxFuture<'static, ()>);
    /// Returns a timer that starts now.
    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()>;
    /// Returns the time that the next piece of blocking work takes.
    fn blocking_time(&self) -> Duration;
}

thread_local! {
    static CURRENT: RefCell<Option<Rc<dyn Executor>>> = const { RefCell::new(None) };
}

/// Restores the previous executor, also after a panic.
struct Restore(Option<Rc<dyn Executor>>);

impl Drop for Restore {
    fn drop(&mut self) {
        CURRENT.set(self.0.take());
    }
}

/// Runs `work`. The timers, detached tasks and blocking work that it starts go to `executor`.
pub fn with_executor<T>(executor: Rc<dyn Executor>, work: impl FnOnce() -> T) -> T {
    let _restore = Restore(CURRENT.replace(Some(executor)));
    work()
}

pub(crate) fn current() -> Option<Rc<dyn Executor>> {
    CURRENT.with_borrow(Clone::clone)
}
