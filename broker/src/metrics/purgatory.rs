//! How many requests wait: to be started, or for others.

use observe::{Gauge, Metrics};

/// The numbers of those that wait.
pub struct PurgatoryMetrics {
    queued: Gauge,
    fetches: Gauge,
    produces: Gauge,
}

/// Counts somebody as waiting until it is dropped.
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
        }
    }

    /// A request was read and is not started yet.
    pub fn queued(&self) -> GaugeGuard {
        GaugeGuard::new(&self.queued)
    }

    /// A fetch waits for more data.
    pub fn fetch(&self) -> GaugeGuard {
        GaugeGuard::new(&self.fetches)
    }

    /// A Produce request waits for followers.
    pub fn produce(&self) -> GaugeGuard {
        GaugeGuard::new(&self.produces)
    }
}
