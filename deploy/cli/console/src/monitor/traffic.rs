//! Turns the brokers' counters into the cluster's throughput and Produce latency over time.

use std::collections::BTreeMap;

use grpc::v1::TrafficTotals;

use super::series::Series;

/// The traffic of the whole cluster. Rates are per second.
#[derive(Debug, Default)]
pub struct TrafficHistory {
    pub records_in: Series,
    pub bytes_in: Series,
    pub bytes_out: Series,
    pub errors: Series,
    pub produce_p50_ms: Series,
    pub produce_p99_ms: Series,
    previous: BTreeMap<i32, TrafficTotals>,
    previous_ms: i64,
}

impl TrafficHistory {
    /// Adds a sample from the brokers that responded.
    pub fn record(&mut self, now_ms: i64, totals: BTreeMap<i32, TrafficTotals>) {
        let seconds = (now_ms - self.previous_ms) as f64 / 1000.0;
        let increases = totals
            .iter()
            .filter_map(|(broker, now)| increase(self.previous.get(broker)?, now));
        let sum = if seconds > 0.0 {
            increases.reduce(add)
        } else {
            None
        };
        let rate =
            |count: fn(&TrafficTotals) -> u64| sum.as_ref().map(|totals| count(totals) as f64 / seconds);
        let latency = |fraction| {
            sum.as_ref()
                .map(|totals| observe::quantile_ms(&totals.produce_latency_buckets, fraction))
        };
        self.records_in.push(now_ms, rate(|totals| totals.records_in));
        self.bytes_in.push(now_ms, rate(|totals| totals.bytes_in));
        self.bytes_out.push(now_ms, rate(|totals| totals.bytes_out));
        self.errors.push(now_ms, rate(|totals| totals.errors));
        self.produce_p50_ms.push(now_ms, latency(0.5));
        self.produce_p99_ms.push(now_ms, latency(0.99));
        self.previous = totals;
        self.previous_ms = now_ms;
    }
}

/// Returns `None` if a counter has decreased, because the broker has restarted.
fn increase(before: &TrafficTotals, now: &TrafficTotals) -> Option<TrafficTotals> {
    combine(now, before, u64::checked_sub)
}

fn add(one: TrafficTotals, other: TrafficTotals) -> TrafficTotals {
    combine(&one, &other, u64::checked_add).unwrap_or(one)
}

fn combine(
    one: &TrafficTotals,
    other: &TrafficTotals,
    operation: fn(u64, u64) -> Option<u64>,
) -> Option<TrafficTotals> {
    let bucket =
        |totals: &TrafficTotals, index| totals.produce_latency_buckets.get(index).copied().unwrap_or(0);
    let count = one
        .produce_latency_buckets
        .len()
        .max(other.produce_latency_buckets.len());
    let buckets = (0..count).map(|index| operation(bucket(one, index), bucket(other, index)));
    Some(TrafficTotals {
        records_in: operation(one.records_in, other.records_in)?,
        bytes_in: operation(one.bytes_in, other.bytes_in)?,
        bytes_out: operation(one.bytes_out, other.bytes_out)?,
        errors: operation(one.errors, other.errors)?,
        produce_latency_buckets: buckets.collect::<Option<_>>()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn totals(records_in: u64, buckets: &[u64]) -> TrafficTotals {
        TrafficTotals {
            records_in,
            produce_latency_buckets: buckets.to_vec(),
            ..TrafficTotals::default()
        }
    }

    #[test]
    fn rates_and_quantiles_cover_the_interval_and_skip_a_restarted_broker() {
        let mut history = TrafficHistory::default();
        history.record(
            1000,
            [
                (1, totals(100, &[1000, 0, 0])),
                (2, totals(0, &[])),
                (3, totals(900, &[])),
            ]
            .into(),
        );
        assert_eq!(history.records_in.latest(), None);

        history.record(
            3000,
            [
                (1, totals(120, &[1000, 9, 0])),
                (2, totals(40, &[0, 0, 1])),
                (3, totals(5, &[])),
            ]
            .into(),
        );

        assert_eq!(history.records_in.latest(), Some(30.0));
        let micros = |series: &Series| series.latest().map(|ms| (ms * 1000.0).round());
        assert_eq!(
            (micros(&history.produce_p50_ms), micros(&history.produce_p99_ms)),
            (Some(2.0), Some(3.0))
        );
    }
}
