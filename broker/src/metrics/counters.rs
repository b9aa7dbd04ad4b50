//! Everything that this broker counts, in one place that whoever counts holds.
//!
//! Must not: look at the state of the node; `gauges` does.

use std::sync::Arc;

use host::Clock;
use observe::{Counter, DenialLog, LatencyHistogram, Metrics, RejectedConnections};

use super::cleaner::CleanerMetrics;
use super::idle::BusyTime;
use super::purgatory::PurgatoryMetrics;
use super::requests::RequestMetrics;
use super::traffic::BrokerTopicStats;
use super::transactions::TransactionMetrics;

/// Everything that is counted.
pub struct BrokerMetrics {
    /// By name, for the endpoint.
    pub metrics: Metrics,
    /// For what takes its time.
    pub clock: Arc<dyn Clock>,
    /// Requests and their times.
    pub requests: RequestMetrics,
    /// Requests that wait.
    pub purgatory: PurgatoryMetrics,
    /// What the lanes do of their time.
    pub lanes: BusyTime,
    /// Records and bytes, in all and by topic.
    pub traffic: Arc<BrokerTopicStats>,
    /// Changes of in-sync sets that this broker, as a leader, brought about.
    pub isr: IsrMetrics,
    /// How long it took to make a log durable.
    pub syncs: Arc<LatencyHistogram>,
    /// The work of the log cleaner.
    pub cleaner: CleanerMetrics,
    /// Transactions, and how they ended.
    pub transactions: TransactionMetrics,
    /// Connections accepted so far.
    pub connections: Counter,
    /// Connections that were not let in.
    pub rejected_connections: RejectedConnections,
    /// What clients asked for and may not do.
    pub denials: DenialLog,
    /// Times at which the controller fenced this broker.
    pub fenced: Counter,
    /// Committed records that were cut off after an unclean election.
    pub committed_truncated: Counter,
    /// Committed offsets whose time was over.
    pub offset_expirations: Counter,
}

/// Changes of in-sync sets.
pub struct IsrMetrics {
    /// Sets that shrank.
    pub shrinks: Counter,
    /// Sets that grew.
    pub expands: Counter,
    /// Proposals that the controller refused.
    pub failed: Counter,
}

impl std::fmt::Debug for BrokerMetrics {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("BrokerMetrics").finish_non_exhaustive()
    }
}

impl BrokerMetrics {
    /// Nothing is counted yet.
    #[must_use]
    pub fn new(clock: Arc<dyn Clock>) -> Arc<BrokerMetrics> {
        let metrics = Metrics::new(Arc::clone(&clock));
        let replica_counter = |name: &str, help: &str| {
            metrics.counter(&format!("kafka_server_replicamanager_{name}_total"), help)
        };
        Arc::new(BrokerMetrics {
            rejected_connections: RejectedConnections::new(&metrics, Arc::clone(&clock)),
            denials: DenialLog::new(&metrics, Arc::clone(&clock)),
            cleaner: CleanerMetrics::new(&metrics, &clock),
            transactions: TransactionMetrics::new(&metrics),
            clock,
            requests: RequestMetrics::new(&metrics),
            purgatory: PurgatoryMetrics::new(&metrics),
            lanes: BusyTime::default(),
            traffic: BrokerTopicStats::new(&metrics),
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
            connections: metrics.counter(
                "kafka_server_socket_server_metrics_connection_creation_total",
                "Connections accepted.",
            ),
            fenced: metrics.counter(
                "millrace_broker_fenced_total",
                "Number of times the controller fenced this broker while it was serving.",
            ),
            committed_truncated: metrics.counter(
                "millrace_broker_committed_records_cut_total",
                "Committed records that replicas on this broker truncated after an unclean leader election.",
            ),
            offset_expirations: metrics.counter(
                "kafka_server_group_coordinator_metrics_offset_expiration_count_total",
                "Committed offsets that expired.",
            ),
            metrics,
        })
    }
}
