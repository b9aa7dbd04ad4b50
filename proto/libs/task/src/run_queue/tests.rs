//! The run queue on a runtime with four workers.

use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

use tokio::runtime::{Builder, Runtime};
use tokio::sync::{mpsc, oneshot};

use super::*;

/// Only a failing test waits this long.
const TIMEOUT: Duration = Duration::from_secs(60);

struct Fixture {
    queue: Arc<RunQueue>,
    is_busy: Arc<AtomicBool>,
    runtime: Runtime,
}

impl Fixture {
    /// Without a watchdog, nothing but the test releases the queue, however slow the machine is.
    fn unwatched() -> Fixture {
        Fixture::new(|_| Arc::default())
    }

    fn watched() -> Fixture {
        Fixture::new(|runtime| StallWatchdog::start(runtime).unwrap())
    }

    fn new(watchdog: fn(Handle) -> Arc<StallWatchdog>) -> Fixture {
        let mut builder = Builder::new_multi_thread();
        let runtime = builder.worker_threads(4).enable_all().build().unwrap();
        let is_busy = Arc::new(AtomicBool::new(false));
        let load = Arc::clone(&is_busy);
        let watchdog = watchdog(runtime.handle().clone());
        let queue = runtime
            .block_on(async { RunQueue::start(&watchdog, Box::new(move || load.load(Ordering::SeqCst))) });
        let fixture = Fixture {
            queue,
            is_busy,
            runtime,
        };
        fixture.wait_until(is_idle);
        fixture
    }

    fn wait_until(&self, condition: impl Fn(&RunQueue) -> bool) {
        let start = std::time::Instant::now();
        while !condition(&self.queue) {
            assert!(start.elapsed() < TIMEOUT, "the queue did not change its state");
            thread::yield_now();
        }
    }

    /// Starts a task that blocks its thread inside `around`, until the returned sender is dropped.
    fn block(&self, around: fn(&dyn Fn())) -> Sender<()> {
        let (started, has_started) = channel();
        let (unblock, unblocked) = channel::<()>();
        self.queue.detach(Box::pin(async move {
            around(&|| {
                started.send(()).unwrap();
                unblocked.recv().unwrap_err();
            });
        }));
        has_started.recv_timeout(TIMEOUT).unwrap();
        unblock
    }

    fn add_task(&self) -> Receiver<()> {
        let (sender, receiver) = channel();
        self.queue
            .detach(Box::pin(async move { sender.send(()).unwrap() }));
        receiver
    }
}

fn is_idle(queue: &RunQueue) -> bool {
    let state = queue.state.lock();
    state.turn.is_none() && state.waiting_runners.iter().all(Option::is_some)
}

#[test]
fn under_light_load_ready_tasks_run_one_at_a_time() {
    let fixture = Fixture::unwatched();
    let blocked = fixture.block(|wait| wait());

    let waiting: Vec<_> = (0..8).map(|_| fixture.add_task()).collect();
    assert_eq!(fixture.queue.state.lock().ready.len(), 8);
    drop(blocked);

    for task in waiting {
        task.recv_timeout(TIMEOUT).unwrap();
    }
    assert!(!fixture.queue.is_released.load(Ordering::SeqCst));
}

#[test]
fn a_busy_process_uses_every_worker_until_the_load_ends() {
    let fixture = Fixture::unwatched();
    fixture.is_busy.store(true, Ordering::SeqCst);
    fixture.add_task().recv_timeout(TIMEOUT).unwrap();
    fixture.wait_until(|queue| queue.is_released.load(Ordering::SeqCst));

    let at_once: Vec<_> = (0..4).map(|_| fixture.block(|wait| wait())).collect();

    drop(at_once);
    fixture.is_busy.store(false, Ordering::SeqCst);
    fixture.wait_until(|queue| !queue.is_released.load(Ordering::SeqCst));
}

#[test]
fn blocking_in_place_releases_the_queue_without_the_watchdog() {
    let fixture = Fixture::unwatched();
    let _blocked = fixture.block(|wait| crate::block_in_place(wait));

    fixture.add_task().recv_timeout(TIMEOUT).unwrap();
}

#[test]
fn a_stalled_task_delays_the_others_only_until_the_watchdog_notices() {
    let fixture = Fixture::watched();
    let blocked = fixture.block(|wait| wait());

    fixture.add_task().recv_timeout(TIMEOUT).unwrap();

    drop(blocked);
    fixture.wait_until(|queue| !queue.is_released.load(Ordering::SeqCst));
}

/// Tokio keeps a woken task in a slot of the waking worker, from which no other worker takes it.
#[test]
fn tasks_run_while_the_runner_is_stuck_behind_a_task_outside_the_group() {
    let fixture = Fixture::watched();
    let (wake, woken) = oneshot::channel();
    let (done, is_done) = channel();
    fixture.queue.detach(Box::pin(async move {
        woken.await.unwrap();
        done.send(()).unwrap();
    }));
    fixture.wait_until(is_idle);

    let outside = fixture.runtime.spawn(async move {
        wake.send(()).unwrap();
        is_done.recv_timeout(TIMEOUT)
    });

    fixture.runtime.block_on(outside).unwrap().unwrap();
}

#[test]
fn a_task_outside_the_group_runs_although_the_task_after_the_one_that_woke_it_stalls() {
    // Tokio treats the first few handovers in a row differently from the others.
    for earlier_tasks in 0..8 {
        let fixture = Fixture::unwatched();
        let first = fixture.block(|wait| wait());
        let earlier: Vec<_> = (0..earlier_tasks).map(|_| fixture.add_task()).collect();
        let (done, is_done) = channel();
        let (result, has_run) = channel();
        fixture.queue.detach(Box::pin(async move {
            crate::spawn(async move { done.send(()).unwrap() });
        }));
        fixture.queue.detach(Box::pin(async move {
            result.send(is_done.recv_timeout(TIMEOUT)).unwrap();
        }));

        drop(first);

        has_run.recv().unwrap().unwrap();
        drop(earlier);
    }
}

/// Each task is too short for a stall, as on a slow disk.
#[test]
fn a_queue_that_never_becomes_empty_is_released() {
    let fixture = Fixture::watched();
    let wakes_itself = poll_fn(|context| {
        context.waker().wake_by_ref();
        Poll::Pending
    });

    fixture.queue.detach(Box::pin(wakes_itself));

    fixture.wait_until(|queue| queue.is_released.load(Ordering::SeqCst));
}

#[test]
fn no_wakeup_is_lost_while_the_queue_is_released_and_resumed() {
    const TASKS: usize = 8;
    let fixture = Fixture::unwatched();
    let (replies, replied) = channel();
    let senders: Vec<_> = (0..TASKS)
        .map(|_| {
            let (sender, mut receiver) = mpsc::unbounded_channel();
            let replies = replies.clone();
            fixture.queue.detach(Box::pin(async move {
                while let Some(()) = receiver.recv().await {
                    replies.send(()).unwrap();
                }
            }));
            sender
        })
        .collect();

    for _ in 0..3 {
        for is_busy in [true, false] {
            fixture.is_busy.store(is_busy, Ordering::SeqCst);
            fixture.wait_until(|queue| {
                senders.iter().for_each(|sender| sender.send(()).unwrap());
                (0..TASKS).for_each(|_| replied.recv_timeout(TIMEOUT).unwrap());
                queue.is_released.load(Ordering::SeqCst) == is_busy
            });
        }
    }

    fixture.wait_until(|queue| !queue.watch.is_running());
}

#[test]
fn the_panic_of_an_isolated_task_does_not_end_the_runner() {
    let fixture = Fixture::unwatched();
    fixture
        .queue
        .detach_isolated(Box::pin(async { panic!("a bug in a handler") }));

    fixture.add_task().recv_timeout(TIMEOUT).unwrap();
}
