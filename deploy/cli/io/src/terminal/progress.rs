//! Reports what a command is waiting for: first after a few seconds, then rarely. A silent command looks hung, and
//! frequent messages get ignored.

use std::cell::Cell;
use std::time::Duration;

use host::{Clock as _, OsClock};
use ids::Moment;
use tokio::time::sleep;

use super::eprint;

/// The delay before the first report. Normal responses arrive sooner, including that of a new group, which waits 3 s
/// for more members.
const FIRST_REPORT_DELAY: Duration = Duration::from_secs(4);

/// The interval between later reports.
const REPORT_INTERVAL: Duration = Duration::from_secs(60);

thread_local! {
    static IS_SILENT: Cell<bool> = const { Cell::new(false) };
}

/// Turns off the progress messages of this thread, because its work is not what the user at the terminal waits for.
pub fn silence_this_thread() {
    IS_SILENT.set(true);
}

/// Rate-limits the progress messages of one wait.
#[derive(Debug)]
pub struct WaitReporter {
    clock: OsClock,
    due: Moment,
}

impl WaitReporter {
    /// Starts the timer.
    pub fn start() -> Self {
        let clock = OsClock::new();
        Self {
            due: clock.now().after(FIRST_REPORT_DELAY),
            clock,
        }
    }

    /// Prints `reason` if a report is due.
    pub fn maybe_report(&mut self, reason: &str) {
        if self.take_due(self.clock.now()) {
            print_waiting(reason);
        }
    }

    /// Computes and prints `reason` only if a report is due.
    pub async fn maybe_report_with(&mut self, reason: impl AsyncFnOnce() -> String) {
        if self.take_due(self.clock.now()) {
            print_waiting(&reason().await);
        }
    }

    /// Returns true if a report is due.
    pub fn is_due(&self) -> bool {
        self.due <= self.clock.now()
    }

    /// Runs `work`, and prints `reason` whenever a report is due.
    pub async fn report_during<T>(mut self, reason: impl Fn() -> String, work: impl Future<Output = T>) -> T {
        tokio::pin!(work);
        loop {
            tokio::select! {
                done = &mut work => return done,
                () = sleep(self.due.since(self.clock.now())) => self.maybe_report(&reason()),
            }
        }
    }

    /// Returns true if a report is due, and schedules the next one.
    fn take_due(&mut self, now: Moment) -> bool {
        let is_due = self.due <= now;
        if is_due {
            self.due = now.after(REPORT_INTERVAL);
        }
        is_due
    }
}

fn print_waiting(reason: &str) {
    if !IS_SILENT.get() {
        eprint(&format!("waiting: {reason}"));
    }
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
