//! Runs a group of tasks on one thread at a time while the load is light.
//!
//! Tokio wakes another worker whenever two tasks are ready, as after an append that two followers wait for. For short tasks,
//! that costs more than it saves. So the group has its own queue, and Tokio sees only one ready task, a *runner*.
//!
//! The queue is *released*, and each task goes to any worker, when the process is busy, when a task calls
//! [`block_in_place`](crate::block_in_place), and when the [`StallWatchdog`] finds that the queue does not become empty.
//!
//! Two runners take turns, so that Tokio has control between any two tasks. A task outside the group that was woken waits in the
//! worker's LIFO slot, from which no other worker can take it. Waking the other runner moves it to where they can, so it is not
//! stuck if the group's next task stalls.
//!
//! This module must not take a lock that tasks share while the queue is released.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::panic::Location;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use async_task::Runnable;
use futures::future::{BoxFuture, FutureExt as _};
use parking_lot::{Mutex, MutexGuard};
use tokio::runtime::Handle;
use tokio::sync::Notify;

use crate::guard;
use crate::stall_watchdog::{StallWatchdog, Watch, wake_worker};

/// The interval at which a released queue checks whether one thread is enough again.
const RESUME_INTERVAL: Duration = Duration::from_millis(250);

thread_local! {
    /// The queue whose runner is polling a task on this thread.
    static CURRENT: RefCell<Option<Arc<RunQueue>>> = const { RefCell::new(None) };
}

/// The tasks of the group that are ready to run.
pub struct RunQueue {
    runtime: Handle,
    /// Changes only while `state` is locked.
    is_released: AtomicBool,
    released: Notify,
    state: Mutex<State>,
    /// Watches the time from waking a runner until the queue is empty.
    watch: Watch,
}

struct State {
    ready: VecDeque<Runnable>,
    /// The runner that is running a task, or will run the next one.
    turn: Option<usize>,
    waiting_runners: [Option<Waker>; 2],
    is_busy: Box<dyn FnMut() -> bool + Send>,
}

impl RunQueue {
    /// Starts the runners on the current runtime. `is_busy` is called whenever the queue becomes empty, and the queue stays
    /// released while it returns true.
    pub fn start(watchdog: &Arc<StallWatchdog>, is_busy: Box<dyn FnMut() -> bool + Send>) -> Arc<RunQueue> {
        let state = State {
            ready: VecDeque::new(),
            turn: None,
            waiting_runners: [None, None],
            is_busy,
        };
        let queue = Arc::new_cyclic(|queue: &Weak<RunQueue>| {
            let queue = queue.clone();
            RunQueue {
                runtime: Handle::current(),
                is_released: AtomicBool::new(false),
                released: Notify::new(),
                state: Mutex::new(state),
                watch: watchdog.watch(move || queue.upgrade().iter().for_each(|queue| queue.on_stall())),
            }
        });
        for runner in [0, 1] {
            let queue = Arc::clone(&queue);
            crate::spawn(poll_fn(move |context| queue.poll_runner(runner, context)));
        }
        crate::spawn(Arc::clone(&queue).resume_after_each_release());
        queue
    }

    /// Like [`spawn_isolated`](crate::spawn_isolated), for a task of this group that nobody waits for.
    #[track_caller]
    pub fn detach_isolated(self: &Arc<Self>, task: BoxFuture<'static, ()>) {
        self.add(guard::isolated(Location::caller(), task).map(drop).boxed());
    }

    #[track_caller]
    fn detach(self: &Arc<Self>, task: BoxFuture<'static, ()>) {
        self.add(guard::critical(Location::caller(), task).boxed());
    }

    fn add(self: &Arc<Self>, task: BoxFuture<'static, ()>) {
        let queue = Arc::clone(self);
        let (runnable, task) = async_task::spawn(task, move |runnable| queue.schedule(runnable));
        task.detach();
        runnable.schedule();
    }

    fn schedule(&self, task: Runnable) {
        if self.is_released.load(Ordering::Relaxed) {
            return self.run_on_any_worker(task);
        }
        let mut state = self.state.lock();
        if self.is_released.load(Ordering::Relaxed) {
            drop(state);
            return self.run_on_any_worker(task);
        }
        state.ready.push_back(task);
        if state.turn.is_none() {
            self.watch.start();
            give_turn(state, 0);
        }
    }

    fn run_on_any_worker(&self, task: Runnable) {
        drop(self.runtime.spawn(async { task.run() }));
    }

    /// Runs one task in each of the runner's turns, and then returns to Tokio.
    fn poll_runner(self: &Arc<Self>, runner: usize, context: &Context<'_>) -> Poll<()> {
        let mut state = self.state.lock();
        if state.turn == Some(runner)
            && let Some(task) = state.ready.pop_front()
        {
            MutexGuard::unlocked(&mut state, || {
                CURRENT.set(Some(Arc::clone(self)));
                task.run();
                CURRENT.set(None);
            });
        }
        state.waiting_runners[runner] = Some(context.waker().clone());
        if state.turn == Some(runner) {
            self.end_turn(state, runner);
        }
        Poll::Pending
    }

    fn end_turn(&self, mut state: MutexGuard<'_, State>, runner: usize) {
        if !state.ready.is_empty() {
            return give_turn(state, 1 - runner);
        }
        state.turn = None;
        self.watch.finish();
        if (state.is_busy)() {
            drop(state);
            self.release();
        }
    }

    fn release(&self) {
        let mut state = self.state.lock();
        let was_released = self.is_released.swap(true, Ordering::Relaxed);
        let ready = std::mem::take(&mut state.ready);
        drop(state);
        for task in ready {
            self.run_on_any_worker(task);
        }
        if !was_released {
            self.released.notify_one();
        }
    }

    fn on_stall(&self) {
        self.release();
        wake_worker(&self.runtime);
    }

    async fn resume_after_each_release(self: Arc<Self>) {
        loop {
            self.released.notified().await;
            tokio::time::sleep(RESUME_INTERVAL).await;
            while !self.try_resume() {
                tokio::time::sleep(RESUME_INTERVAL).await;
            }
        }
    }

    /// A runner that still has its turn is blocked, so no task may be queued for it.
    fn try_resume(&self) -> bool {
        let mut state = self.state.lock();
        let is_idle = state.turn.is_none() && !(state.is_busy)();
        self.is_released.store(!is_idle, Ordering::Relaxed);
        is_idle
    }
}

fn give_turn(mut state: MutexGuard<'_, State>, runner: usize) {
    state.turn = Some(runner);
    let waker = state.waiting_runners[runner].take();
    drop(state);
    if let Some(waker) = waker {
        waker.wake();
    }
}

/// Like [`detach`](crate::detach), but adds the task to the group of `queue`, if there is one.
#[track_caller]
pub fn detach_in(queue: Option<&Arc<RunQueue>>, task: impl Future<Output = ()> + Send + 'static) {
    match queue {
        Some(queue) => queue.detach(task.boxed()),
        None => crate::detach(task),
    }
}

/// Releases the queue whose task is about to block this thread, if there is one.
pub(crate) fn release_current() {
    if let Some(queue) = CURRENT.take() {
        queue.release();
    }
}

#[cfg(test)]
mod tests;
