//! The stall watchdog: a network thread that writes inline for an idle lane may block on a stalled disk, and must not
//! hold up other connections.
//!
//! The runtime has more threads than lanes, but parked threads do not notice that the thread polling the sockets is
//! blocked. The watchdog wakes one when a write takes long, and parks itself while there are no writes.
//!
//! This module must not add more than a few atomic additions to a write.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, OnceLock};
use std::thread::{self, Thread};
use std::time::Duration;

use tokio::runtime::Handle;

use crate::critical_task;

/// The check interval. Other connections wait at most twice this long.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// The watchdog's shared state.
#[derive(Debug)]
pub struct StallWatchdog {
    /// For each lane, the number of write starts and ends. It is odd during a write.
    counters: Box<[WriteCounter]>,
    is_parked: AtomicBool,
    thread: OnceLock<Thread>,
}

/// A counter on its own cache line.
#[derive(Debug, Default)]
#[repr(align(64))]
struct WriteCounter(AtomicU64);

impl StallWatchdog {
    /// Starts the watchdog for `lanes` lanes and the `network` runtime.
    ///
    /// # Errors
    /// The thread cannot be spawned.
    pub fn start(lanes: usize, network: Handle) -> std::io::Result<Arc<StallWatchdog>> {
        let watchdog = StallWatchdog::without_thread(lanes);
        let this = Arc::clone(&watchdog);
        critical_task::spawn_thread("lookout".to_owned(), "lookout", move || this.run(&network))?;
        Ok(watchdog)
    }

    /// Creates a watchdog without starting its thread.
    pub(super) fn without_thread(lanes: usize) -> Arc<StallWatchdog> {
        Arc::new(StallWatchdog {
            counters: (0..lanes).map(|_| WriteCounter::default()).collect(),
            is_parked: AtomicBool::new(false),
            thread: OnceLock::new(),
        })
    }

    /// Runs an inline write for `lane` under the watchdog.
    pub fn watch<T>(&self, lane: usize, write: impl FnOnce() -> T) -> T {
        let counters = &self.counters[lane].0;
        counters.fetch_add(1, SeqCst);
        if self.is_parked.load(SeqCst)
            && let Some(thread) = self.thread.get()
        {
            thread.unpark();
        }
        let written = write();
        counters.fetch_add(1, SeqCst);
        written
    }

    fn run(&self, network: &Handle) {
        self.thread.get_or_init(thread::current);
        let sample = || -> Vec<u64> {
            self.counters
                .iter()
                .map(|counters| counters.0.load(SeqCst))
                .collect()
        };
        let mut before = sample();
        loop {
            thread::sleep(CHECK_INTERVAL);
            let now = sample();
            if now
                .iter()
                .zip(&before)
                .any(|(now, before)| now == before && now % 2 == 1)
            {
                // Spawning from outside wakes a parked thread, which then takes over polling the sockets.
                drop(network.spawn(async {}));
            } else if now == before {
                // Set the flag before checking again, so that any write that starts now unparks this thread.
                self.is_parked.store(true, SeqCst);
                while sample() == now {
                    thread::park();
                }
                self.is_parked.store(false, SeqCst);
            }
            before = sample();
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
        let watchdog = StallWatchdog::start(1, runtime.handle().clone()).unwrap();
        let ((stalls, is_stalled), (heals, is_healed)) = (channel(), channel::<()>());
        let this = Arc::clone(&watchdog);
        let mut writer = served(&runtime, move |byte| {
            if byte == 1 {
                this.watch(0, || stalls.send(()).map(|()| is_healed.recv()).unwrap())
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
