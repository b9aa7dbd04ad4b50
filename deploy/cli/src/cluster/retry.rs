//! The one way in which this command asks again: after which pause, until when, and what a person is told meanwhile.
//!
//! What an answer means is for whoever asks. A loop looks like this:
//!
//! ```text
//! let mut again = Again::every(PAUSE).within(LIMIT);
//! loop {
//!     let answer = …;
//!     if answer is good || again.is_over() { return answer }
//!     again.after(async || "why it is not there yet").await;
//! }
//! ```

use std::time::Duration;

use host::{Clock as _, OsClock};
use ids::Moment;
use tokio::time::sleep;

use crate::terminal::progress::WaitReporter;

/// The usual pause. An election, or a topic that was just made, takes a few of them.
pub const RETRY_BACKOFF: Duration = Duration::from_millis(100);

/// Something that is asked for again and again.
#[derive(Debug)]
pub struct Retry {
    backoff: Duration,
    backoff_max: Duration,
    limit: RetryLimit,
    /// What a person waits for. Nothing as long as no reason to wait came up.
    progress: Option<WaitReporter>,
}

#[derive(Debug)]
enum RetryLimit {
    Unlimited,
    Deadline(OsClock, Moment),
    Attempts(usize),
}

impl Retry {
    /// After such a pause each time, without end.
    pub const fn every(backoff: Duration) -> Self {
        Self {
            backoff,
            backoff_max: backoff,
            limit: RetryLimit::Unlimited,
            progress: None,
        }
    }

    /// With twice the pause each time, up to this one.
    pub const fn with_max_backoff(mut self, backoff_max: Duration) -> Self {
        self.backoff_max = backoff_max;
        self
    }

    /// At most so many times.
    pub const fn max_retries(mut self, count: usize) -> Self {
        self.limit = RetryLimit::Attempts(count);
        self
    }

    /// For so long at most, from now on.
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        let clock = OsClock::new();
        let end = clock.now().after(timeout);
        self.limit = RetryLimit::Deadline(clock, end);
        self.with_progress()
    }

    /// A person waits from now on, and not only from the first reason on.
    pub fn with_progress(mut self) -> Self {
        self.progress = Some(WaitReporter::start());
        self
    }

    /// Whether it is not to be asked again: what came last is the answer.
    pub fn is_exhausted(&self) -> bool {
        match &self.limit {
            RetryLimit::Unlimited => false,
            RetryLimit::Deadline(clock, end) => *end <= clock.now(),
            RetryLimit::Attempts(left) => *left == 0,
        }
    }

    /// Whether the next reason will be told, for whoever knows an older one.
    pub fn is_report_due(&self) -> bool {
        self.progress.as_ref().is_some_and(WaitReporter::is_due)
    }

    /// It is waited for, for this reason, which is told when it is time to.
    pub fn report_waiting(&mut self, reason: &str) {
        self.progress
            .get_or_insert_with(WaitReporter::start)
            .maybe_report(reason);
    }

    /// Nothing is waited for any more. The next reason begins another wait.
    pub fn reset_progress(&mut self) {
        self.progress = None;
    }

    /// Lets the pause pass.
    pub async fn backoff(&mut self) {
        if let RetryLimit::Attempts(left) = &mut self.limit {
            *left = left.saturating_sub(1);
        }
        sleep(self.backoff).await;
        self.backoff = (self.backoff * 2).min(self.backoff_max);
    }

    /// Lets the pause pass, for this reason: it is looked for only when it is time to tell it.
    pub async fn backoff_with_reason(&mut self, reason: impl AsyncFnOnce() -> String) {
        let progress = self.progress.get_or_insert_with(WaitReporter::start);
        progress.maybe_report_with(reason).await;
        self.backoff().await;
    }

    /// What is seen at the first look that leaves nothing open, or at the last one. Nobody is told of it.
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
