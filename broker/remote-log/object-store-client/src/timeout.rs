//! The timeout of a request, which grows with the size of its body.

use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::{Instant, timeout};

use crate::error::{StoreError, StoreErrorKind};

/// Enough to fetch credentials and then delete 1,000 objects on a busy server.
const BASE_SECONDS: u64 = 30;
/// A transfer at this rate still completes, so a slow link makes progress instead of starting again forever.
const BYTES_PER_SECOND_MIN: u64 = 256 << 10;
/// Limits reads with an open range, whose size is unknown.
const TRANSFER_SECONDS_MAX: u64 = 90;
/// The timeout of a transfer grows to at most this multiple on a slow link.
const SLOWDOWN_MAX: u64 = 16;

/// Runs a request that transfers up to `size_bytes`.
pub(crate) async fn with_timeout<T>(
    size_bytes: u64,
    request: impl Future<Output = Result<T, StoreError>>,
) -> Result<T, StoreError> {
    within(BASE_SECONDS + transfer_seconds(size_bytes), request).await
}

/// The timeouts of transfers that share one link.
#[derive(Debug)]
pub(crate) struct Link {
    bytes_in_flight: AtomicU64,
    /// Grows with each timeout, so that even a link below the expected rate makes progress.
    slowdown: AtomicU64,
}

/// A transfer's part of [`Link::bytes_in_flight`].
struct Share<'a>(&'a Link, u64);

impl Drop for Share<'_> {
    fn drop(&mut self) {
        self.0.bytes_in_flight.fetch_sub(self.1, Ordering::Relaxed);
    }
}

impl Link {
    pub(crate) fn new() -> Self {
        Self {
            bytes_in_flight: AtomicU64::new(0),
            slowdown: AtomicU64::new(1),
        }
    }

    /// Like [`with_timeout`], but a large transfer also gets the time for those that run beside it.
    pub(crate) async fn transfer<T>(
        &self,
        size_bytes: u64,
        request: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        let own_seconds = transfer_seconds(size_bytes);
        if own_seconds == 0 {
            return within(BASE_SECONDS, request).await;
        }
        let share = Share(self, own_seconds * BYTES_PER_SECOND_MIN);
        self.bytes_in_flight.fetch_add(share.1, Ordering::Relaxed);
        let slowdown = self.slowdown.load(Ordering::Relaxed);
        let started = Instant::now();
        let mut request = pin!(request);
        let result = match timeout(Duration::from_secs(BASE_SECONDS), &mut request).await {
            Ok(result) => result,
            Err(_) => {
                let seconds = slowdown * transfer_seconds(self.bytes_in_flight.load(Ordering::Relaxed));
                let result = timeout(Duration::from_secs(seconds), request).await;
                result.unwrap_or_else(|_| {
                    self.slowdown
                        .fetch_max((2 * slowdown).min(SLOWDOWN_MAX), Ordering::Relaxed);
                    Err(timed_out(BASE_SECONDS + seconds))
                })
            }
        };
        if result.is_ok() && started.elapsed().as_secs() < own_seconds {
            self.slowdown.store(1, Ordering::Relaxed);
        }
        result
    }
}

fn transfer_seconds(size_bytes: u64) -> u64 {
    (size_bytes / BYTES_PER_SECOND_MIN).min(TRANSFER_SECONDS_MAX)
}

async fn within<T>(
    seconds: u64,
    request: impl Future<Output = Result<T, StoreError>>,
) -> Result<T, StoreError> {
    let result = timeout(Duration::from_secs(seconds), request).await;
    result.unwrap_or_else(|_| Err(timed_out(seconds)))
}

fn timed_out(seconds: u64) -> StoreError {
    let message = format!("the request timed out after {seconds} s; check the store and the network to it");
    StoreError::new(StoreErrorKind::TimedOut, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn succeeds(link: &Link, size_bytes: u64, seconds: u64) -> bool {
        let upload = async {
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            Ok(())
        };
        link.transfer(size_bytes, upload).await.is_ok()
    }

    #[tokio::test(start_paused = true)]
    async fn a_transfer_gets_the_time_for_those_that_share_its_link() {
        let link = Link::new();
        let together = futures::future::join_all((0..10).map(|_| succeeds(&link, 1 << 20, 45)));
        assert_eq!(together.await, [true; 10]);
        assert!(!succeeds(&link, 1 << 20, 45).await);
    }

    #[tokio::test(start_paused = true)]
    async fn a_transfer_below_the_expected_rate_succeeds_after_some_attempts() {
        let link = Link::new();
        let mut results = Vec::new();
        for seconds in [250, 250, 250, 1, 250] {
            results.push(succeeds(&link, 16 << 20, seconds).await);
        }
        assert_eq!(results, [false, false, true, true, false]);
    }
}
