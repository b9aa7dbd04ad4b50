//! Health probe results: whether this broker serves, whether it is safe to restart the next broker, and if not, why.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use broker_core::lifecycle::{BrokerState, Fencing};
use broker_partitions::recovery::RecoveryProgress;
use grpc::v1;
use host::Clock;
use ids::{BrokerId, Moment};
use metadata::image::Image;
use metadata::readiness::Shortfall;
use net::SecurityHealth;
use observe::{HealthSource, Metrics, NotReady};
use parking_lot::Mutex;
use tls::Tls;

use super::counters::BrokerMetrics;
use super::damaged_records::DamagedRecords;

/// The broker's lifecycle state.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "BrokerState")]
pub enum HealthStatus {
    /// Opening the log directories.
    Opening,
    /// Waiting for the controller to accept the registration.
    Registering,
    /// Loading the metadata and recovering the logs.
    Recovering,
    /// Waiting for the controller to unfence the broker.
    Unfencing,
    Serving,
    /// Fenced by the controller after it had been serving.
    Fenced,
    /// Shutdown is requested, but the broker serves until it gets the restart lease, which is denied for this reason.
    WaitingForLease(String),
    /// Transferring partition leadership.
    ShuttingDown,
    /// Closing the logs.
    Closing,
}

impl HealthStatus {
    /// Returns the value of Kafka's `BrokerState` metric.
    fn kafka_code(&self) -> u8 {
        match self {
            HealthStatus::Opening | HealthStatus::Registering => 1,
            HealthStatus::Recovering | HealthStatus::Unfencing => 2,
            HealthStatus::Serving | HealthStatus::Fenced | HealthStatus::WaitingForLease(_) => 3,
            HealthStatus::ShuttingDown => 6,
            HealthStatus::Closing => 7,
        }
    }

    fn not_serving_reason(&self) -> Option<&'static str> {
        match self {
            HealthStatus::Opening => Some("starting: opening the log directories"),
            HealthStatus::Registering => {
                Some("starting: waiting for a controller to accept the registration")
            }
            HealthStatus::Recovering => Some("starting: loading the metadata and opening the logs"),
            HealthStatus::Unfencing => Some("starting: the controller has not unfenced this broker yet"),
            HealthStatus::Serving | HealthStatus::WaitingForLease(_) => None,
            HealthStatus::Fenced => Some("fenced by the controller"),
            HealthStatus::ShuttingDown => Some("stopping: transferring partition leadership"),
            HealthStatus::Closing => Some("stopping: closing the logs"),
        }
    }
}

/// The broker's view of its own health, updated by its components and read by probes.
#[derive(Debug)]
pub struct Health {
    inner: Mutex<HealthState>,
    security: OnceLock<SecurityHealth>,
    /// The keys and certificates of all listeners, and of the connections to the controllers.
    pub tls_configs: OnceLock<Vec<Arc<Tls>>>,
    pub damaged_records: DamagedRecords,
    /// The partitions whose folder has disappeared from its log directory.
    pub missing_folders: Mutex<std::collections::BTreeSet<ids::PartitionId>>,
}

#[derive(Debug)]
struct HealthState {
    state: HealthStatus,
    /// The progress of log recovery after an unclean shutdown.
    recovery: Option<Arc<RecoveryProgress>>,
    /// True once clients can connect, which is shortly after the broker is unfenced.
    is_listening: bool,
    /// The time of the last controller response, and the session timeout after which this broker counts as fenced.
    last_response: Option<(Moment, Duration)>,
    /// The time of the response before that, or of the only one.
    previous_response: Option<Moment>,
    /// This broker's ID and the latest image. No image is published before it contains this process's registration, so
    /// an earlier process's ISR membership does not count.
    metadata: Option<(BrokerId, Arc<Image>)>,
    /// The reason the controllers reject this broker's metadata stream. The broker then cannot know its ISR membership.
    metadata_refusal: Option<String>,
    /// A partition or coordinator that this broker leads and has failed to start.
    unstarted: Option<v1::Outage>,
}

impl Default for Health {
    fn default() -> Health {
        Health {
            inner: Mutex::new(HealthState {
                state: HealthStatus::Opening,
                recovery: None,
                is_listening: false,
                last_response: None,
                previous_response: None,
                metadata: None,
                metadata_refusal: None,
                unstarted: None,
            }),
            security: OnceLock::new(),
            tls_configs: OnceLock::new(),
            damaged_records: DamagedRecords::default(),
            missing_folders: Mutex::default(),
        }
    }
}

impl Health {
    /// Sets the lifecycle state.
    pub fn set_state(&self, state: HealthStatus) {
        self.inner.lock().state = state;
    }

    /// Sets the lifecycle state from the phase of the controller session.
    pub fn set_phase(&self, phase: &BrokerState) {
        let state = match phase {
            BrokerState::Registering { .. } => HealthStatus::Registering,
            BrokerState::CatchingUp(_) | BrokerState::Recovering(_) => HealthStatus::Recovering,
            BrokerState::Unfencing(_) => HealthStatus::Unfencing,
            BrokerState::Running(_, Fencing::Unfenced) => HealthStatus::Serving,
            BrokerState::Running(_, Fencing::Fenced) => HealthStatus::Fenced,
            BrokerState::ShuttingDown {
                lease_denial: Some(reason),
                ..
            } => HealthStatus::WaitingForLease(reason.clone()),
            BrokerState::ShuttingDown { .. } => HealthStatus::ShuttingDown,
            BrokerState::Stopped => HealthStatus::Closing,
        };
        self.set_state(state);
    }

    /// Attaches the progress of log recovery.
    pub fn set_recovery(&self, progress: Arc<RecoveryProgress>) {
        self.inner.lock().recovery = Some(progress);
    }

    /// Records that clients can connect.
    pub fn set_listening(&self) {
        self.inner.lock().is_listening = true;
    }

    /// Records a controller response. After `timeout` without another, the controller will have fenced this broker.
    pub fn record_controller_response(&self, now: Moment, timeout: Duration) {
        let mut inner = self.inner.lock();
        let previous = inner.last_response.replace((now, timeout));
        inner.previous_response = Some(previous.map_or(now, |(at, _)| at));
    }

    /// Returns true if the last two heartbeat responses are recent. The first one after a gap can overtake the metadata that
    /// the broker has missed.
    pub fn has_steady_responses(&self, now: Moment, heartbeat_interval: Duration) -> bool {
        let previous = self.inner.lock().previous_response;
        previous.is_some_and(|at| now.since(at) <= 3 * heartbeat_interval)
    }

    /// Returns true if a controller has responded to a heartbeat within this time.
    pub fn has_response_within(&self, now: Moment, time: Duration) -> bool {
        self.inner
            .lock()
            .last_response
            .is_some_and(|(at, _)| now.since(at) <= time)
    }

    /// Stores the latest metadata image.
    pub fn set_image(&self, broker_id: BrokerId, image: Arc<Image>) {
        self.inner.lock().metadata = Some((broker_id, image));
    }

    /// Sets the reason a controller rejects the metadata stream, or clears it with `None`.
    pub fn set_metadata_refusal(&self, reason: Option<&str>) {
        self.inner.lock().metadata_refusal = reason.map(str::to_owned);
    }

    /// Starts to watch the broker's keys and certificates.
    pub fn set_security(&self, security: SecurityHealth) {
        // The broker starts only once.
        let _ = self.security.set(security);
    }

    /// Returns the reason why clients cannot authenticate, or other brokers cannot connect.
    pub fn security_problem(&self) -> Option<String> {
        let has_peers = self
            .inner
            .lock()
            .metadata
            .as_ref()
            .is_some_and(|(_, image)| image.brokers.len() > 1);
        self.security.get()?.problem(has_peers)
    }

    /// Returns the reason why the broker's shutdown waits, if it does.
    pub fn lease_denial(&self) -> Option<String> {
        match &self.inner.lock().state {
            HealthStatus::WaitingForLease(reason) => {
                Some(format!("stopping: waiting for the restart lease: {reason}"))
            }
            _ => None,
        }
    }

    /// Sets an outage that keeps the broker from being ready, or clears it with `None`.
    pub fn set_unstarted(&self, outage: Option<v1::Outage>) {
        self.inner.lock().unstarted = outage;
    }

    fn unstarted(&self) -> Option<String> {
        let outage = self.inner.lock().unstarted.clone()?;
        Some(format!(
            "cannot serve {}-{}: {}",
            outage.topic, outage.partition, outage.last_error
        ))
    }

    /// Describes what other brokers cannot rely on this one for, if anything.
    pub fn shortfall(&self) -> Option<String> {
        let (broker_id, image) = self.inner.lock().metadata.clone()?;
        Shortfall::of_broker(&image, broker_id).describe(&image)
    }

    fn out_of_sync_count(&self) -> usize {
        let metadata = self.inner.lock().metadata.clone();
        metadata.map_or(0, |(broker_id, image)| {
            Shortfall::of_broker(&image, broker_id).out_of_sync()
        })
    }

    /// Returns the reason why this broker cannot serve clients, if there is one.
    pub fn not_serving_reason(&self, now: Moment) -> Option<String> {
        let inner = self.inner.lock();
        if let Some(cause) = &inner.metadata_refusal {
            return Some(format!(
                "the controllers rejected this broker's metadata request: {cause}"
            ));
        }
        if let (HealthStatus::Recovering, Some(recovery)) = (&inner.state, &inner.recovery)
            && recovery.remaining() > 0
        {
            let left = recovery.remaining();
            let of = recovery.total();
            return Some(format!("starting: recovering logs, {left} of {of} remaining"));
        }
        if let Some(reason) = inner.state.not_serving_reason() {
            return Some(reason.to_owned());
        }
        if !inner.is_listening {
            return Some("starting: opening the listeners".to_owned());
        }
        let (at, timeout) = inner.last_response?;
        let unresponsive_for = now.since(at);
        (unresponsive_for > timeout).then(|| {
            let seconds = unresponsive_for.as_secs();
            format!("no controller has responded for {seconds} s, so this broker is probably fenced")
        })
    }
}

/// The data source of the metrics and probe endpoint.
pub struct BrokerMonitor {
    pub metrics: Arc<BrokerMetrics>,
    pub health: Arc<Health>,
    pub clock: Arc<dyn Clock>,
}

impl BrokerMonitor {
    /// Creates the monitor of a starting broker and registers its state gauges.
    #[must_use]
    pub fn new(clock: Arc<dyn Clock>) -> BrokerMonitor {
        let monitor = BrokerMonitor {
            metrics: BrokerMetrics::new(Arc::clone(&clock)),
            health: Arc::default(),
            clock,
        };
        register_state_gauges(&monitor.metrics.metrics, Arc::clone(&monitor.health));
        monitor
    }
}

fn register_state_gauges(metrics: &Metrics, health: Arc<Health>) {
    metrics.register_collector(move |collected| {
        let number = health.inner.lock().state.kafka_code();
        collected.gauge(
            "kafka_server_kafkaserver_brokerstate",
            "Broker state: 1 starting, 2 recovering, 3 running, 6 transferring leadership before \
             shutdown, 7 closing its logs.",
            f64::from(number),
        );
        collected.gauge(
            "millrace_replicas_out_of_sync",
            "Replicas on this broker that should be in the ISR but are not. The broker is not ready \
             while this is above 0.",
            health.out_of_sync_count() as f64,
        );
    });
}

impl HealthSource for BrokerMonitor {
    fn metrics(&self) -> Result<String, String> {
        self.metrics.metrics.encode()
    }

    fn ready(&self) -> Result<(), NotReady> {
        self.serving()?;
        self.health
            .security_problem()
            .or_else(|| self.health.lease_denial())
            .or_else(|| self.health.damaged_records.failed_partition())
            .or_else(|| self.health.shortfall())
            .or_else(|| self.health.unstarted())
            .map_or(Ok(()), |reason| Err(NotReady(reason)))
    }

    fn serving(&self) -> Result<(), NotReady> {
        match self.health.not_serving_reason(self.clock.now()) {
            None => Ok(()),
            Some(reason) => Err(NotReady(reason)),
        }
    }
}
