//! Log cleaner metrics.

use std::sync::Arc;
use std::time::Duration;

use host::Clock;
use ids::Moment;
use local_log::CleanerStats;
use observe::{Collected, Counter, Metrics};
use parking_lot::Mutex;

/// The log cleaner's counters and gauges.
pub struct CleanerMetrics {
    /// Bytes read and written.
    pub io: Counter,
    cleanings: Counter,
    removed: Counter,
    clock: Arc<dyn Clock>,
    last: Arc<Mutex<LastRun>>,
}

/// The last scan of the logs and the last compaction pass.
struct LastRun {
    scanned_at: Moment,
    dirtiest_ppm: u32,
    overdue_ms: u64,
    cleaned: CleanerStats,
    elapsed: Duration,
}

impl CleanerMetrics {
    pub(super) fn new(metrics: &Metrics, clock: &Arc<dyn Clock>) -> CleanerMetrics {
        let last = Arc::new(Mutex::new(LastRun {
            scanned_at: clock.now(),
            dirtiest_ppm: 0,
            overdue_ms: 0,
            cleaned: CleanerStats::default(),
            elapsed: Duration::ZERO,
        }));
        let shown = Arc::clone(&last);
        let time = Arc::clone(clock);
        metrics.register_collector(move |collected| shown.lock().collect(time.now(), collected));
        CleanerMetrics {
            io: metrics.counter(
                "kafka_utils_throttler_cleaner_io_total",
                "Bytes that the log cleaner read and wrote.",
            ),
            cleanings: metrics.counter("millrace_log_cleanings_total", "Completed log compaction passes."),
            removed: metrics.counter(
                "millrace_log_cleaned_bytes_total",
                "Bytes removed from logs by compaction.",
            ),
            clock: Arc::clone(clock),
            last,
        }
    }

    /// Records a scan for logs to compact.
    pub fn record_scan(&self, dirtiest_ppm: u32, overdue_ms: u64) {
        let mut last = self.last.lock();
        last.scanned_at = self.clock.now();
        last.dirtiest_ppm = dirtiest_ppm;
        last.overdue_ms = overdue_ms;
    }

    /// Records a completed compaction pass.
    pub fn record_cleaning(&self, cleaned: &CleanerStats, elapsed: Duration) {
        self.removed
            .inc_by(cleaned.before_bytes.saturating_sub(cleaned.after_bytes));
        let mut last = self.last.lock();
        last.cleaned = *cleaned;
        last.elapsed = elapsed;
        self.cleanings.inc();
    }
}

impl LastRun {
    fn collect(&self, now: Moment, collected: &mut Collected) {
        let rows = [
            (
                "manager_time_since_last_run_ms",
                "Milliseconds since the log cleaner last checked for logs to compact.",
                now.since(self.scanned_at).as_millis() as f64,
            ),
            (
                "manager_max_dirty_percent",
                "Highest percentage of uncompacted bytes in any log at the log cleaner's last check.",
                f64::from(self.dirtiest_ppm / 10_000),
            ),
            (
                "_max_compaction_delay_secs",
                "Longest time, in seconds, by which a record exceeded max.compaction.lag.ms at the log \
                 cleaner's last check.",
                (self.overdue_ms / 1_000) as f64,
            ),
            (
                "_max_clean_time_secs",
                "Duration of the last compaction pass, in seconds.",
                self.elapsed.as_secs_f64(),
            ),
            (
                "_max_buffer_utilization_percent",
                "Percentage of its share of log.cleaner.dedupe.buffer.size that the last compaction pass used.",
                self.cleaned.utilization_percent.into(),
            ),
            (
                "_cleaner_recopy_percent",
                "Percentage of its input bytes that the last compaction pass rewrote.",
                (self.cleaned.written_bytes * 100 / self.cleaned.before_bytes.max(1)) as f64,
            ),
            (
                "_deadthreadcount",
                "Always 0: the broker exits if a log cleaner thread dies.",
                0.0,
            ),
        ];
        for (name, help, value) in rows {
            collected.gauge(&format!("kafka_log_logcleaner{name}"), help, value);
        }
    }
}
