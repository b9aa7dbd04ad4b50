//! Rates and means over the last 30 to 60 seconds, for metrics that Kafka exports in that form instead of as counters.

use std::time::Duration;

use ids::Moment;
use parking_lot::Mutex;

const WINDOW: Duration = Duration::from_secs(30);

/// The samples of the current and the previous window.
#[derive(Debug, Default)]
pub struct WindowedStats(Mutex<[Window; 2]>);

#[derive(Clone, Copy, Debug, Default)]
struct Window {
    /// The index of the window on the clock.
    number: u64,
    count: u32,
    sum: f64,
    max: f64,
}

/// Statistics over the recent samples; all 0 if there are none.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct WindowSummary {
    pub per_second: f64,
    pub mean: f64,
    pub max: f64,
}

/// Returns the index of the current window, and the time elapsed in it.
fn window_at(now: Moment) -> (u64, Duration) {
    let length = WINDOW.as_nanos() as u64;
    (
        now.as_nanos() / length,
        Duration::from_nanos(now.as_nanos() % length),
    )
}

impl WindowedStats {
    /// Records a sample.
    pub fn record(&self, now: Moment, amount: f64) {
        let (number, _) = window_at(now);
        let window = &mut self.0.lock()[(number % 2) as usize];
        if window.number != number {
            *window = Window {
                number,
                ..Window::default()
            };
        }
        window.count += 1;
        window.sum += amount;
        window.max = window.max.max(amount);
    }

    /// Summarizes the last two windows.
    pub fn summary(&self, now: Moment) -> WindowSummary {
        let (number, running) = window_at(now);
        let mut count = 0;
        let mut sum = 0.0;
        let mut max = 0.0;
        for window in self.0.lock().iter().filter(|window| number <= window.number + 1) {
            count += window.count;
            sum += window.sum;
            max = window.max.max(max);
        }
        WindowSummary {
            per_second: sum / (WINDOW + running).as_secs_f64(),
            mean: sum / f64::from(count.max(1)),
            max,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn samples_older_than_two_windows_are_ignored() {
        let at = |seconds: u64| Moment::from_nanos(seconds * 1_000_000_000);
        let recent = WindowedStats::default();
        for (second, amount) in [(5, 1_000.0), (35, 60.0), (65, 20.0)] {
            recent.record(at(second), amount);
        }
        let (per_second, mean, max) = (2.0, 40.0, 60.0);
        assert_eq!(
            recent.summary(at(70)),
            WindowSummary {
                per_second,
                mean,
                max
            }
        );
        assert_eq!(recent.summary(at(120)), WindowSummary::default());
    }
}
