//! Rates and means of the last 30 to 60 seconds, for what Kafka shows so instead of as a counter.

use std::time::Duration;

use ids::Moment;
use parking_lot::Mutex;

const WINDOW: Duration = Duration::from_secs(30);

/// What was noted in the window that runs, and in the one before.
#[derive(Debug, Default)]
pub struct Recent(Mutex<[Window; 2]>);

#[derive(Clone, Copy, Debug, Default)]
struct Window {
    /// Which one of the clock's.
    number: u64,
    count: u32,
    sum: f64,
    most: f64,
}

/// What that comes to; all 0 where nothing was noted.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Lately {
    /// The sum, by seconds.
    pub each_second: f64,
    /// The sum, by notes.
    pub mean: f64,
    /// The largest note.
    pub most: f64,
}

/// The window that runs, and for how long.
fn place(now: Moment) -> (u64, Duration) {
    let length = WINDOW.as_nanos() as u64;
    (
        now.as_nanos() / length,
        Duration::from_nanos(now.as_nanos() % length),
    )
}

impl Recent {
    /// Notes an amount.
    pub fn note(&self, now: Moment, amount: f64) {
        let (number, _) = place(now);
        let window = &mut self.0.lock()[(number % 2) as usize];
        if window.number != number {
            *window = Window {
                number,
                ..Window::default()
            };
        }
        window.count += 1;
        window.sum += amount;
        window.most = window.most.max(amount);
    }

    /// How it was lately.
    pub fn look(&self, now: Moment) -> Lately {
        let (number, running) = place(now);
        let (mut count, mut sum, mut most) = (0, 0.0, 0.0);
        for window in self.0.lock().iter().filter(|window| number <= window.number + 1) {
            count += window.count;
            sum += window.sum;
            most = window.most.max(most);
        }
        Lately {
            each_second: sum / (WINDOW + running).as_secs_f64(),
            mean: sum / f64::from(count.max(1)),
            most,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_older_than_two_windows_does_not_count() {
        let at = |seconds: u64| Moment::from_nanos(seconds * 1_000_000_000);
        let recent = Recent::default();
        for (second, amount) in [(5, 1_000.0), (35, 60.0), (65, 20.0)] {
            recent.note(at(second), amount);
        }
        let (each_second, mean, most) = (2.0, 40.0, 60.0);
        assert_eq!(
            recent.look(at(70)),
            Lately {
                each_second,
                mean,
                most
            }
        );
        assert_eq!(recent.look(at(120)), Lately::default());
    }
}
