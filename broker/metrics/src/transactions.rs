//! Transaction metrics.

use observe::{Counter, Metrics};

/// Counters of this broker as transaction coordinator and as partition leader.
pub struct TransactionMetrics {
    /// Decisions to commit.
    pub committed: Counter,
    /// Decisions to abort.
    pub aborted: Counter,
    /// Transactions that exceeded their timeout.
    pub timed_out: Counter,
    /// Partitions that failed verification with the coordinator.
    pub verification_failures: Counter,
}

impl TransactionMetrics {
    pub(super) fn new(metrics: &Metrics) -> TransactionMetrics {
        TransactionMetrics {
            committed: metrics.counter(
                "millrace_transactions_committed_total",
                "Transactions that this coordinator decided to commit.",
            ),
            aborted: metrics.counter(
                "millrace_transactions_aborted_total",
                "Transactions that this coordinator decided to abort.",
            ),
            timed_out: metrics.counter(
                "millrace_transactions_timed_out_total",
                "Transactions that this coordinator found open for longer than their timeout.",
            ),
            verification_failures: metrics.counter(
                "kafka_server_addpartitionstotxnmanager_verificationfailurerate_total",
                "First batches of a transaction that were rejected because the transaction coordinator \
                 did not verify the partition.",
            ),
        }
    }
}
