//! The stall watchdog notices a thread that is blocked, as on a stalled disk, so that another thread takes over its other work.
//!
//! Parked threads of the runtime do not notice that the thread polling the sockets is blocked. The watchdog wakes one when
//! work takes long. It parks itself while there is no work.
//!
//! This module must not add more than a few atomic additions to the work.

use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, OnceLock};
use std::thread::{self, Thread};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::Handle;

/// The interval at which the watchdog looks for work in progress.
const CHECK_INTERVAL: Duration = Duration::from_millis(16);
/// Work is stalled if none finishes for this long. Other work waits at most for the sum of both times.
const STALL_TIME: Duration = Duration::from_millis(4);
/// The watchdog parks after this many checks in a row without any work. Parking and unparking cost more than a check.
const IDLE_CHECKS_MAX: u32 = 2;

/// The watchdog's shared state.
#[derive(Default)]
pub struct StallWatchdog {
    network: Option<Handle>,
    watched: Mutex<Vec<Arc<WatchedWork>>>,
    is_parked: AtomicBool,
    thread: OnceLock<Thread>,
}

/// The counters of one kind of work, on their own cache line.
#[repr(align(64))]
struct WatchedWork {
    started: AtomicU64,
    finished: AtomicU64,
    on_stall: Box<dyn Fn() + Send + Sync>,
}

impl WatchedWork {
    fn progress(&self) -> Progress {
        Progress {
            finished: self.finished.load(SeqCst),
            started: self.started.load(SeqCst),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct Progress {
    finished: u64,
    started: u64,
}

impl Progress {
    fn is_running(&self) -> bool {
        self.finished < self.started
    }
}

/// Runs one kind of work under the watchdog.
pub struct Watch {
    watchdog: Arc<StallWatchdog>,
    work: Arc<WatchedWork>,
}

impl Watch {
    /// Runs one piece of work.
    pub fn run<T>(&self, work: impl FnOnce() -> T) -> T {
        self.start();
        let result = work();
        self.finish();
        result
    }

    /// Returns true if work is in progress.
    pub fn is_running(&self) -> bool {
        self.work.progress().is_running()
    }

    pub(crate) fn start(&self) {
        self.work.started.fetch_add(1, SeqCst);
        if self.watchdog.is_parked.load(SeqCst)
            && let Some(thread) = self.watchdog.thread.get()
        {
            thread.unpark();
        }
    }

    pub(crate) fn finish(&self) {
        self.work.finished.fetch_add(1, SeqCst);
    }
}

impl fmt::Debug for StallWatchdog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StallWatchdog").finish_non_exhaustive()
    }
}

impl StallWatchdog {
    /// Starts the watchdog for the `network` runtime.
    ///
    /// # Errors
    /// The thread cannot be spawned.
    pub fn start(network: Handle) -> std::io::Result<Arc<StallWatchdog>> {
        let watchdog = Arc::new(StallWatchdog {
            network: Some(network),
            ..StallWatchdog::default()
        });
        let this = Arc::clone(&watchdog);
        crate::spawn_thread("stall-watchdog", move || this.run())?;
        Ok(watchdog)
    }

    /// Returns a watch that calls `on_stall` repeatedly while work is in progress and none finishes.
    pub fn watch(self: &Arc<Self>, on_stall: impl Fn() + Send + Sync + 'static) -> Watch {
        let work = Arc::new(WatchedWork {
            started: AtomicU64::new(0),
            finished: AtomicU64::new(0),
            on_stall: Box::new(on_stall),
        });
        self.watched.lock().push(Arc::clone(&work));
        let watchdog = Arc::clone(self);
        Watch { watchdog, work }
    }

    /// Returns a watch for work on network threads, one piece at a time.
    pub fn watch_network_threads(self: &Arc<Self>) -> Watch {
        let network = self.network.clone();
        self.watch(move || network.iter().for_each(wake_worker))
    }

    fn sample(&self) -> Vec<Progress> {
        self.watched.lock().iter().map(|work| work.progress()).collect()
    }

    fn run(&self) {
        self.thread.get_or_init(thread::current);
        let mut before = self.sample();
        let mut idle_checks = 0;
        loop {
            let is_running = before.iter().any(Progress::is_running);
            thread::sleep(if is_running { STALL_TIME } else { CHECK_INTERVAL });
            let now = self.sample();
            for ((work, now), before) in self.watched.lock().iter().zip(&now).zip(&before) {
                if before.is_running() && now.finished == before.finished {
                    (work.on_stall)();
                }
            }
            idle_checks = if now == before && !is_running {
                idle_checks + 1
            } else {
                0
            };
            before = now;
            if idle_checks >= IDLE_CHECKS_MAX {
                self.park_until_changed(&before);
                before = self.sample();
                idle_checks = 0;
            }
        }
    }

    fn park_until_changed(&self, idle: &[Progress]) {
        // Set the flag before checking again, so that any work that starts now unparks this thread.
        self.is_parked.store(true, SeqCst);
        while self.sample() == idle {
            thread::park();
        }
        self.is_parked.store(false, SeqCst);
    }
}

/// Spawning from outside wakes a parked worker, which then takes over polling the sockets.
pub(crate) fn wake_worker(runtime: &Handle) {
    drop(runtime.spawn(async {}));
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::os::unix::net::UnixStream;
    use std::sync::mpsc::channel;

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::runtime::{Builder, Runtime};

    use super::*;

    /// Returns a connection to an echo server that calls `work` on each byte.
    fn served(runtime: &Runtime, work: impl Fn(u8) + Send + 'static) -> UnixStream {
        let (client, server) = UnixStream::pair().unwrap();
        server.set_nonblocking(true).unwrap();
        client.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        runtime.spawn(async move {
            let mut server = tokio::net::UnixStream::from_std(server).unwrap();
            while let Ok(byte) = server.read_u8().await {
                work(byte);
                server.write_u8(byte).await.unwrap();
            }
        });
        client
    }

    fn echo(client: &mut UnixStream) {
        client.write_all(&[0]).unwrap();
        client.read_exact(&mut [0]).unwrap();
    }

    #[test]
    fn other_connections_are_served_while_the_polling_thread_blocks_on_disk() {
        let runtime = Builder::new_multi_thread()
            .worker_threads(2)
            .enable_io()
            .build()
            .unwrap();
        let watchdog = StallWatchdog::start(runtime.handle().clone()).unwrap();
        let (stalls, is_stalled) = channel();
        let (heals, is_healed) = channel::<()>();
        let watch = watchdog.watch_network_threads();
        let mut writer = served(&runtime, move |byte| {
            if byte == 1 {
                watch
                    .run(|| stalls.send(()).map(|()| is_healed.recv()).unwrap())
                    .ok();
            }
        });
        let mut other = served(&runtime, drop);
        echo(&mut writer);
        echo(&mut other);
        let is_parked = |worker| runtime.metrics().worker_park_unpark_count(worker) % 2 == 1;
        while !(is_parked(0) && is_parked(1) && watchdog.is_parked.load(SeqCst)) {
            thread::yield_now();
        }

        writer.write_all(&[1]).unwrap();
        is_stalled.recv().unwrap();

        echo(&mut other);
        drop(heals);
    }
}
