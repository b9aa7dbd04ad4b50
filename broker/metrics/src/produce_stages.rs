//! Splits the time from the first byte of a Produce to its acknowledgement into stages.
//!
//! Kafka's split (see [`super::requests`]) combines disk time, lane queueing and decoding in one number, and cannot
//! show where slow requests waited. The six stages here add up to the total.
//!
//! This module must not read a clock.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ids::Moment;
use observe::{LatencyHistogram, Metrics};

/// Each stage is named after the state at its end.
const STAGES: [&str; 6] = [
    "received",
    "parsed",
    "queued",
    "appended",
    "replicated",
    "answered",
];
/// The thresholds for slow requests, in milliseconds.
const SLOW_MS: [u64; 3] = [1, 10, 100];

/// The timings of a Produce's appends.
#[derive(Clone, Copy, Debug)]
pub struct AppendTimings {
    /// The time at which the batches were sent to the lanes.
    pub dispatched: Moment,
    /// The total time that the lanes spent on the batches.
    pub write_time: Duration,
    /// The wait for the leader's sync, after the writes.
    pub sync_time: Duration,
    /// The time at which all waits had ended.
    pub completed: Moment,
}

/// The timestamps of one Produce.
#[derive(Clone, Copy, Debug)]
pub(super) struct ProduceTimings {
    pub first_byte: Moment,
    pub received: Moment,
    pub started: Moment,
    pub append_timings: AppendTimings,
    pub appended: Moment,
    pub sent: Moment,
}

impl ProduceTimings {
    /// Returns the durations in the order of [`STAGES`].
    fn stages(&self) -> [Duration; STAGES.len()] {
        let AppendTimings {
            dispatched: from,
            write_time,
            sync_time,
            completed,
        } = self.append_timings;
        let appended = self.appended.min(completed);
        let lane_time = appended.since(from);
        // Lanes may have written concurrently.
        let write_time = (write_time + sync_time).min(lane_time);
        [
            self.received.since(self.first_byte),
            from.since(self.started),
            self.started.since(self.received) + (lane_time - write_time),
            write_time,
            completed.since(appended),
            self.sent.since(completed),
        ]
    }
}

/// Stage metrics over all acknowledged Produce requests.
pub(super) struct ProduceStageMetrics {
    histograms: [Arc<LatencyHistogram>; STAGES.len()],
    /// Indexed by the longest stage, then by threshold.
    slow: Arc<[[AtomicU64; SLOW_MS.len()]; STAGES.len()]>,
}

impl ProduceStageMetrics {
    pub(super) fn new(metrics: &Metrics) -> ProduceStageMetrics {
        let help =
            "Time that Produce requests spent in each stage before the acknowledgement, in milliseconds.";
        let times = metrics.histogram_vec("millrace_produce_stage_ms", help, "stage");
        let clock = ProduceStageMetrics {
            histograms: STAGES.map(|stage| times.with_label(stage)),
            slow: Arc::default(),
        };
        let slow = Arc::clone(&clock.slow);
        metrics.register_collector(move |collected| {
            let help =
                "Produce acknowledgements that took longer than over_ms, by the stage that took longest.";
            for (stage, counters) in STAGES.into_iter().zip(&*slow) {
                for (ms, count) in SLOW_MS.into_iter().zip(counters) {
                    let labels = [("stage", stage), ("over_ms", &ms.to_string())];
                    collected.counter_with_labels(
                        "millrace_produce_slow_total",
                        help,
                        &labels,
                        count.load(Ordering::Relaxed),
                    );
                }
            }
        });
        clock
    }

    pub(super) fn record(&self, timings: &ProduceTimings) {
        let stages = timings.stages();
        for (times, elapsed) in self.histograms.iter().zip(stages) {
            times.record(elapsed);
        }
        let all = timings.sent.since(timings.first_byte);
        let over = SLOW_MS
            .iter()
            .take_while(|ms| Duration::from_millis(**ms) < all)
            .count();
        if over > 0
            && let Some((counters, _)) = self.slow.iter().zip(stages).max_by_key(|(_, elapsed)| *elapsed)
        {
            for count in &counters[..over] {
                count.fetch_add(1, Ordering::Relaxed);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use host::{SimClock, WallMs};

    use super::*;

    fn passage(
        [whole, started, from, appended, completed, sent]: [u64; 6],
        write_time: u64,
    ) -> ProduceTimings {
        let at = |ms: u64| Moment::from_nanos(ms * 1_000_000);
        ProduceTimings {
            first_byte: at(0),
            received: at(whole),
            started: at(started),
            append_timings: AppendTimings {
                dispatched: at(from),
                write_time: Duration::from_millis(write_time),
                sync_time: Duration::ZERO,
                completed: at(completed),
            },
            appended: at(appended),
            sent: at(sent),
        }
    }

    #[test]
    fn stages_add_up_when_lanes_write_concurrently() {
        let ms = |write_time| {
            passage([1, 3, 7, 15, 31, 63], write_time)
                .stages()
                .map(|elapsed| elapsed.as_millis())
        };
        assert_eq!(ms(5), [1, 4, 5, 5, 16, 32]);
        assert_eq!(ms(14), [1, 4, 2, 8, 16, 32]);
    }

    #[test]
    fn slow_request_is_counted_under_its_longest_stage() {
        let metrics = Metrics::new(Arc::new(SimClock::new(WallMs(0))));
        let clock = ProduceStageMetrics::new(&metrics);
        clock.record(&passage([0, 0, 0, 50, 52, 52], 49));
        clock.record(&passage([0, 0, 0, 0, 5, 5], 0));
        clock.record(&passage([0; 6], 0));
        let text = metrics.encode().unwrap();
        let slow = text
            .lines()
            .filter_map(|line| line.strip_prefix("millrace_produce_slow_total"));
        assert_eq!(
            slow.filter(|line| !line.ends_with(" 0")).collect::<Vec<_>>(),
            [
                r#"{stage="appended",over_ms="1"} 1"#,
                r#"{stage="appended",over_ms="10"} 1"#,
                r#"{stage="replicated",over_ms="1"} 1"#,
            ]
        );
        assert!(
            text.contains("millrace_produce_stage_ms_sum{stage=\"replicated\"} 7\n"),
            "{text}"
        );
    }
}
