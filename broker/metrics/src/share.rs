//! The counters of share groups, under Kafka's names where it has one.

use observe::{Counter, Metrics};
use share_groups_core::DeliveryCounts;

/// Counters of this broker as the leader of share partitions, and as share coordinator.
pub struct ShareMetrics {
    pub fetch_requests: Counter,
    pub acknowledge_requests: Counter,
    pub failed_fetches: Counter,
    pub failed_acknowledgements: Counter,
    pub session_evictions: Counter,
    pub state_writes: Counter,
    pub dead_letters: Counter,
    pub dropped_dead_letters: Counter,
    /// In the order of [`values`].
    deliveries: [Counter; 7],
}

impl ShareMetrics {
    pub(super) fn new(metrics: &Metrics) -> ShareMetrics {
        let requests = |name: &str, help| {
            metrics.counter(
                &format!("kafka_server_brokertopicmetrics_{name}requests_total"),
                help,
            )
        };
        let acknowledgements = |kind| {
            metrics.counter_with_label(
                "kafka_server_sharegroupmetrics_recordacknowledgements_total",
                "Records that members of share groups have acknowledged.",
                ("ackType", kind),
            )
        };
        ShareMetrics {
            fetch_requests: requests("totalsharefetch", "ShareFetch requests."),
            acknowledge_requests: requests(
                "totalshareacknowledgement",
                "ShareFetch and ShareAcknowledge requests with acknowledgements.",
            ),
            failed_fetches: requests(
                "failedsharefetch",
                "Partitions of ShareFetch requests that had an error.",
            ),
            failed_acknowledgements: requests(
                "failedshareacknowledgement",
                "Partitions whose acknowledgements failed.",
            ),
            session_evictions: metrics.counter(
                "kafka_server_sharesessioncache_sharesessionevictions_total",
                "Share sessions that ended because their connection closed.",
            ),
            state_writes: metrics.counter(
                "kafka_server_share_coordinator_metrics_write_total",
                "Records that this broker has written as share coordinator.",
            ),
            dead_letters: metrics.counter(
                "millrace_broker_share_dead_letters_total",
                "Records written to dead-letter topics.",
            ),
            dropped_dead_letters: metrics.counter(
                "millrace_broker_share_dead_letters_dropped_total",
                "Records archived without a dead letter, because the dead-letter topic is misconfigured.",
            ),
            deliveries: [
                acknowledgements("Accept"),
                acknowledgements("Release"),
                acknowledgements("Reject"),
                acknowledgements("Renew"),
                metrics.counter(
                    "kafka_server_sharepartitionmetrics_acquisitionlocktimeout_total",
                    "Records whose acquisition lock timed out.",
                ),
                metrics.counter(
                    "millrace_broker_share_redelivered_records_total",
                    "Deliveries of records that had been delivered before.",
                ),
                metrics.counter(
                    "millrace_broker_share_archived_records_total",
                    "Records that were rejected or reached the delivery count limit.",
                ),
            ],
        }
    }

    /// Adds what has happened in a share partition between two readings of its counts.
    pub fn record(&self, before: DeliveryCounts, after: DeliveryCounts) {
        for (counter, (before, after)) in self
            .deliveries
            .iter()
            .zip(values(before).into_iter().zip(values(after)))
        {
            if before < after {
                counter.inc_by(after.abs_diff(before));
            }
        }
    }
}

fn values(counts: DeliveryCounts) -> [i64; 7] {
    let DeliveryCounts {
        accepted,
        released,
        rejected,
        renewed,
        lock_timeouts,
        redelivered,
        archived,
    } = counts;
    [
        accepted,
        released,
        rejected,
        renewed,
        lock_timeouts,
        redelivered,
        archived,
    ]
}
