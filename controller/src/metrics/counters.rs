//! The controller's counters and histograms.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use controller_core::liveness::FenceCause;
use host::Clock;
use ids::Moment;
use metadata::delta::Delta;
use observe::{Counter, DenialLog, LatencyHistogram, Metrics, RejectedConnections};

use super::balancer::BalancerMetrics;
use super::window::WindowedStats;
use crate::election::LeaderSource;

/// The metrics that are updated as events happen.
#[doc(alias = "QuorumControllerMetrics")]
pub struct ControllerMetrics {
    pub balancer: BalancerMetrics,
    /// The registry that the endpoint serves.
    pub metrics: Metrics,
    /// Active controller changes that this controller has seen.
    pub new_active_controllers: Counter,
    pub unclean_elections: Counter,
    /// Committed records known to be lost in unclean elections.
    pub unclean_records_lost: Counter,
    /// Leaders elected from the ELR.
    pub elr_elections: Counter,
    /// Commands started.
    pub commands: Counter,
    /// Decisions that failed, and records that cannot be replayed.
    pub errors: Counter,
    /// Brokers fenced because they were unresponsive, their stream broke, or they exited without an approved shutdown.
    pub timed_out_brokers: Counter,
    /// `timed_out_brokers` by cause, in the order of [`FenceCause::ALL`].
    by_evidence: [Counter; FenceCause::ALL.len()],
    /// The time that commands wait for the driver.
    pub queue_time: Arc<LatencyHistogram>,
    /// The time that the driver takes for one event.
    pub processing_time: Arc<LatencyHistogram>,
    /// Records that were committed while this controller led.
    pub appended: WindowedStats,
    /// Records that were committed while another controller led.
    pub fetched: WindowedStats,
    /// The time from a proposal to its commit.
    pub commit_ms: WindowedStats,
    pub rejected_connections: Arc<RejectedConnections>,
    /// Denied requests of the brokers' clients.
    pub denials: Arc<DenialLog>,
    clock: Arc<dyn Clock>,
    /// The time of the last applied entry, in nanoseconds on `clock`.
    applied_at: AtomicU64,
}

impl std::fmt::Debug for ControllerMetrics {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ControllerMetrics").finish_non_exhaustive()
    }
}

impl ControllerMetrics {
    /// Registers all metrics at zero.
    #[must_use]
    pub fn new(clock: Arc<dyn Clock>) -> Arc<ControllerMetrics> {
        let metrics = Metrics::new(Arc::clone(&clock));
        let of = |kind: &str, name: &str, help: &str| {
            metrics.counter(&format!("kafka_controller_{kind}_{name}"), help)
        };
        // Kafka has these as gauges; they were released as counters.
        let of_controller = |name: &str, help: &'static str| {
            let counter = of("kafkacontroller", &format!("{name}_total"), help);
            let name = format!("kafka_controller_kafkacontroller_{name}");
            let same = counter.clone();
            metrics.register_collector(move |collected| collected.gauge(&name, help, same.get() as f64));
            counter
        };
        let times = |name: &str, help: &str| {
            metrics.histogram(&format!("kafka_controller_controllereventmanager_{name}"), help)
        };
        Arc::new(ControllerMetrics {
            new_active_controllers: of_controller(
                "newactivecontrollerscount",
                "Number of active controller changes seen by this controller.",
            ),
            unclean_elections: of(
                "controllerstats",
                "uncleanleaderelections_total",
                "Unclean leader elections, in which the new leader was in neither the ISR nor the ELR.",
            ),
            unclean_records_lost: metrics.counter(
                "millrace_controller_unclean_records_given_up_total",
                "Committed records known to be lost in unclean leader elections. The actual loss may be higher.",
            ),
            elr_elections: of(
                "controllerstats",
                "electionfromeligibleleaderreplicas_total",
                "Leaders elected from the eligible leader replicas (ELR), which are outside the ISR but \
                 have all committed records.",
            ),
            commands: of_controller("eventqueueoperationsstartedcount", "Commands that the controller has started to process."),
            errors: of_controller(
                "metadataerrorcount",
                "Commands that failed with an internal error, and metadata records that cannot be replayed.",
            ),
            timed_out_brokers: of_controller(
                "timedoutbrokerheartbeatcount",
                "Brokers fenced because they were unresponsive, their session stream broke, or they \
                 exited without an approved shutdown.",
            ),
            balancer: BalancerMetrics::new(&metrics),
            by_evidence: FenceCause::ALL.map(|cause| fenced_counter(&metrics, cause)),
            queue_time: times(
                "eventqueuetimems",
                "Time that a command waits in the controller's event queue, in milliseconds.",
            ),
            processing_time: times(
                "eventqueueprocessingtimems",
                "Time that the controller takes to process one event, in milliseconds.",
            ),
            appended: WindowedStats::default(),
            fetched: WindowedStats::default(),
            commit_ms: WindowedStats::default(),
            rejected_connections: Arc::new(RejectedConnections::new(&metrics, Arc::clone(&clock))),
            denials: Arc::new(DenialLog::new(&metrics, Arc::clone(&clock))),
            applied_at: AtomicU64::new(clock.now().as_nanos()),
            clock,
            metrics,
        })
    }

    /// Counts a broker that was fenced without requesting it.
    pub fn record_fencing(&self, cause: FenceCause) {
        self.timed_out_brokers.inc();
        let counters = FenceCause::ALL.iter().zip(&self.by_evidence);
        counters
            .filter(|(counted, _)| **counted == cause)
            .for_each(|(_, counter)| counter.inc());
    }

    /// Counts the elections in a committed batch. Only the active controller calls this; otherwise the sum over
    /// controllers would triple, and grow with every replay.
    pub fn record_delta(&self, delta: &Delta) {
        for partition in delta.partitions.values() {
            match LeaderSource::from_delta(partition) {
                Some(LeaderSource::Unclean) => self.unclean_elections.inc(),
                Some(LeaderSource::Elr) => self.elr_elections.inc(),
                Some(LeaderSource::Isr) | None => {}
            }
        }
    }

    /// Records that a log entry was applied.
    pub fn record_progress(&self) {
        self.applied_at
            .store(self.clock.now().as_nanos(), Ordering::Relaxed);
    }

    /// Returns the time at which a log entry was last applied.
    pub fn applied_at(&self) -> Moment {
        Moment::from_nanos(self.applied_at.load(Ordering::Relaxed))
    }
}

fn fenced_counter(metrics: &Metrics, cause: FenceCause) -> Counter {
    let help =
        "Brokers that this controller fenced without a request from the broker, by evidence of the failure.";
    metrics.counter_with_label(
        "millrace_controller_brokers_given_up_total",
        help,
        ("evidence", cause.label()),
    )
}
