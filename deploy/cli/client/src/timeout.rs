//! A timeout that does not blame the cluster for the time in which this thread could not run.
//!
//! The console makes about twenty connections at a time on one thread, and each takes several round trips. On a busy
//! machine, its own handshakes use up a deadline on the clock although every broker responds at once. So this timeout
//! counts ticks, as Raft does: a late tick still counts as one, and the thread handles all pending IO between two ticks.

use std::time::Duration;

use tokio::time::error::Elapsed;

/// A timeout of one second then allows ten round trips, however late the thread runs.
const TICK: Duration = Duration::from_millis(100);

/// Like [`tokio::time::timeout`], but later by the time for which this thread was stalled.
pub fn timeout<F: Future>(limit: Duration, future: F) -> impl Future<Output = Result<F::Output, Elapsed>> {
    let mut future = Box::pin(future);
    async move {
        let mut remaining = limit;
        loop {
            let result = tokio::time::timeout(remaining.min(TICK), &mut future).await;
            remaining = remaining.saturating_sub(TICK);
            if result.is_ok() || remaining.is_zero() {
                return result;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use tokio::time::{Instant, advance, sleep};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn silence_times_out_at_the_limit() {
        let (started, limit) = (Instant::now(), Duration::from_millis(5_250));
        assert!(timeout(limit, pending::<()>()).await.is_err());
        assert_eq!(started.elapsed(), limit);
    }

    #[tokio::test(start_paused = true)]
    async fn a_stall_between_two_round_trips_is_no_timeout() {
        let handshake = async {
            sleep(Duration::from_millis(1)).await;
            advance(Duration::from_mins(1)).await;
            sleep(Duration::from_millis(1)).await;
        };
        assert!(timeout(Duration::from_secs(5), handshake).await.is_ok());
    }
}
