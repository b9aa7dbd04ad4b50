//! The values of one measurement over the last hour.

use std::collections::VecDeque;

/// The time that a series covers.
const RETENTION_SECONDS: u32 = 3600;
/// [`Series::push_thinned`] keeps every point for this long, and then one for each bucket.
const FULL_RESOLUTION_SECONDS: u32 = 120;
const BUCKET_SECONDS: u32 = 30;

/// A value at a time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Point {
    /// Seconds since 1970.
    pub seconds: u32,
    /// NaN if the value was unknown, so that a sum that includes it is unknown too.
    pub value: f32,
}

/// Points in the order of their times.
#[derive(Clone, Debug, Default)]
pub struct Series(VecDeque<Point>);

impl Series {
    /// Appends a value, and drops those older than an hour.
    pub fn push(&mut self, now_ms: i64, value: Option<f64>) {
        let seconds = u32::try_from(now_ms / 1000).unwrap_or_default();
        // This also keeps the order when the clock is set back.
        while self.0.pop_back_if(|last| seconds <= last.seconds).is_some() {}
        while self
            .0
            .pop_front_if(|first| seconds - first.seconds > RETENTION_SECONDS)
            .is_some()
        {}
        let value = value.map_or(f32::NAN, |value| value as f32);
        self.0.push_back(Point { seconds, value });
    }

    /// Like [`Series::push`], for the series that exist once per topic or group. Series that get their values at the
    /// same times keep the same times.
    pub fn push_thinned(&mut self, now_ms: i64, value: Option<f64>) {
        self.push(now_ms, value);
        let newest = self.0[self.0.len() - 1].seconds;
        let mut old = self
            .0
            .partition_point(|point| newest - point.seconds > FULL_RESOLUTION_SECONDS);
        while old > 1 {
            old -= 1;
            if self.0[old - 1].seconds / BUCKET_SECONDS == self.0[old].seconds / BUCKET_SECONDS {
                self.0.remove(old - 1);
            }
        }
    }

    /// Returns the points, oldest first.
    pub fn points(&self) -> impl Iterator<Item = Point> {
        self.0.iter().copied()
    }

    /// Returns the newest value, if it is known.
    pub fn latest(&self) -> Option<f64> {
        self.0
            .back()
            .map(|point| f64::from(point.value))
            .filter(|value| !value.is_nan())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thinned_series_covers_an_hour_with_few_points() {
        let mut series = Series::default();
        (0..10_000).for_each(|second| series.push_thinned(second * 1000, Some(second as f64)));

        let times: Vec<u32> = series.points().map(|point| point.seconds).collect();
        assert!(times.len() <= 240, "{}", times.len());
        assert!((6399..6430).contains(&times[0]), "{}", times[0]);
        assert!(times.ends_with(&Vec::from_iter(9880..10_000)));
        assert_eq!(series.latest(), Some(9999.0));
    }

    #[test]
    fn a_clock_that_is_set_back_replaces_the_later_points() {
        let mut series = Series::default();
        series.push(1000, Some(1.0));
        series.push(9000, Some(2.0));
        series.push(5000, None);

        assert_eq!(Vec::from_iter(series.points().map(|point| point.seconds)), [1, 5]);
        assert_eq!(series.latest(), None);
    }
}
