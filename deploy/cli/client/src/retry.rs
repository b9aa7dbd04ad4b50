//! The CLI's retry policy: backoff, limit and progress messages.
//!
//! The caller decides which responses are retriable. A typical loop:
//!
//! ```text
//! let mut retry = Retry::every(BACKOFF).with_timeout(TIMEOUT);
//! loop {
//!     let response = …;
//!     if response is good || retry.is_exhausted() { return response }
//!     retry.backoff_with_reason(async || "why it is not ready yet").await;
//! }
//! ```

use std::time::Duration;

use cli_io::terminal::progress::WaitReporter;
use host::{Clock as _, OsClock};
use ids::Moment;
use tokio::time::sleep;

/// The default backoff. A leader election or a new topic takes a few retries.
pub const RETRY_BACKOFF: Duration = Duration::from_millis(100);

/// The state of a retry loop.
#[derive(Debug)]
pub struct Retry {
    backoff: Duration,
    backoff_max: Duration,
    limit: RetryLimit,
    /// Reports the wait to the user. `None` until there is a reason to wait.
    progress: Option<WaitReporter>,
}

#[derive(Debug)]
enum RetryLimit {
    Unlimited,
    Deadline(OsClock, Moment),
    Attempts(usize),
}

impl Retry {
    /// Retries forever with a fixed backoff.
    pub const fn every(backoff: Duration) -> Self {
        Self {
            backoff,
            backoff_max: backoff,
            limit: RetryLimit::Unlimited,
            progress: None,
        }
    }

    /// Doubles the backoff after each retry, up to `backoff_max`.
    pub const fn with_max_backoff(mut self, backoff_max: Duration) -> Self {
        self.backoff_max = backoff_max;
        self
    }

    /// Limits the number of retries.
    pub const fn max_retries(mut self, count: usize) -> Self {
        self.limit = RetryLimit::Attempts(count);
        self
    }

    /// Limits the total time, counted from this call.
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        let clock = OsClock::new();
        let end = clock.now().after(timeout);
        self.limit = RetryLimit::Deadline(clock, end);
        self.with_progress()
    }

    /// Starts the progress timer now instead of at the first reported reason.
    pub fn with_progress(mut self) -> Self {
        self.progress = Some(WaitReporter::start());
        self
    }

    /// Returns true if no retries are left, so the last response is final.
    pub fn is_exhausted(&self) -> bool {
        match &self.limit {
            RetryLimit::Unlimited => false,
            RetryLimit::Deadline(clock, end) => *end <= clock.now(),
            RetryLimit::Attempts(left) => *left == 0,
        }
    }

    /// Returns true if the next reason will be printed, so a caller with a cached reason should refresh it.
    pub fn is_report_due(&self) -> bool {
        self.progress.as_ref().is_some_and(WaitReporter::is_due)
    }

    /// Prints the reason for the wait if a progress message is due.
    pub fn report_waiting(&mut self, reason: &str) {
        self.progress
            .get_or_insert_with(WaitReporter::start)
            .maybe_report(reason);
    }

    /// Ends the current wait. The next reason starts a new one.
    pub fn reset_progress(&mut self) {
        self.progress = None;
    }

    /// Sleeps for the backoff.
    pub async fn backoff(&mut self) {
        if let RetryLimit::Attempts(left) = &mut self.limit {
            *left = left.saturating_sub(1);
        }
        sleep(self.backoff).await;
        self.backoff = (self.backoff * 2).min(self.backoff_max);
    }

    /// Sleeps for the backoff. Computes and prints `reason` only if a progress message is due.
    pub async fn backoff_with_reason(&mut self, reason: impl AsyncFnOnce() -> String) {
        let progress = self.progress.get_or_insert_with(WaitReporter::start);
        progress.maybe_report_with(reason).await;
        self.backoff().await;
    }

    /// Polls until the result is no longer pending or the retries are exhausted, and returns the last result. Prints no
    /// progress.
    pub async fn poll_while<T>(
        mut self,
        mut poll: impl AsyncFnMut() -> T,
        is_pending: impl Fn(&T) -> bool,
    ) -> T {
        loop {
            let result = poll().await;
            if !is_pending(&result) || self.is_exhausted() {
                return result;
            }
            self.backoff().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn poll_while_polls_once_more_than_max_retries() {
        let mut looks = 0;
        let count = async || {
            looks += 1;
            looks
        };
        let retry = Retry::every(Duration::ZERO).max_retries(8);
        assert_eq!(retry.poll_while(count, |_| true).await, 9);
        let retry = Retry::every(Duration::ZERO);
        assert_eq!(retry.poll_while(async || 1, |result| *result != 1).await, 1);
    }

    #[tokio::test]
    async fn backoff_doubles_up_to_the_maximum() {
        let short = Duration::from_micros(1);
        let mut growing = Retry::every(short).with_max_backoff(short * 3);
        let mut pauses = Vec::new();
        for _ in 0..4 {
            pauses.push(growing.backoff);
            growing.backoff().await;
        }
        assert_eq!(pauses, [short, short * 2, short * 3, short * 3]);
        let mut steady = Retry::every(short);
        steady.backoff().await;
        assert_eq!(steady.backoff, short);
    }

    #[test]
    fn retry_is_exhausted_after_its_timeout() {
        assert!(
            Retry::every(RETRY_BACKOFF)
                .with_timeout(Duration::ZERO)
                .is_exhausted()
        );
        assert!(
            !Retry::every(RETRY_BACKOFF)
                .with_timeout(Duration::from_secs(60))
                .is_exhausted()
        );
        assert!(!Retry::every(RETRY_BACKOFF).is_exhausted());
    }
}
