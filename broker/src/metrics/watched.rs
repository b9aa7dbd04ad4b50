//! What probes are told: whether this broker serves, whether the next one may go, and if not, why.

use std::sync::Arc;
use std::time::Duration;

use broker_core::lifecycle::{BrokerState, Fencing};
use broker_core::readiness::OutOfSyncReplicas;
use host::Clock;
use ids::{BrokerId, Moment};
use metadata::image::Image;
use observe::{HealthSource, Metrics, NotReady};
use parking_lot::Mutex;

use super::counts::BrokerMetrics;
use crate::storage::recovery::RecoveryProgress;

/// Where the broker is in its life.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum State {
    /// Its directories are being opened.
    Opening,
    /// It asks for its registration.
    Registering,
    /// It reads the metadata and recovers its logs.
    Recovering,
    /// The controller has not unfenced it yet.
    Unfencing,
    /// It serves.
    Serving,
    /// It served, and the controller fenced it.
    Fenced,
    /// It hands its leaderships over.
    ShuttingDown,
    /// It closes its logs.
    Closing,
}

impl State {
    /// Kafka's number for it, as `BrokerState` shows it.
    fn kafka_number(&self) -> u8 {
        match self {
            State::Opening | State::Registering => 1,
            State::Recovering | State::Unfencing => 2,
            State::Serving | State::Fenced => 3,
            State::ShuttingDown => 6,
            State::Closing => 7,
        }
    }

    fn obstacle(&self) -> Option<&'static str> {
        match self {
            State::Opening => Some("starting: the log directories are being opened"),
            State::Registering => Some("starting: no controller has taken the registration yet"),
            State::Recovering => Some("starting: the metadata is read and the logs are opened"),
            State::Unfencing => Some("starting: the controller has not unfenced this broker yet"),
            State::Serving => None,
            State::Fenced => Some("fenced by the controller"),
            State::ShuttingDown => Some("stopping: leaderships are handed over"),
            State::Closing => Some("stopping: the logs are being closed"),
        }
    }
}

/// The broker's own view of its health, told by those who know and read by probes.
#[derive(Debug)]
pub struct Health {
    told: Mutex<Told>,
}

#[derive(Debug)]
struct Told {
    state: State,
    /// Of logs that were not closed in order.
    recovery: Option<Arc<RecoveryProgress>>,
    /// Whether clients can connect; a broker is unfenced a moment before.
    listens: bool,
    /// The last answer of a controller, and how long none may come before this broker counts as fenced.
    answered: Option<(Moment, Duration)>,
    /// This broker, and the newest metadata. None is published before it has this process's registration, so what an earlier
    /// process was in sync with does not count.
    seen: Option<(BrokerId, Arc<Image>)>,
    /// Why controllers do not let this broker follow the metadata: it cannot know then what it is in sync with.
    refused: Option<String>,
}

impl Default for Health {
    fn default() -> Health {
        Health {
            told: Mutex::new(Told {
                state: State::Opening,
                recovery: None,
                listens: false,
                answered: None,
                seen: None,
                refused: None,
            }),
        }
    }
}

impl Health {
    /// The broker has come this far.
    pub fn is(&self, state: State) {
        self.told.lock().state = state;
    }

    /// The session with the controllers is in this phase.
    pub fn lives(&self, phase: &BrokerState) {
        let state = match phase {
            BrokerState::Registering { .. } => State::Registering,
            BrokerState::CatchingUp(_) | BrokerState::Recovering(_) => State::Recovering,
            BrokerState::Unfencing(_) => State::Unfencing,
            BrokerState::Running(_, Fencing::Unfenced) => State::Serving,
            BrokerState::Running(_, Fencing::Fenced) => State::Fenced,
            BrokerState::ShuttingDown { .. } => State::ShuttingDown,
            BrokerState::Stopped => State::Closing,
        };
        self.is(state);
    }

    /// Logs are recovered, as this tells.
    pub fn recovers(&self, progress: Arc<RecoveryProgress>) {
        self.told.lock().recovery = Some(progress);
    }

    /// Clients can connect.
    pub fn listening(&self) {
        self.told.lock().listens = true;
    }

    /// A controller answered; after `timeout` without another answer it will have fenced this broker.
    pub fn answered(&self, now: Moment, timeout: Duration) {
        self.told.lock().answered = Some((now, timeout));
    }

    /// The metadata says this now.
    pub fn sees(&self, me: BrokerId, image: Arc<Image>) {
        self.told.lock().seen = Some((me, image));
    }

    /// A controller refuses the metadata for this reason, or gives it.
    pub fn is_refused(&self, why: Option<&str>) {
        self.told.lock().refused = why.map(str::to_owned);
    }

    fn out_of_sync(&self) -> Option<OutOfSyncReplicas> {
        let (me, image) = self.told.lock().seen.clone()?;
        OutOfSyncReplicas::for_broker(&image, me)
    }

    fn obstacle(&self, now: Moment) -> Option<String> {
        let told = self.told.lock();
        if let Some(why) = &told.refused {
            return Some(format!("the controllers refuse the metadata: {why}"));
        }
        if let (State::Recovering, Some(recovery)) = (&told.state, &told.recovery)
            && 0 < recovery.left()
        {
            let (left, of) = (recovery.left(), recovery.total());
            return Some(format!(
                "starting: logs are being recovered, {left} of {of} are left"
            ));
        }
        if let Some(obstacle) = told.state.obstacle() {
            return Some(obstacle.to_owned());
        }
        if !told.listens {
            return Some("starting: the listeners are being opened".to_owned());
        }
        let (at, timeout) = told.answered?;
        let silent = now.since(at);
        (timeout < silent).then(|| {
            let silent_s = silent.as_secs();
            format!("no controller has answered for {silent_s} s, so this broker is probably fenced")
        })
    }
}

/// What the endpoint asks.
pub struct Watch {
    /// Counts.
    pub metrics: Arc<BrokerMetrics>,
    /// State.
    pub health: Arc<Health>,
    /// Time.
    pub clock: Arc<dyn Clock>,
}

impl Watch {
    /// A broker that begins. Its state is one of its metrics.
    #[must_use]
    pub fn new(clock: Arc<dyn Clock>) -> Watch {
        let watch = Watch {
            metrics: BrokerMetrics::new(Arc::clone(&clock)),
            health: Arc::default(),
            clock,
        };
        show_state(&watch.metrics.metrics, Arc::clone(&watch.health));
        watch
    }
}

fn show_state(metrics: &Metrics, health: Arc<Health>) {
    metrics.register_collector(move |gathered| {
        let number = health.told.lock().state.kafka_number();
        gathered.gauge(
            "kafka_server_kafkaserver_brokerstate",
            "1 starting, 2 recovering, 3 running, 6 handing leaderships over, 7 closing its logs.",
            f64::from(number),
        );
        gathered.gauge(
            "millrace_replicas_out_of_sync",
            "Replicas here that are counted on and are not in the ISR. The broker is not ready while there are any.",
            health.out_of_sync().map_or(0, |found| found.count) as f64,
        );
    });
}

impl HealthSource for Watch {
    fn metrics(&self) -> Result<String, String> {
        self.metrics.metrics.encode()
    }

    fn ready(&self) -> Result<(), NotReady> {
        self.serving()?;
        match self.health.out_of_sync() {
            None => Ok(()),
            Some(found) => Err(NotReady(found.to_string())),
        }
    }

    fn serving(&self) -> Result<(), NotReady> {
        match self.health.obstacle(self.clock.now()) {
            None => Ok(()),
            Some(obstacle) => Err(NotReady(obstacle)),
        }
    }
}
