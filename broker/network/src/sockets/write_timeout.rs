//! The timeout for a peer that does not read.
//!
//! This module must not send.

use std::io;
use std::time::Duration;

use super::memory_pool::MemoryPool;

/// The limits on how long a write may block.
#[derive(Clone, Copy)]
pub struct WriteTimeout<'a> {
    pub(super) idle: Option<Duration>,
    pub(super) memory_pool: Option<&'a MemoryPool>,
}

impl WriteTimeout<'_> {
    /// Runs a write, and fails with `TimedOut` if the peer does not read in time.
    pub async fn run<T>(self, write: impl Future<Output = io::Result<T>>) -> io::Result<T> {
        tokio::select! {
            biased;
            write = write => write,
            () = task::sleep_or_pending(self.idle) => Err(io::ErrorKind::TimedOut.into()),
            () = self.pool_contended() => Err(io::ErrorKind::TimedOut.into()),
        }
    }

    /// Completes when others wait for the memory that this connection holds.
    async fn pool_contended(self) {
        match self.memory_pool {
            Some(pool) => loop {
                task::sleep(pool.stall_timeout()).await;
                if pool.has_waiters() {
                    return;
                }
            },
            None => std::future::pending().await,
        }
    }
}
