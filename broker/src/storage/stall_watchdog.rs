//! The lookout: a thread of the network that writes for an idle lane may meet a disk that stalls, and must hold nobody else up.
//!
//! The runtime has more threads than there are lanes, but those that sleep do not know that the one which watched the sockets is
//! gone. So the lookout wakes another when a write takes long. It sleeps itself while nobody writes. Must not: cost a write more
//! than a few additions.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, OnceLock};
use std::thread::{self, Thread};
use std::time::Duration;

use tokio::runtime::Handle;

use crate::critical_task;

/// Between two looks. Other connections wait twice that at most.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// What the lookout sees.
#[derive(Debug)]
pub struct StallWatchdog {
    /// For each lane, how often a write began or ended: odd during one.
    counters: Box<[WriteCounter]>,
    is_parked: AtomicBool,
    thread: OnceLock<Thread>,
}

/// Each in a line of the processor's cache of its own.
#[derive(Debug, Default)]
#[repr(align(64))]
struct WriteCounter(AtomicU64);

impl StallWatchdog {
    /// Looks after so many lanes, for the threads of this runtime.
    ///
    /// # Errors
    /// When the system gives no thread.
    pub fn start(lanes: usize, network: Handle) -> std::io::Result<Arc<StallWatchdog>> {
        let watchdog = StallWatchdog::without_thread(lanes);
        let this = Arc::clone(&watchdog);
        critical_task::spawn_thread("lookout".to_owned(), "lookout", move || this.run(&network))?;
        Ok(watchdog)
    }

    /// One without its thread.
    pub(super) fn without_thread(lanes: usize) -> Arc<StallWatchdog> {
        Arc::new(StallWatchdog {
            counters: (0..lanes).map(|_| WriteCounter::default()).collect(),
            is_parked: AtomicBool::new(false),
            thread: OnceLock::new(),
        })
    }

    /// Writes for this lane, under its eyes.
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
                // A task from outside wakes a thread that sleeps, which then finds that nobody watches the sockets.
                drop(network.spawn(async {}));
            } else if now == before {
                // Said first, looked at second: whoever begins from here on wakes it.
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

    /// A connection whose other end does this with each byte, and then sends it back.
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
