//! What a command waits for, told after a few seconds and then rarely: who waits in silence looks dead, and who speaks all
//! the time is not listened to.

use std::time::Duration;

use host::{Clock as _, OsClock};
use ids::Moment;
use tokio::time::sleep;

use super::eprint;

/// After how long it is told first: what is on its way comes sooner, also the answer of a new group, which waits 3 s for
/// more members.
const FIRST_REPORT_DELAY: Duration = Duration::from_secs(4);

/// After how long it is told again.
const REPORT_INTERVAL: Duration = Duration::from_secs(60);

/// A wait for something.
#[derive(Debug)]
pub struct WaitReporter {
    clock: OsClock,
    due: Moment,
}

impl WaitReporter {
    /// Begins now.
    pub fn start() -> Self {
        let clock = OsClock::new();
        Self {
            due: clock.now().after(FIRST_REPORT_DELAY),
            clock,
        }
    }

    /// It goes on, for this reason, which is told when it is time to.
    pub fn maybe_report(&mut self, reason: &str) {
        if self.take_due(self.clock.now()) {
            print_waiting(reason);
        }
    }

    /// It goes on, for a reason that is looked for only when it is time to tell it.
    pub async fn maybe_report_with(&mut self, reason: impl AsyncFnOnce() -> String) {
        if self.take_due(self.clock.now()) {
            print_waiting(&reason().await);
        }
    }

    /// Whether it is time to tell.
    pub fn is_due(&self) -> bool {
        self.due <= self.clock.now()
    }

    /// What comes of `work`. As long as nothing does, the reason is told when it is time to.
    pub async fn report_during<T>(mut self, reason: impl Fn() -> String, work: impl Future<Output = T>) -> T {
        tokio::pin!(work);
        loop {
            tokio::select! {
                done = &mut work => return done,
                () = sleep(self.due.since(self.clock.now())) => self.maybe_report(&reason()),
            }
        }
    }

    /// Whether it is time to tell, which is then done.
    fn take_due(&mut self, now: Moment) -> bool {
        let is_due = self.due <= now;
        if is_due {
            self.due = now.after(REPORT_INTERVAL);
        }
        is_due
    }
}

fn print_waiting(reason: &str) {
    eprint(&format!("waiting: {reason}"));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reason_is_reported_after_a_few_seconds_and_then_once_a_minute() {
        let mut waiting = WaitReporter::start();
        let begin = waiting.clock.now();
        let reported: Vec<u64> = (0..200)
            .filter(|second| waiting.take_due(begin.after(Duration::from_secs(*second))))
            .collect();
        assert_eq!(reported.len(), 4, "{reported:?}");
        assert!(4 <= reported[0] && reported[0] <= 5, "{reported:?}");
        assert!(
            reported.windows(2).all(|pair| pair[1] - pair[0] == 60),
            "{reported:?}"
        );
    }
}
