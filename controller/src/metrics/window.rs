//! Rates and means of the last 30 to 60 seconds, for what Kafka shows so instead of as a counter.

use std::time::Duration;

use ids::Moment;
use parking_lot::Mutex;

const WINDOW: Duration = Duration::from_secs(30);

/// What was noted in the window that runs, and in the one before.
#[derive(Debug, Default)]
pub struct WindowedStats(Mutex<[Window; 2]>);

#[derive(Clone, Copy, Debug, Default)]
struct Window {
    /// Which one of the clock's.
    number: u64,
    count: u32,
    sum: f64,
    max: f64,
}

/// What that comes to; all 0 where nothing was noted.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct WindowSummary {
    /// The sum, by seconds.
    pub per_second: f64,
    /// The sum, by notes.
    pub mean: f64,
    /// The largest note.
    pub max: f64,
}

/// The window that runs, and for how long.
fn window_at(now: Moment) -> (u64, Duration) {
    let length = WINDOW.as_nanos() as u64;
    (
        now.as_nanos() / length,
        Duration::from_nanos(now.as_nanos() % length),
    )
}

impl WindowedStats {
    /// Notes an amount.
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

    /// How it was lately.
    pub fn summary(&self, now: Moment) -> WindowSummary {
        let (number, running) = window_at(now);
        let (mut count, mut sum, mut max) = (0, 0.0, 0.0);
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
