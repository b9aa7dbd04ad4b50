//! Gauges of requests that are queued or delayed.

use observe::{Gauge, Metrics};

/// The gauges of waiting requests.
pub struct PurgatoryMetrics {
    queued: Gauge,
    fetches: Gauge,
    produces: Gauge,
    share_fetches: Gauge,
}

/// Counts one waiting request until dropped.
#[derive(Debug)]
pub struct GaugeGuard(Gauge);

impl GaugeGuard {
    fn new(gauge: &Gauge) -> GaugeGuard {
        gauge.inc();
        GaugeGuard(gauge.clone())
    }
}

impl Drop for GaugeGuard {
    fn drop(&mut self) {
        self.0.dec();
    }
}

impl PurgatoryMetrics {
    pub(super) fn new(metrics: &Metrics) -> PurgatoryMetrics {
        let delayed = |operation: &str| {
            metrics.gauge_with_label(
                "kafka_server_delayedoperationpurgatory_purgatorysize",
                "Requests that are waiting for other brokers or for more data.",
                ("delayedOperation", operation),
            )
        };
        PurgatoryMetrics {
            queued: metrics.gauge(
                "kafka_network_requestchannel_requestqueuesize",
                "Requests that were read and are queued behind earlier requests on the same connection.",
            ),
            fetches: delayed("Fetch"),
            produces: delayed("Produce"),
            share_fetches: delayed("ShareFetch"),
        }
    }

    /// Counts a request that was read but has not started.
    pub fn queued(&self) -> GaugeGuard {
        GaugeGuard::new(&self.queued)
    }

    /// Counts a fetch that waits for more data.
    pub fn fetch(&self) -> GaugeGuard {
        GaugeGuard::new(&self.fetches)
    }

    /// Counts a ShareFetch that waits for records.
    pub fn share_fetch(&self) -> GaugeGuard {
        GaugeGuard::new(&self.share_fetches)
    }

    /// Counts a Produce that waits for followers.
    pub fn produce(&self) -> GaugeGuard {
        GaugeGuard::new(&self.produces)
    }
}
