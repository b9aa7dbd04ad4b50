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

use crate::terminal::waiting::Waiting;

/// The usual pause. An election, or a topic that was just made, takes a few of them.
pub const PAUSE: Duration = Duration::from_millis(100);

/// Something that is asked for again and again.
#[derive(Debug)]
pub struct Again {
    pause: Duration,
    pause_max: Duration,
    end: End,
    /// What a person waits for. Nothing as long as no reason to wait came up.
    waiting: Option<Waiting>,
}

#[derive(Debug)]
enum End {
    Never,
    At(OsClock, Moment),
    AfterPauses(usize),
}

impl Again {
    /// After such a pause each time, without end.
    pub const fn every(pause: Duration) -> Self {
        Self {
            pause,
            pause_max: pause,
            end: End::Never,
            waiting: None,
        }
    }

    /// With twice the pause each time, up to this one.
    pub const fn slower_up_to(mut self, pause_max: Duration) -> Self {
        self.pause_max = pause_max;
        self
    }

    /// At most so many times.
    pub const fn times(mut self, count: usize) -> Self {
        self.end = End::AfterPauses(count);
        self
    }

    /// For so long at most, from now on.
    pub fn within(mut self, limit: Duration) -> Self {
        let clock = OsClock::new();
        let end = clock.now().after(limit);
        self.end = End::At(clock, end);
        self.begun()
    }

    /// A person waits from now on, and not only from the first reason on.
    pub fn begun(mut self) -> Self {
        self.waiting = Some(Waiting::begin());
        self
    }

    /// Whether it is not to be asked again: what came last is the answer.
    pub fn is_over(&self) -> bool {
        match &self.end {
            End::Never => false,
            End::At(clock, end) => *end <= clock.now(),
            End::AfterPauses(left) => *left == 0,
        }
    }

    /// Whether the next reason will be told, for whoever knows an older one.
    pub fn is_due(&self) -> bool {
        self.waiting.as_ref().is_some_and(Waiting::is_due)
    }

    /// It is waited for, for this reason, which is told when it is time to.
    pub fn still(&mut self, why: &str) {
        self.waiting.get_or_insert_with(Waiting::begin).still(why);
    }

    /// Nothing is waited for any more. The next reason begins another wait.
    pub fn is_well(&mut self) {
        self.waiting = None;
    }

    /// Lets the pause pass.
    pub async fn pause(&mut self) {
        if let End::AfterPauses(left) = &mut self.end {
            *left = left.saturating_sub(1);
        }
        sleep(self.pause).await;
        self.pause = (self.pause * 2).min(self.pause_max);
    }

    /// Lets the pause pass, for this reason: it is looked for only when it is time to tell it.
    pub async fn after(&mut self, why: impl AsyncFnOnce() -> String) {
        let waiting = self.waiting.get_or_insert_with(Waiting::begin);
        waiting.still_for(why).await;
        self.pause().await;
    }

    /// What is seen at the first look that leaves nothing open, or at the last one. Nobody is told of it.
    pub async fn settled<T>(mut self, mut look: impl AsyncFnMut() -> T, is_open: impl Fn(&T) -> bool) -> T {
        loop {
            let seen = look().await;
            if !is_open(&seen) || self.is_over() {
                return seen;
            }
            self.pause().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn what_stays_open_is_looked_at_once_more_than_there_are_pauses() {
        let mut looks = 0;
        let count = async || {
            looks += 1;
            looks
        };
        let again = Again::every(Duration::ZERO).times(8);
        assert_eq!(again.settled(count, |_| true).await, 9);
        let again = Again::every(Duration::ZERO);
        assert_eq!(again.settled(async || 1, |seen| *seen != 1).await, 1);
    }

    #[tokio::test]
    async fn a_pause_grows_up_to_its_limit_where_it_may() {
        let short = Duration::from_micros(1);
        let mut growing = Again::every(short).slower_up_to(short * 3);
        let mut pauses = Vec::new();
        for _ in 0..4 {
            pauses.push(growing.pause);
            growing.pause().await;
        }
        assert_eq!(pauses, [short, short * 2, short * 3, short * 3]);
        let mut steady = Again::every(short);
        steady.pause().await;
        assert_eq!(steady.pause, short);
    }

    #[test]
    fn a_time_that_is_over_ends_it() {
        assert!(Again::every(PAUSE).within(Duration::ZERO).is_over());
        assert!(!Again::every(PAUSE).within(Duration::from_secs(60)).is_over());
        assert!(!Again::every(PAUSE).is_over());
    }
}
