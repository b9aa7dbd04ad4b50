//! Reads files for a request, so that a slow disk delays only the requests that need it.

use tokio::sync::Semaphore;

/// The reads that may wait for a disk at once. Tokio has 512 blocking threads, and the rest keep the network threads running.
static READERS: Semaphore = Semaphore::const_new(256);

/// Runs `read` on this network thread if the page cache has all that it needs. Otherwise runs it again as in [`blocking`].
pub async fn run<T>(mut read: impl FnMut() -> T) -> T {
    if let Some(result) = host::without_waiting(&mut read) {
        return result;
    }
    // Boxed, so that the future of every read does not have room for this rare case.
    Box::pin(blocking(read)).await
}

/// Runs `read` after another thread has taken over as network thread. The caller must hold no lock.
pub async fn blocking<T>(read: impl FnOnce() -> T) -> T {
    let _permit = READERS.acquire().await.expect("the semaphore is never closed");
    task::block_in_place(read)
}
