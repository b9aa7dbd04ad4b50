//! What a command waits for, told after a few seconds and then rarely: who waits in silence looks dead, and who speaks all
//! the time is not listened to.

use std::time::Duration;

use host::{Clock as _, OsClock};
use ids::Moment;
use tokio::time::sleep;

use super::tell;

/// After how long it is told first: what is on its way comes sooner, also the answer of a new group, which waits 3 s for
/// more members.
const FIRST: Duration = Duration::from_secs(4);

/// After how long it is told again.
const AGAIN: Duration = Duration::from_secs(60);

/// A wait for something.
#[derive(Debug)]
pub struct Waiting {
    clock: OsClock,
    due: Moment,
}

impl Waiting {
    /// Begins now.
    pub fn begin() -> Self {
        let clock = OsClock::new();
        Self {
            due: clock.now().after(FIRST),
            clock,
        }
    }

    /// It goes on, for this reason, which is told when it is time to.
    pub fn still(&mut self, why: &str) {
        if self.counts_as_told_at(self.clock.now()) {
            told(why);
        }
    }

    /// It goes on, for a reason that is looked for only when it is time to tell it.
    pub async fn still_for(&mut self, why: impl AsyncFnOnce() -> String) {
        if self.counts_as_told_at(self.clock.now()) {
            told(&why().await);
        }
    }

    /// Whether it is time to tell.
    pub fn is_due(&self) -> bool {
        self.due <= self.clock.now()
    }

    /// What comes of `work`. As long as nothing does, the reason is told when it is time to.
    pub async fn during<T>(mut self, why: impl Fn() -> String, work: impl Future<Output = T>) -> T {
        tokio::pin!(work);
        loop {
            tokio::select! {
                done = &mut work => return done,
                () = sleep(self.due.since(self.clock.now())) => self.still(&why()),
            }
        }
    }

    /// Whether it is time to tell, which is then done.
    fn counts_as_told_at(&mut self, now: Moment) -> bool {
        let is_due = self.due <= now;
        if is_due {
            self.due = now.after(AGAIN);
        }
        is_due
    }
}

fn told(why: &str) {
    tell(&format!("waiting: {why}"));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_is_told_after_a_few_seconds_and_then_once_a_minute() {
        let mut waiting = Waiting::begin();
        let begin = waiting.clock.now();
        let told: Vec<u64> = (0..200)
            .filter(|second| waiting.counts_as_told_at(begin.after(Duration::from_secs(*second))))
            .collect();
        assert_eq!(told.len(), 4, "{told:?}");
        assert!(4 <= told[0] && told[0] <= 5, "{told:?}");
        assert!(told.windows(2).all(|pair| pair[1] - pair[0] == 60), "{told:?}");
    }
}
