//! The stall watchdog notices a thread that is blocked on a stalled disk, so that another thread takes over its other work.
//!
//! The runtime has more threads than lanes, but parked threads do not notice that the thread polling the sockets is
//! blocked. The watchdog wakes one when an inline write takes long. It parks itself while there are no writes.
//!
//! This module must not add more than a few atomic additions to a write.

use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, OnceLock};
use std::thread::{self, Thread};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::Handle;

/// The check interval. Other work waits at most twice this long.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// The watchdog's shared state.
#[derive(Default)]
pub struct StallWatchdog {
    network: Option<Handle>,
    watched: Mutex<Vec<Arc<WatchedWrites>>>,
    is_parked: AtomicBool,
    thread: OnceLock<Thread>,
}

/// The counters of one kind of write, on their own cache line.
#[repr(align(64))]
struct WatchedWrites {
    started: AtomicU64,
    finished: AtomicU64,
    on_stall: Box<dyn Fn() + Send + Sync>,
}

/// Runs one kind of write under the watchdog.
pub struct Watch {
    watchdog: Arc<StallWatchdog>,
    writes: Arc<WatchedWrites>,
}

impl Watch {
    /// Runs a write.
    pub fn run<T>(&self, write: impl FnOnce() -> T) -> T {
        self.writes.started.fetch_add(1, SeqCst);
        if self.watchdog.is_parked.load(SeqCst)
            && let Some(thread) = self.watchdog.thread.get()
        {
            thread.unpark();
        }
        let written = write();
        self.writes.finished.fetch_add(1, SeqCst);
        written
    }

    /// Returns true if a write is in progress.
    pub fn is_running(&self) -> bool {
        self.writes.finished.load(SeqCst) < self.writes.started.load(SeqCst)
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
        task::spawn_thread("stall-watchdog", move || this.run())?;
        Ok(watchdog)
    }

    /// Returns a watch that calls `on_stall` at every check at which writes are in progress and none has started or finished.
    pub fn watch(self: &Arc<Self>, on_stall: impl Fn() + Send + Sync + 'static) -> Watch {
        let writes = Arc::new(WatchedWrites {
            started: AtomicU64::new(0),
            finished: AtomicU64::new(0),
            on_stall: Box::new(on_stall),
        });
        self.watched.lock().push(Arc::clone(&writes));
        let watchdog = Arc::clone(self);
        Watch { watchdog, writes }
    }

    /// Returns a watch for writes on network threads, one at a time.
    pub fn watch_network_threads(self: &Arc<Self>) -> Watch {
        let network = self.network.clone();
        // Spawning from outside wakes a parked thread, which then takes over polling the sockets.
        self.watch(move || drop(network.as_ref().map(|runtime| task::spawn_on(runtime, async {}))))
    }

    /// Returns the finished and the started writes of each watch.
    fn sample(&self) -> Vec<(u64, u64)> {
        let watched = self.watched.lock();
        watched
            .iter()
            .map(|progress| (progress.finished.load(SeqCst), progress.started.load(SeqCst)))
            .collect()
    }

    fn run(&self) {
        self.thread.get_or_init(thread::current);
        let mut before = self.sample();
        loop {
            thread::sleep(CHECK_INTERVAL);
            let now = self.sample();
            for ((writes, now), before) in self.watched.lock().iter().zip(&now).zip(&before) {
                if now == before && now.0 < now.1 {
                    (writes.on_stall)();
                }
            }
            if now == before && now.iter().all(|(finished, started)| finished == started) {
                // Set the flag before checking again, so that any write that starts now unparks this thread.
                self.is_parked.store(true, SeqCst);
                while self.sample() == now {
                    thread::park();
                }
                self.is_parked.store(false, SeqCst);
            }
            before = self.sample();
        }
    }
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
