//! Everything that this broker counts, in one place that whoever counts holds.
//!
//! Must not: look at the state of the node; `gauges` does.

use std::sync::Arc;

use host::Clock;
use observe::{Counter, DenialLog, LatencyHistogram, Metrics, RejectedConnections};

use super::cleaner::CleanerCounts;
use super::idle::Work;
use super::requests::Requests;
use super::traffic::Traffic;
use super::transactions::TransactionCounts;
use super::waiting::Waiting;

/// Everything that is counted.
pub struct BrokerMetrics {
    /// By name, for the endpoint.
    pub metrics: Metrics,
    /// For what takes its time.
    pub clock: Arc<dyn Clock>,
    /// Requests and their times.
    pub requests: Requests,
    /// Requests that wait.
    pub waiting: Waiting,
    /// What the lanes do of their time.
    pub lanes: Work,
    /// Records and bytes, in all and by topic.
    pub traffic: Arc<Traffic>,
    /// Changes of in-sync sets that this broker, as a leader, brought about.
    pub in_sync: InSyncCounts,
    /// How long it took to make a log durable.
    pub syncs: Arc<LatencyHistogram>,
    /// The work of the log cleaner.
    pub cleaner: CleanerCounts,
    /// Transactions, and how they ended.
    pub transactions: TransactionCounts,
    /// Connections accepted so far.
    pub connections: Counter,
    /// Connections that were not let in.
    pub turned_away: RejectedConnections,
    /// What clients asked for and may not do.
    pub denials: DenialLog,
    /// Times at which the controller fenced this broker.
    pub fenced: Counter,
    /// Committed records that were cut off after an unclean election.
    pub committed_cut: Counter,
    /// Committed offsets whose time was over.
    pub offset_expirations: Counter,
}

/// Changes of in-sync sets.
pub struct InSyncCounts {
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
        let of_replicas = |name: &str, help: &str| {
            metrics.counter(&format!("kafka_server_replicamanager_{name}_total"), help)
        };
        Arc::new(BrokerMetrics {
            turned_away: RejectedConnections::new(&metrics, Arc::clone(&clock)),
            denials: DenialLog::new(&metrics, Arc::clone(&clock)),
            cleaner: CleanerCounts::new(&metrics, &clock),
            transactions: TransactionCounts::new(&metrics),
            clock,
            requests: Requests::new(&metrics),
            waiting: Waiting::new(&metrics),
            lanes: Work::default(),
            traffic: Traffic::new(&metrics),
            in_sync: InSyncCounts {
                shrinks: of_replicas("isrshrinks", "In-sync sets of led partitions that shrank."),
                expands: of_replicas("isrexpands", "In-sync sets of led partitions that grew."),
                failed: of_replicas(
                    "failedisrupdates",
                    "Proposals of another in-sync set that the controller refused.",
                ),
            },
            syncs: metrics.histogram(
                "kafka_log_logflushstats_logflushrateandtimems",
                "How long it takes to make a log durable, in milliseconds.",
            ),
            connections: metrics.counter(
                "kafka_server_socket_server_metrics_connection_creation_total",
                "Connections accepted.",
            ),
            fenced: metrics.counter(
                "millrace_broker_fenced_total",
                "Times at which the controller fenced this broker while it served.",
            ),
            committed_cut: metrics.counter(
                "millrace_broker_committed_records_cut_total",
                "Committed records that replicas here cut off, because an unclean election had given them up.",
            ),
            offset_expirations: metrics.counter(
                "kafka_server_group_coordinator_metrics_offset_expiration_count_total",
                "Committed offsets that expired.",
            ),
            metrics,
        })
    }
}
