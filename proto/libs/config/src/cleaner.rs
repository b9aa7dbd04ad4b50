//! The typed settings of the log cleaner. They can change while the broker runs.

use std::time::Duration;

use crate::describe::{ConfigLayer, broker_value};
use crate::node::NodeConfig;
use crate::value::Value;

/// More threads would only contend for the disk.
const THREADS_MAX: u64 = 64;
/// The bounds of the I/O buffer size. A larger batch is still read whole.
const BUFFER_BYTES: (u64, u64) = (4 << 10, 64 << 20);

/// The settings of the log cleaner (L-34). The conditions for compacting a log are per topic: see
/// [`super::TopicSettings`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[doc(alias = "CleanerConfig")]
pub struct CleanerSettings {
    /// `log.cleaner.threads`, or 0 if `log.cleaner.enable` is false.
    pub threads: usize,
    /// `log.cleaner.backoff.ms`.
    pub backoff: Duration,
    /// One thread's share of `log.cleaner.dedupe.buffer.size`.
    pub dedupe_buffer_bytes: u64,
    /// `log.cleaner.io.buffer.load.factor`, in percent.
    pub load_percent: u8,
    /// One thread's share of `log.cleaner.io.buffer.size`. The read buffer and the write buffer each have this size.
    pub buffer_bytes: u32,
    /// `log.cleaner.io.max.bytes.per.second`, across all threads. `None` means unlimited.
    pub bytes_per_second: Option<u64>,
}

impl CleanerSettings {
    /// Returns the effective settings from the static configuration and the per-broker and cluster-wide overrides.
    pub fn effective(node: &NodeConfig, node_dynamic: &dyn ConfigLayer, cluster: &dyn ConfigLayer) -> Self {
        let scaled = |name: &str, scale: i32| match broker_value(name, node, node_dynamic, cluster) {
            Value::Double(number) => number.scaled(scale),
            other => other
                .integer()
                .and_then(|number| number.try_into().ok())
                .unwrap_or(0),
        };
        let integer_value = |name: &str| scaled(name, 0);
        let threads = if node.boolean("log.cleaner.enable") {
            integer_value("log.cleaner.threads").min(THREADS_MAX)
        } else {
            0
        };
        let buffer_bytes = integer_value("log.cleaner.io.buffer.size") / threads.max(1) / 2;
        let rate = integer_value("log.cleaner.io.max.bytes.per.second");
        Self {
            threads: threads as usize,
            backoff: Duration::from_millis(integer_value("log.cleaner.backoff.ms")),
            dedupe_buffer_bytes: integer_value("log.cleaner.dedupe.buffer.size") / threads.max(1),
            load_percent: scaled("log.cleaner.io.buffer.load.factor", 2).min(100) as u8,
            buffer_bytes: buffer_bytes.clamp(BUFFER_BYTES.0, BUFFER_BYTES.1) as u32,
            bytes_per_second: (0 < rate && rate < u64::MAX).then_some(rate),
        }
    }
}
