//! Runs the tasks of one process in simulated time, and in an order that the seed decides.
//!
//! The order in which tasks are woken has no effect, because Tokio's `watch` channel wakes its receivers in a random one.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;

use crate::rng::Rng;

/// The tasks and timers of a process.
pub struct Executor {
    tasks: RefCell<BTreeMap<u64, Task>>,
    next_id: Cell<u64>,
    ready: Arc<Mutex<BTreeSet<u64>>>,
    timers: Arc<Mutex<Timers>>,
    rng: RefCell<Rng>,
    /// The longest time that blocking work takes.
    pub blocking_max: Cell<Duration>,
}

struct Task {
    future: BoxFuture<'static, ()>,
    waker: Waker,
}

struct TaskWaker {
    id: u64,
    ready: Arc<Mutex<BTreeSet<u64>>>,
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.ready.lock().insert(self.id);
    }
}

/// A deadline, and a number that makes it unique.
type TimerKey = (Duration, u64);

struct Timers {
    now: Duration,
    waiting: BTreeMap<TimerKey, Waker>,
}

struct Sleep {
    key: TimerKey,
    timers: Arc<Mutex<Timers>>,
}

impl Future for Sleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let mut timers = self.timers.lock();
        if self.key.0 <= timers.now {
            return Poll::Ready(());
        }
        timers.waiting.insert(self.key, context.waker().clone());
        Poll::Pending
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        self.timers.lock().waiting.remove(&self.key);
    }
}

impl Executor {
    /// Creates an executor without tasks.
    #[must_use]
    pub fn new(now: Duration, rng: Rng) -> Self {
        Self {
            tasks: RefCell::default(),
            next_id: Cell::new(0),
            ready: Arc::default(),
            timers: Arc::new(Mutex::new(Timers {
                now,
                waiting: BTreeMap::new(),
            })),
            rng: RefCell::new(rng),
            blocking_max: Cell::default(),
        }
    }

    /// Sets the time, and wakes the tasks whose timers are due.
    pub fn advance_to(&self, now: Duration) {
        let mut timers = self.timers.lock();
        timers.now = now;
        while let Some(due) = timers.waiting.first_entry()
            && due.key().0 <= now
        {
            due.remove().wake();
        }
    }

    /// Returns the time of the next timer.
    #[must_use]
    pub fn next_timer(&self) -> Option<Duration> {
        Some(self.timers.lock().waiting.first_key_value()?.0.0)
    }

    /// Polls one of the tasks that are ready. Returns false if there is none.
    pub fn run_one(&self) -> bool {
        let Some(id) = self.choose_ready() else {
            return false;
        };
        let task = self.tasks.borrow_mut().remove(&id);
        if let Some(mut task) = task
            && task
                .future
                .as_mut()
                .poll(&mut Context::from_waker(&task.waker))
                .is_pending()
        {
            self.tasks.borrow_mut().insert(id, task);
        }
        true
    }

    fn choose_ready(&self) -> Option<u64> {
        let mut ready = self.ready.lock();
        if ready.len() <= 1 {
            return ready.pop_first();
        }
        let position = self.rng.borrow_mut().below(ready.len() as u64);
        let id = *ready.iter().nth(position as usize)?;
        ready.take(&id)
    }

    fn new_id(&self) -> u64 {
        self.next_id.replace(self.next_id.get() + 1)
    }
}

impl task::Executor for Executor {
    fn spawn(&self, future: BoxFuture<'static, ()>) {
        let id = self.new_id();
        let ready = Arc::clone(&self.ready);
        let waker = Waker::from(Arc::new(TaskWaker { id, ready }));
        self.tasks.borrow_mut().insert(id, Task { future, waker });
        self.ready.lock().insert(id);
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        // As with Tokio, time passes during every sleep, so that a loop around one cannot stop the world.
        let deadline = self
            .timers
            .lock()
            .now
            .saturating_add(duration.max(Duration::from_micros(1)));
        Box::pin(Sleep {
            key: (deadline, self.new_id()),
            timers: Arc::clone(&self.timers),
        })
    }

    fn blocking_time(&self) -> Duration {
        self.rng
            .borrow_mut()
            .duration(Duration::ZERO, self.blocking_max.get())
    }
}
