//! The counters of the partitions.
//!
//! This module must not be used for a decision.

mod remote;
mod traffic;

use std::sync::Arc;

use host::Clock;
use observe::{Counter, LatencyHistogram, Metrics};

pub use self::remote::RemoteCounter;
pub use self::traffic::{BrokerTopicStats, LABELED_TOPICS_MAX, TopicMetrics};
use crate::idle::BusyTime;
use crate::outages::Outages;

/// The counters that the lanes update.
pub struct StorageMetrics {
    /// Records and bytes, in total and by topic.
    pub traffic: Arc<BrokerTopicStats>,
    /// ISR changes that this broker proposed as leader.
    pub isr: IsrMetrics,
    /// The busy time of the lanes.
    pub lanes: BusyTime,
    /// Log fsync times.
    pub syncs: Arc<LatencyHistogram>,
    /// Committed records truncated after an unclean leader election.
    pub committed_truncated: Counter,
    pub damaged_files: Counter,
    pub repairs: Counter,
    pub scrubbed_bytes: Counter,
    pub outages: Outages,
}

/// ISR change counters.
pub struct IsrMetrics {
    pub shrinks: Counter,
    pub expands: Counter,
    /// Proposals that the controller rejected.
    pub failed: Counter,
}

impl StorageMetrics {
    /// Registers the counters, starting at zero.
    pub fn new(metrics: &Metrics, clock: Arc<dyn Clock>) -> Arc<StorageMetrics> {
        let replica_counter = |name: &str, help: &str| {
            metrics.counter(&format!("kafka_server_replicamanager_{name}_total"), help)
        };
        Arc::new(StorageMetrics {
            lanes: BusyTime::default(),
            outages: Outages::new(clock),
            traffic: BrokerTopicStats::new(metrics),
            isr: IsrMetrics {
                shrinks: replica_counter("isrshrinks", "ISR shrinks on partitions that this broker leads."),
                expands: replica_counter(
                    "isrexpands",
                    "ISR expansions on partitions that this broker leads.",
                ),
                failed: replica_counter(
                    "failedisrupdates",
                    "ISR changes proposed by this broker that the controller rejected.",
                ),
            },
            syncs: metrics.histogram(
                "kafka_log_logflushstats_logflushrateandtimems",
                "Time to fsync a log, in milliseconds.",
            ),
            damaged_files: metrics.counter(
                "millrace_broker_damaged_files_total",
                "Segments and other files of logs that a read or the scrub has found damaged.",
            ),
            repairs: metrics.counter(
                "millrace_broker_repairs_total",
                "Times that damaged or missing segments were replaced with repaired ones.",
            ),
            scrubbed_bytes: metrics.counter(
                "millrace_broker_scrubbed_bytes_total",
                "Bytes that the scrub has checked.",
            ),
            committed_truncated: metrics.counter(
                "millrace_broker_committed_records_cut_total",
                "Committed records that replicas on this broker truncated after an unclean leader election.",
            ),
        })
    }
}
