//! The typed settings of the log cleaner. They can change while the broker runs.

use std::time::Duration;

use crate::decimal::Decimal;
use crate::describe::{ConfigLayer, broker_value};
use crate::node::NodeConfig;
use crate::typed_key::{NodeKey, keys};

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
        let decimal = |key: NodeKey<Decimal>| broker_value(key, node, node_dynamic, cluster);
        let integer_value =
            |key: NodeKey<i64>| u64::try_from(broker_value(key, node, node_dynamic, cluster)).unwrap_or(0);
        let threads = if node.get(keys::LOG_CLEANER_ENABLE) {
            integer_value(keys::LOG_CLEANER_THREADS).min(THREADS_MAX)
        } else {
            0
        };
        let buffer_bytes = integer_value(keys::LOG_CLEANER_IO_BUFFER_SIZE) / threads.max(1) / 2;
        let rate = decimal(keys::LOG_CLEANER_IO_MAX_BYTES_PER_SECOND).scaled(0);
        Self {
            threads: threads as usize,
            backoff: Duration::from_millis(integer_value(keys::LOG_CLEANER_BACKOFF_MS)),
            dedupe_buffer_bytes: integer_value(keys::LOG_CLEANER_DEDUPE_BUFFER_SIZE) / threads.max(1),
            load_percent: decimal(keys::LOG_CLEANER_IO_BUFFER_LOAD_FACTOR)
                .scaled(2)
                .min(100) as u8,
            buffer_bytes: buffer_bytes.clamp(BUFFER_BYTES.0, BUFFER_BYTES.1) as u32,
            bytes_per_second: (rate > 0 && rate < u64::MAX).then_some(rate),
        }
    }
}
