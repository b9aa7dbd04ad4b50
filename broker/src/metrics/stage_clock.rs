//! The stage clock: where the time went between the first byte of a Produce and its acknowledgement.
//!
//! Kafka's split (see [`super::requests`]) has the disk, the wait for a lane and the decoding in one number, and cannot tell where
//! the slow ones waited. The six stages here add up to the whole time. Must not: read a clock.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ids::Moment;
use observe::{LatencyHistogram, Metrics};

/// Each is called after what is true at its end.
const STAGES: [&str; 6] = [
    "received",
    "parsed",
    "queued",
    "appended",
    "replicated",
    "answered",
];
/// What counts as slow, in ms.
const SLOW_MS: [u64; 3] = [1, 10, 100];

/// What the lanes did for a Produce.
#[derive(Clone, Copy, Debug)]
pub struct Appending {
    /// When its batches went to them.
    pub from: Moment,
    /// How long they were at these batches, all together.
    pub writing: Duration,
    /// When nothing was waited for any more.
    pub decided: Moment,
}

/// When a Produce got where.
#[derive(Clone, Copy, Debug)]
pub(super) struct Passage {
    pub first_byte: Moment,
    pub whole: Moment,
    pub started: Moment,
    pub appending: Appending,
    pub appended: Moment,
    pub sent: Moment,
}

impl Passage {
    /// In the order of [`STAGES`].
    fn stages(&self) -> [Duration; STAGES.len()] {
        let Appending {
            from,
            writing,
            decided,
        } = self.appending;
        let appended = self.appended.min(decided);
        let at_lanes = appended.since(from);
        // Lanes may have written at the same time.
        let writing = writing.min(at_lanes);
        [
            self.whole.since(self.first_byte),
            from.since(self.started),
            self.started.since(self.whole) + (at_lanes - writing),
            writing,
            decided.since(appended),
            self.sent.since(decided),
        ]
    }
}

/// All acknowledgements so far.
pub(super) struct StageClock {
    times: [Arc<LatencyHistogram>; STAGES.len()],
    /// By the stage that took longest, then by what they were slower than.
    slow: Arc<[[AtomicU64; SLOW_MS.len()]; STAGES.len()]>,
}

impl StageClock {
    pub(super) fn new(metrics: &Metrics) -> StageClock {
        let help = "Where the time to an acknowledgement went, in milliseconds.";
        let times = metrics.histogram_vec("millrace_produce_stage_ms", help, "stage");
        let clock = StageClock {
            times: STAGES.map(|stage| times.with_label(stage)),
            slow: Arc::default(),
        };
        let slow = Arc::clone(&clock.slow);
        metrics.register_collector(move |gathered| {
            let help = "Acknowledgements that took longer than over_ms, by the stage that took longest.";
            for (stage, counts) in STAGES.into_iter().zip(&*slow) {
                for (ms, count) in SLOW_MS.into_iter().zip(counts) {
                    let labels = [("stage", stage), ("over_ms", &ms.to_string())];
                    gathered.counter_with_labels(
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

    pub(super) fn passed(&self, passage: &Passage) {
        let stages = passage.stages();
        for (times, took) in self.times.iter().zip(stages) {
            times.record(took);
        }
        let all = passage.sent.since(passage.first_byte);
        let over = SLOW_MS
            .iter()
            .take_while(|ms| Duration::from_millis(**ms) < all)
            .count();
        if 0 < over
            && let Some((counts, _)) = self.slow.iter().zip(stages).max_by_key(|(_, took)| *took)
        {
            for count in &counts[..over] {
                count.fetch_add(1, Ordering::Relaxed);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use host::{SimClock, WallMs};

    use super::*;

    fn passage([whole, started, from, appended, decided, sent]: [u64; 6], writing: u64) -> Passage {
        let at = |ms: u64| Moment::from_nanos(ms * 1_000_000);
        Passage {
            first_byte: at(0),
            whole: at(whole),
            started: at(started),
            appending: Appending {
                from: at(from),
                writing: Duration::from_millis(writing),
                decided: at(decided),
            },
            appended: at(appended),
            sent: at(sent),
        }
    }

    #[test]
    fn the_stages_add_up_also_where_lanes_wrote_at_the_same_time() {
        let ms = |writing| {
            passage([1, 3, 7, 15, 31, 63], writing)
                .stages()
                .map(|took| took.as_millis())
        };
        assert_eq!(ms(5), [1, 4, 5, 5, 16, 32]);
        assert_eq!(ms(14), [1, 4, 2, 8, 16, 32]);
    }

    #[test]
    fn a_slow_one_is_counted_where_it_waited_longest() {
        let metrics = Metrics::new(Arc::new(SimClock::new(WallMs(0))));
        let clock = StageClock::new(&metrics);
        clock.passed(&passage([0, 0, 0, 50, 52, 52], 49));
        clock.passed(&passage([0, 0, 0, 0, 5, 5], 0));
        clock.passed(&passage([0; 6], 0));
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
