//! Latency histograms and quantiles.

use hdrhistogram::Histogram;
use serde::Serialize;

/// The largest recorded latency. Histograms keep three significant digits from a microsecond to a minute.
const LATENCY_MAX_NS: u64 = 60_000_000_000;

/// Latencies in ns, with three significant digits.
#[derive(Debug, Clone)]
pub struct LatencyHistogram(Histogram<u64>);

impl Default for LatencyHistogram {
    fn default() -> Self {
        Self(
            Histogram::new_with_bounds(1_000, LATENCY_MAX_NS, 3).expect("the histogram bounds must be valid"),
        )
    }
}

impl LatencyHistogram {
    /// Records a latency in ns, capped at the maximum.
    pub fn record(&mut self, ns: u64) {
        self.0.saturating_record(ns);
    }

    /// Adds the values of another histogram.
    pub fn merge(&mut self, other: &Self) {
        self.0
            .add(&other.0)
            .expect("all histograms must have the same bounds");
    }

    /// Returns the standard quantiles, or `None` if the histogram is empty.
    pub fn quantiles(&self) -> Option<Quantiles> {
        let at = |quantile| self.0.value_at_quantile(quantile) as f64 / 1e6;
        (!self.0.is_empty()).then(|| Quantiles {
            p50_ms: at(0.5),
            p99_ms: at(0.99),
            p999_ms: at(0.999),
            max_ms: self.0.max() as f64 / 1e6,
        })
    }
}

/// Latency quantiles in ms.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct Quantiles {
    pub p50_ms: f64,
    pub p99_ms: f64,
    pub p999_ms: f64,
    pub max_ms: f64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_cover_merged_histograms() {
        let (mut item, mut other) = (LatencyHistogram::default(), LatencyHistogram::default());
        assert_eq!(item.quantiles(), None);
        (1..=900).for_each(|ms| item.record(ms * 1_000_000));
        (901..=1000).for_each(|ms| other.record(ms * 1_000_000));
        item.merge(&other);
        let quantiles = item.quantiles().unwrap();
        assert!((499.0..=502.0).contains(&quantiles.p50_ms), "{quantiles:?}");
        assert!((989.0..=992.0).contains(&quantiles.p99_ms), "{quantiles:?}");
        assert!((999.0..=1001.0).contains(&quantiles.max_ms), "{quantiles:?}");
    }
}
