//! The typed settings of a controller.

use std::path::PathBuf;
use std::time::Duration;

use ids::ControllerId;
use metadata::feature::parse_level;
use metadata::principal::Principal;
use metadata::security::Authorizer;

use crate::audit::AuditSettings;
use crate::broker::{
    TopicDefaults, authorizer, check_less_than, check_role, cluster_id, log_dirs, positive_millis,
    super_users,
};
use crate::error::{ConfigError, ConfigErrorKind};
use crate::initial_credentials::{InitialCredential, initial_credentials};
use crate::listeners::{
    ControllerListener, controller_advertised_endpoint, controller_listeners, controller_sasl_settings,
    controller_tls_settings,
};
use crate::metrics_listener::{MetricsListener, metrics_listener};
use crate::node::{NodeConfig, Role};
use crate::sasl::SaslClientSettings;
use crate::tls::TlsSettings;
use crate::voters::{BOOTSTRAP_SERVERS, ControllerAddress, VOTERS, Voter, parse_bootstrap_servers, voters};

/// The settings of a controller. Topic settings come from [`super::TopicSettings`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ControllerSettings {
    /// `node.id`.
    pub node_id: ControllerId,
    /// `cluster.id`. If it is unset, the controllers generate one when they bootstrap the cluster.
    pub cluster_id: Option<String>,
    /// The listeners for other controllers and for brokers. Never empty.
    pub listeners: Vec<ControllerListener>,
    /// TLS for connections to other controllers. `None` means plaintext.
    pub controller_tls: Option<TlsSettings>,
    /// `controller.listener.trusted.network`: allows a plaintext listener that other hosts can reach.
    pub trusts_network: bool,
    /// SASL for connections to other controllers, if they require it.
    pub controller_sasl: Option<SaslClientSettings>,
    /// `None` if the audit log is off.
    pub audit: Option<AuditSettings>,
    /// The authorizer settings. `None` allows every request.
    pub authorizer: Option<Authorizer>,
    /// `initial.scram.credentials`: the users that a new cluster starts with.
    pub initial_credentials: Vec<InitialCredential>,
    /// `super.users`: principals that may act as nodes.
    pub super_users: Vec<Principal>,
    /// `controller.quorum.voters`, sorted by ID. Includes this node, unless bootstrap servers are set.
    pub voters: Vec<Voter>,
    /// `controller.quorum.bootstrap.servers`.
    pub bootstrap_servers: Vec<ControllerAddress>,
    /// `controller.quorum.auto.join.enable`.
    pub auto_join: bool,
    /// The host and port at which other nodes reach this node. No host means this machine's name.
    pub advertised: (Option<String>, u16),
    /// `metadata.log.dir`, else the first of the log directories.
    pub metadata_dir: PathBuf,
    pub election: ElectionTimeout,
    /// `broker.heartbeat.interval.ms`.
    pub heartbeat_interval: Duration,
    /// `broker.session.timeout.ms`.
    pub session_timeout: Duration,
    /// `broker.session.disconnect.grace.ms`.
    pub disconnect_grace: Duration,
    /// `broker.session.silence.ms`; `None` where `broker.session.witnesses.enable` is off.
    pub witness_timeout: Option<Duration>,
    /// `unclean.leader.election.wait.ms`.
    pub unclean_election_wait: Duration,
    /// `metadata.max.idle.interval.ms`. `None` disables no-op records.
    pub idle_interval: Option<Duration>,
    /// `leader.imbalance.check.interval.seconds`; `None` where `auto.leader.rebalance.enable` is false.
    pub rebalance_interval: Option<Duration>,
    /// `controller.quota.window.num` times `controller.quota.window.size.seconds`: the burst that a client may run
    /// ahead of its mutation quota.
    pub mutation_window: Duration,
    pub snapshots: SnapshotSettings,
    pub history: HistorySettings,
    /// `initial.feature.levels`: the feature levels of a new cluster, if they are not the newest.
    pub initial_levels: Vec<(String, i16)>,
    pub topics: TopicDefaults,
    /// `metrics.listener`.
    pub metrics: Option<MetricsListener>,
}

/// The range from which each election timeout is chosen at random.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ElectionTimeout {
    /// `controller.quorum.election.timeout.ms`.
    pub min: Duration,
    /// `controller.quorum.fetch.timeout.ms`.
    pub max: Duration,
}

/// The thresholds that trigger a metadata snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SnapshotSettings {
    /// `metadata.log.max.record.bytes.between.snapshots`.
    pub bytes_between: u64,
    /// `metadata.log.max.snapshot.interval.ms`. `None` means no limit.
    pub age_max: Option<Duration>,
}

/// The retention limits of the metadata history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HistorySettings {
    /// `metadata.max.retention.bytes`. `None` means no limit.
    pub bytes_max: Option<u64>,
    /// `metadata.max.retention.ms`. `None` means no limit.
    pub age_max_ms: Option<u64>,
}

impl ControllerSettings {
    /// Builds the settings of a controller.
    ///
    /// # Errors
    /// Every conflict between keys that are valid on their own.
    pub fn from_config(config: &NodeConfig) -> Result<Self, Vec<ConfigError>> {
        check_role(config, Role::Controller)?;
        let mut errors = Vec::new();
        let dirs = log_dirs(config, &mut errors);
        let metadata_dir = config.text("metadata.log.dir").map(PathBuf::from);
        let listeners = controller_listeners(config, &mut errors);
        let voters = validated_voters(config, &mut errors);
        let advertised = match voters.iter().find(|voter| voter.id.0 == config.node_id().0) {
            Some(this_node) => Some((Some(this_node.host.clone()), this_node.port)),
            None if config.list(BOOTSTRAP_SERVERS).is_empty() => None,
            None => controller_advertised_endpoint(config, &listeners, &mut errors)
                .map(|this_node| (this_node.host, this_node.port)),
        };
        let settings = Self {
            node_id: ControllerId(config.node_id().0),
            cluster_id: cluster_id(config, &mut errors),
            controller_sasl: controller_sasl_settings(config, &listeners, &mut errors),
            listeners,
            controller_tls: controller_tls_settings(config, &mut errors),
            trusts_network: config.boolean("controller.listener.trusted.network"),
            authorizer: authorizer(config, &mut errors),
            audit: AuditSettings::parse(config, &mut errors),
            initial_credentials: initial_credentials(config, &mut errors),
            super_users: super_users(config, &mut errors),
            voters,
            bootstrap_servers: parse_bootstrap_servers(config, &mut errors),
            auto_join: config.boolean("controller.quorum.auto.join.enable"),
            advertised: advertised.unwrap_or_default(),
            metadata_dir: metadata_dir.or_else(|| dirs.first().cloned()).unwrap_or_default(),
            election: ElectionTimeout::from_config(config, &mut errors),
            heartbeat_interval: positive_millis(config, "broker.heartbeat.interval.ms", &mut errors),
            session_timeout: positive_millis(config, "broker.session.timeout.ms", &mut errors),
            disconnect_grace: config.millis("broker.session.disconnect.grace.ms"),
            witness_timeout: (config.boolean("broker.session.witnesses.enable"))
                .then(|| config.millis("broker.session.silence.ms")),
            unclean_election_wait: config.millis("unclean.leader.election.wait.ms"),
            idle_interval: nonzero(config.millis("metadata.max.idle.interval.ms")),
            rebalance_interval: config.boolean("auto.leader.rebalance.enable").then(|| {
                let seconds = config.integer("leader.imbalance.check.interval.seconds");
                Duration::from_secs(u64::try_from(seconds).expect(
                    "the number of seconds must be positive, because the catalogue allows only positive \
                     values",
                ))
            }),
            mutation_window: mutation_window(config),
            snapshots: SnapshotSettings::from_config(config),
            history: HistorySettings {
                bytes_max: config.integer("metadata.max.retention.bytes").try_into().ok(),
                age_max_ms: config.integer("metadata.max.retention.ms").try_into().ok(),
            },
            initial_levels: initial_levels(config, &mut errors),
            topics: TopicDefaults::from_config(config, &mut errors),
            metrics: metrics_listener(config, &mut errors),
        };
        check_less_than(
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
    fn from_config(config: &NodeConfig) -> Self {
        let bytes = config.integer("metadata.log.max.record.bytes.between.snapshots");
        Self {
            bytes_between: u64::try_from(bytes)
                .expect("the byte count must not be negative, because the catalogue rejects negative values"),
            age_max: nonzero(config.millis("metadata.log.max.snapshot.interval.ms")),
        }
    }
}

impl ElectionTimeout {
    // Kafka's defaults of one and two seconds would make every failover slower than a second, so Millrace has its own.
    // If only one bound is set, the other is adjusted.
    fn from_config(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Self {
        const MIN_KEY: &str = "controller.quorum.election.timeout.ms";
        const MAX_KEY: &str = "controller.quorum.fetch.timeout.ms";
        // The leader sends 1.5 heartbeats per timeout. Below this limit, a busy machine would cause needless elections.
        const LOWER_LIMIT: Duration = Duration::from_millis(100);
        let provided = |key| config.raw_value(key).map(|_| config.millis(key));
        let default_min = config.millis(MIN_KEY);
        let default_max = config.millis(MAX_KEY);
        let (shortest, longest) = match (provided(MIN_KEY), provided(MAX_KEY)) {
            (None, None) => (default_min, default_max),
            (Some(shortest), None) => (shortest, default_max.max(shortest * 2)),
            (None, Some(longest)) => (default_min.min(longest / 2), longest),
            (Some(shortest), Some(longest)) => (shortest, longest),
        };
        let key = if provided(MIN_KEY).is_some() {
            MIN_KEY
        } else {
            MAX_KEY
        };
        let display_value = config.raw_value(key).unwrap_or_default();
        if shortest < LOWER_LIMIT {
            let lower_limit = if key == MIN_KEY {
                LOWER_LIMIT
            } else {
                LOWER_LIMIT * 2
            };
            let allowed = format!("must be an integer of {} or more", lower_limit.as_millis());
            errors.push(ConfigError::new(
                key,
                Some(display_value),
                ConfigErrorKind::OutOfRange,
                allowed,
            ));
        } else if longest <= shortest {
            errors.push(ConfigError::conflict(
                key,
                display_value,
                format!("must be less than {MAX_KEY}, which is {}", longest.as_millis()),
            ));
        }
        Self {
            min: shortest,
            max: longest,
        }
    }
}

fn validated_voters(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Vec<Voter> {
    let before = errors.len();
    let voters = voters(config, errors);
    if before < errors.len() || !config.list(BOOTSTRAP_SERVERS).is_empty() {
        return voters;
    }
    if voters.is_empty() {
        let allowed = "list all controllers, including this one, as id@host:port separated by commas, or set \
         controller.quorum.bootstrap.servers";
        errors.push(ConfigError::missing(VOTERS, allowed));
    } else if !voters.iter().any(|voter| voter.id.0 == config.node_id().0) {
        let provided = config.raw_value(VOTERS).unwrap_or_default();
        let allowed = format!(
            "must include this controller, whose node.id is {}",
            config.node_id()
        );
        errors.push(ConfigError::conflict(VOTERS, provided, allowed));
    }
    voters
}

fn initial_levels(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Vec<(String, i16)> {
    const KEY: &str = "initial.feature.levels";
    let mut levels: Vec<(String, i16)> = Vec::new();
    for item in config.list(KEY) {
        let read = match item.split_once('=').map(|(name, level)| (name.trim(), level)) {
            None => Err(
                "must be a list of FEATURE=LEVEL, such as metadata.version=4.1,millrace.version=0".to_owned(),
            ),
            Some((name, _)) if levels.iter().any(|(provided, _)| provided == name) => {
                Err(format!("{name} is listed more than once"))
            }
            Some((name, level)) => parse_level(name, level).map(|level| (name.to_owned(), level)),
        };
        match read {
            Ok(level) => levels.push(level),
            Err(allowed) => errors.push(ConfigError::new(
                KEY,
                config.raw_value(KEY),
                ConfigErrorKind::OutOfRange,
                allowed,
            )),
        }
    }
    levels
}

fn mutation_window(config: &NodeConfig) -> Duration {
    let read = |key| {
        u64::try_from(config.integer(key)).expect(
            "the number of seconds must be positive, because the catalogue allows only positive values",
        )
    };
    let windows = read("controller.quota.window.num");
    Duration::from_secs(windows.saturating_mul(read("controller.quota.window.size.seconds")))
}

fn nonzero(time: Duration) -> Option<Duration> {
    (!time.is_zero()).then_some(time)
}
