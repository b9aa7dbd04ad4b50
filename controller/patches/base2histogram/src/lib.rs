//! A replacement for the histogram that openraft uses for its batch sizes, with one bucket per power of two.
//!
//! The published crate of this name builds the tables for all sixteen precisions when the first histogram is created.
//! That costs 27 MB in every controller, for numbers that only openraft's `runtime-stats` feature shows. This crate has
//! only what openraft calls without that feature, and can be removed once the published crate builds only the table
//! that is used. This module must not be used by any other crate.
#![deny(clippy::unwrap_used)]

use std::fmt;
use std::marker::PhantomData;

/// A histogram of values by bit length.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Histogram<T = ()> {
    counts: [u64; 65],
    _label: PhantomData<T>,
}

impl<T> Default for Histogram<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T> Histogram<T> {
    /// Creates an empty histogram.
    #[must_use]
    pub fn new() -> Self {
        Self {
            counts: [0; 65],
            _label: PhantomData,
        }
    }

    /// Counts a value.
    pub fn record(&mut self, value: u64) {
        self.record_n(value, 1);
    }

    /// Counts a value `times` times.
    pub fn record_n(&mut self, value: u64, times: u64) {
        let count = &mut self.counts[(u64::BITS - value.leading_zeros()) as usize];
        *count = count.saturating_add(times);
    }

    /// Returns the sample count and percentiles.
    #[must_use]
    pub fn percentile_stats(&self) -> PercentileStats {
        let samples: u64 = self.counts.iter().sum();
        let above = |permille: u128| {
            let (requested, mut seen) = ((u128::from(samples) * permille).div_ceil(1000), 0);
            let bits = self.counts.iter().take_while(|count| {
                seen += u128::from(**count);
                seen < requested
            });
            u64::MAX.checked_shr(u64::BITS - bits.count() as u32).unwrap_or(0)
        };
        PercentileStats {
            samples,
            p50: above(500),
            p90: above(900),
            p99: above(990),
            p99_9: above(999),
        }
    }
}

/// Percentiles, each as the largest value of its bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PercentileStats {
    pub samples: u64,
    pub p50: u64,
    pub p90: u64,
    pub p99: u64,
    pub p99_9: u64,
}

impl fmt::Display for PercentileStats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n={} p50={} p99={}", self.samples, self.p50, self.p99)
    }
}

/// Histograms by name. Only `runtime-stats` would draw them.
#[derive(Clone, Debug, Default)]
pub struct AsciiChart(Vec<(String, Histogram)>);

impl AsciiChart {
    /// Creates an empty chart.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a histogram.
    #[must_use]
    pub fn add(mut self, name: &str, histogram: Histogram) -> Self {
        self.0.push((name.to_owned(), histogram));
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentile_is_the_upper_bound_of_its_bucket() {
        let mut sizes = Histogram::<()>::new();
        assert_eq!(sizes.percentile_stats().to_string(), "n=0 p50=0 p99=0");
        sizes.record_n(5, 98);
        sizes.record(100);
        sizes.record(u64::MAX);
        let stats = sizes.percentile_stats();
        assert_eq!(
            (stats.samples, stats.p50, stats.p99, stats.p99_9),
            (100, 7, 127, u64::MAX)
        );
    }
}
