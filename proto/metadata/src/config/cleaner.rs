//! What a broker's log cleaner may take of the machine, as types. All of it can change while the broker runs.

use std::time::Duration;

use super::describe::{ConfigLayer, broker_value};
use super::node::NodeConfig;
use super::value::Value;

/// More threads than this only wait for each other at the disk.
const THREADS_MAX: u64 = 64;
/// Bounds of what is read or written at a time. A batch that is larger is read whole all the same.
const BUFFER_BYTES: (u64, u64) = (4 << 10, 64 << 20);

/// The settings of the log cleaner (L-34). When a log is cleaned is its topic's to say: see [`super::TopicSettings`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[doc(alias = "CleanerConfig")]
pub struct CleanerSettings {
    /// `log.cleaner.threads`; none without `log.cleaner.enable`.
    pub threads: usize,
    /// `log.cleaner.backoff.ms`.
    pub backoff: Duration,
    /// One thread's share of `log.cleaner.dedupe.buffer.size`.
    pub dedupe_buffer_bytes: u64,
    /// `log.cleaner.io.buffer.load.factor`, in hundredths.
    pub load_percent: u8,
    /// One thread's share of `log.cleaner.io.buffer.size`, for reading and again for writing.
    pub buffer_bytes: u32,
    /// `log.cleaner.io.max.bytes.per.second`, of all threads together; `None` is no limit.
    pub bytes_per_second: Option<u64>,
}

impl CleanerSettings {
    /// What holds on a broker with this file, these values for itself and these for all.
    pub fn effective(node: &NodeConfig, node_dynamic: &dyn ConfigLayer, cluster: &dyn ConfigLayer) -> Self {
        let scaled = |name: &str, scale: i32| match broker_value(name, node, node_dynamic, cluster) {
            Value::Double(number) => number.scaled(scale),
            other => other
                .integer()
                .and_then(|number| number.try_into().ok())
                .unwrap_or(0),
        };
        let integer_value = |name: &str| scaled(name, 0);
        let threads = match node.boolean("log.cleaner.enable") {
            true => integer_value("log.cleaner.threads").min(THREADS_MAX),
            false => 0,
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
