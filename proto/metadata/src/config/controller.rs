//! What a controller does with its configuration, as types.

use std::path::PathBuf;
use std::time::Duration;

use super::broker::{
    TopicDefaults, authorizer, below, cluster_id, expect_role, log_dirs, positive_millis, super_users,
};
use super::error::{ConfigError, Problem};
use super::initial::{InitialCredential, initial_credentials};
use super::listeners::{
    ControllerListener, advertised_by_controller, controller_listeners, login_to_controllers,
    tls_to_controllers,
};
use super::metrics_listener::{MetricsListener, metrics_listener};
use super::node::{NodeConfig, Role};
use super::sasl::LoginSettings;
use super::tls::TlsSettings;
use super::voters::{ControllerAddress, SERVERS, VOTERS, Voter, servers, voters};
use crate::access::Authorizer;
use crate::feature::level_named;
use crate::principal::Principal;
use ids::ControllerId;

/// The settings of a controller. Topic settings come from [`super::TopicSettings`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ControllerSettings {
    /// `node.id`.
    pub node_id: ControllerId,
    /// `cluster.id`; without it the controllers choose one at their first start.
    pub cluster_id: Option<String>,
    /// Where this controller listens for its peers and for brokers; never empty.
    pub listeners: Vec<ControllerListener>,
    /// How it dials other controllers; `None` is in plain text.
    pub tls_to_controllers: Option<TlsSettings>,
    /// `controller.listener.trusted.network`: whether others may reach a listener in plain text.
    pub trusts_network: bool,
    /// How it logs in at other controllers, where they want it.
    pub login_to_controllers: Option<LoginSettings>,
    /// Who may do what, beside the rules; `None` is everybody everything.
    pub authorizer: Option<Authorizer>,
    /// `initial.scram.credentials`: whom the cluster begins with.
    pub initial_credentials: Vec<InitialCredential>,
    /// `super.users`: who may be a node.
    pub super_users: Vec<Principal>,
    /// `controller.quorum.voters`, by id; this node is among them, unless there are bootstrap servers.
    pub voters: Vec<Voter>,
    /// `controller.quorum.bootstrap.servers`.
    pub bootstrap_servers: Vec<ControllerAddress>,
    /// `controller.quorum.auto.join.enable`.
    pub auto_join: bool,
    /// Host and port at which other nodes reach this one; no host is the name of this machine.
    pub advertised: (Option<String>, u16),
    /// `metadata.log.dir`, else the first of the log directories.
    pub metadata_dir: PathBuf,
    /// How long a controller waits for a leader before it stands for election.
    pub election: ElectionTimeout,
    /// `broker.heartbeat.interval.ms`.
    pub heartbeat_interval: Duration,
    /// `broker.session.timeout.ms`.
    pub session_timeout: Duration,
    /// `broker.session.disconnect.grace.ms`.
    pub disconnect_grace: Duration,
    /// `broker.session.silence.ms`; `None` where `broker.session.witnesses.enable` is off.
    pub witnessed_silence: Option<Duration>,
    /// `metadata.max.idle.interval.ms`; `None` is never.
    pub idle_interval: Option<Duration>,
    /// `leader.imbalance.check.interval.seconds`; `None` where `auto.leader.rebalance.enable` is false.
    pub rebalance_interval: Option<Duration>,
    /// `controller.quota.window.num` windows of `controller.quota.window.size.seconds`: so far a client may be ahead of his quota
    /// on changing metadata.
    pub mutation_window: Duration,
    /// When snapshots are taken.
    pub snapshots: SnapshotSettings,
    /// How much of the past is kept.
    pub history: HistorySettings,
    /// `initial.feature.levels`: with which levels a new cluster begins, where not with the newest.
    pub initial_levels: Vec<(String, i16)>,
    /// What a topic gets whose creator does not say.
    pub topics: TopicDefaults,
    /// `metrics.listener`.
    pub metrics: Option<MetricsListener>,
}

/// The range from which an election timeout is drawn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ElectionTimeout {
    /// `controller.quorum.election.timeout.ms`.
    pub shortest: Duration,
    /// `controller.quorum.fetch.timeout.ms`.
    pub longest: Duration,
}

/// When snapshots are taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SnapshotSettings {
    /// `metadata.log.max.record.bytes.between.snapshots`.
    pub bytes_between: u64,
    /// `metadata.log.max.snapshot.interval.ms`; `None` is any age.
    pub age_max: Option<Duration>,
}

/// How much of the past of the metadata is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HistorySettings {
    /// `metadata.max.retention.bytes`; `None` is any size.
    pub bytes_max: Option<u64>,
    /// `metadata.max.retention.ms`; `None` is any age.
    pub age_max_ms: Option<u64>,
}

impl ControllerSettings {
    /// The settings of a node that is a controller.
    ///
    /// # Errors
    /// Everything in which keys, each good by itself, are at odds.
    pub fn from_config(config: &NodeConfig) -> Result<Self, Vec<ConfigError>> {
        expect_role(config, Role::Controller)?;
        let mut errors = Vec::new();
        let dirs = log_dirs(config, &mut errors);
        let metadata_dir = config.text("metadata.log.dir").map(PathBuf::from);
        let listeners = controller_listeners(config, &mut errors);
        let voters = own_voters(config, &mut errors);
        let advertised = match voters.iter().find(|voter| voter.id.0 == config.node_id().0) {
            Some(own) => Some((Some(own.host.clone()), own.port)),
            None if config.list(SERVERS).is_empty() => None,
            None => advertised_by_controller(config, &listeners, &mut errors).map(|own| (own.host, own.port)),
        };
        let settings = Self {
            node_id: ControllerId(config.node_id().0),
            cluster_id: cluster_id(config, &mut errors),
            login_to_controllers: login_to_controllers(config, &listeners, &mut errors),
            listeners,
            tls_to_controllers: tls_to_controllers(config, &mut errors),
            trusts_network: config.truth("controller.listener.trusted.network"),
            authorizer: authorizer(config, &mut errors),
            initial_credentials: initial_credentials(config, &mut errors),
            super_users: super_users(config, &mut errors),
            voters,
            bootstrap_servers: servers(config, &mut errors),
            auto_join: config.truth("controller.quorum.auto.join.enable"),
            advertised: advertised.unwrap_or_default(),
            metadata_dir: metadata_dir.or_else(|| dirs.first().cloned()).unwrap_or_default(),
            election: ElectionTimeout::read(config, &mut errors),
            heartbeat_interval: positive_millis(config, "broker.heartbeat.interval.ms", &mut errors),
            session_timeout: positive_millis(config, "broker.session.timeout.ms", &mut errors),
            disconnect_grace: config.millis("broker.session.disconnect.grace.ms"),
            witnessed_silence: (config.truth("broker.session.witnesses.enable"))
                .then(|| config.millis("broker.session.silence.ms")),
            idle_interval: nonzero(config.millis("metadata.max.idle.interval.ms")),
            rebalance_interval: config.truth("auto.leader.rebalance.enable").then(|| {
                let seconds = config.integer("leader.imbalance.check.interval.seconds");
                Duration::from_secs(u64::try_from(seconds).expect("the tables keep it positive"))
            }),
            mutation_window: mutation_window(config),
            snapshots: SnapshotSettings::read(config),
            history: HistorySettings {
                bytes_max: config.integer("metadata.max.retention.bytes").try_into().ok(),
                age_max_ms: config.integer("metadata.max.retention.ms").try_into().ok(),
            },
            initial_levels: initial_levels(config, &mut errors),
            topics: TopicDefaults::read(config, &mut errors),
            metrics: metrics_listener(config, &mut errors),
        };
        below(
            config,
            "broker.heartbeat.interval.ms",
            "broker.session.timeout.ms",
            &mut errors,
        );
        if errors.is_empty() {
            Ok(settings)
        } else {
            Err(errors)
        }
    }
}

impl SnapshotSettings {
    fn read(config: &NodeConfig) -> Self {
        let bytes = config.integer("metadata.log.max.record.bytes.between.snapshots");
        Self {
            bytes_between: u64::try_from(bytes).expect("the tables keep it from being negative"),
            age_max: nonzero(config.millis("metadata.log.max.snapshot.interval.ms")),
        }
    }
}

impl ElectionTimeout {
    // Kafka's own defaults, one and two seconds, would make every failover slower than a second, so ours are others. The
    // range is widened where a single end is given.
    fn read(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Self {
        const SHORTEST: &str = "controller.quorum.election.timeout.ms";
        const LONGEST: &str = "controller.quorum.fetch.timeout.ms";
        // A leader speaks one and a half times in it; below this a busy machine would elect for nothing.
        const FLOOR: Duration = Duration::from_millis(100);
        let given = |key| config.given_text(key).map(|_| config.millis(key));
        let (usual_shortest, usual_longest) = (config.millis(SHORTEST), config.millis(LONGEST));
        let (shortest, longest) = match (given(SHORTEST), given(LONGEST)) {
            (None, None) => (usual_shortest, usual_longest),
            (Some(shortest), None) => (shortest, usual_longest.max(shortest * 2)),
            (None, Some(longest)) => (usual_shortest.min(longest / 2), longest),
            (Some(shortest), Some(longest)) => (shortest, longest),
        };
        let key = if given(SHORTEST).is_some() {
            SHORTEST
        } else {
            LONGEST
        };
        let shown = config.given_text(key).unwrap_or_default();
        if shortest < FLOOR {
            let least = if key == SHORTEST { FLOOR } else { FLOOR * 2 };
            let allowed = format!("a whole number of {} or more", least.as_millis());
            errors.push(ConfigError::new(key, Some(shown), Problem::OutOfRange, allowed));
        } else if longest <= shortest {
            errors.push(ConfigError::conflict(
                key,
                shown,
                format!("less than {LONGEST}, which is {}", longest.as_millis()),
            ));
        }
        Self { shortest, longest }
    }
}

fn own_voters(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Vec<Voter> {
    let before = errors.len();
    let voters = voters(config, errors);
    if before < errors.len() || !config.list(SERVERS).is_empty() {
        return voters;
    }
    if voters.is_empty() {
        let allowed = "all controllers, this one included, must be given as id@host:port, separated by commas, or be found at \
             controller.quorum.bootstrap.servers";
        errors.push(ConfigError::missing(VOTERS, allowed));
    } else if !voters.iter().any(|voter| voter.id.0 == config.node_id().0) {
        let given = config.given_text(VOTERS).unwrap_or_default();
        let allowed = format!(
            "this controller must be among the voters; its node.id is {}",
            config.node_id()
        );
        errors.push(ConfigError::conflict(VOTERS, given, allowed));
    }
    voters
}

fn initial_levels(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Vec<(String, i16)> {
    const KEY: &str = "initial.feature.levels";
    let mut levels: Vec<(String, i16)> = Vec::new();
    for item in config.list(KEY) {
        let read = match item.split_once('=').map(|(name, level)| (name.trim(), level)) {
            None => {
                Err("a list of FEATURE=LEVEL, such as metadata.version=4.1,millrace.version=0".to_owned())
            }
            Some((name, _)) if levels.iter().any(|(given, _)| given == name) => {
                Err(format!("{name} once only"))
            }
            Some((name, level)) => level_named(name, level).map(|level| (name.to_owned(), level)),
        };
        match read {
            Ok(level) => levels.push(level),
            Err(allowed) => errors.push(ConfigError::new(
                KEY,
                config.given_text(KEY),
                Problem::OutOfRange,
                allowed,
            )),
        }
    }
    levels
}

fn mutation_window(config: &NodeConfig) -> Duration {
    let read = |key| u64::try_from(config.integer(key)).expect("the tables keep it positive");
    let windows = read("controller.quota.window.num");
    Duration::from_secs(windows.saturating_mul(read("controller.quota.window.size.seconds")))
}

fn nonzero(time: Duration) -> Option<Duration> {
    (!time.is_zero()).then_some(time)
}
