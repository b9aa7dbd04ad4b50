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
use crate::keys::{self, CONTROLLER_QUORUM_BOOTSTRAP_SERVERS, CONTROLLER_QUORUM_VOTERS};
use crate::listeners::{
    ControllerListener, controller_advertised_endpoint, controller_listeners, controller_sasl_settings,
    controller_tls_settings,
};
use crate::metrics_listener::{MetricsListener, metrics_listener};
use crate::node::{NodeConfig, Role};
use crate::sasl::SaslClientSettings;
use crate::tls::TlsSettings;
use crate::typed_key::NodeKey;
use crate::voters::{ControllerAddress, Voter, parse_bootstrap_servers, voters};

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
    /// `super.users` at startup: principals that may act as nodes.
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
        let metadata_dir = config.get(keys::METADATA_LOG_DIR).map(PathBuf::from);
        let listeners = controller_listeners(config, &mut errors);
        let voters = validated_voters(config, &mut errors);
        let advertised = match voters.iter().find(|voter| voter.id.0 == config.node_id().0) {
            Some(this_node) => Some((Some(this_node.host.clone()), this_node.port)),
            None if config.get(CONTROLLER_QUORUM_BOOTSTRAP_SERVERS).is_empty() => None,
            None => controller_advertised_endpoint(config, &listeners, &mut errors)
                .map(|this_node| (this_node.host, this_node.port)),
        };
        let settings = Self {
            node_id: ControllerId(config.node_id().0),
            cluster_id: cluster_id(config, &mut errors),
            controller_sasl: controller_sasl_settings(config, &listeners, &mut errors),
            listeners,
            controller_tls: controller_tls_settings(config, &mut errors),
            trusts_network: config.get(keys::CONTROLLER_LISTENER_TRUSTED_NETWORK),
            authorizer: authorizer(config, &mut errors),
            audit: AuditSettings::parse(config, &mut errors),
            initial_credentials: initial_credentials(config, &mut errors),
            super_users: super_users(config, &mut errors),
            voters,
            bootstrap_servers: parse_bootstrap_servers(config, &mut errors),
            auto_join: config.get(keys::CONTROLLER_QUORUM_AUTO_JOIN_ENABLE),
            advertised: advertised.unwrap_or_default(),
            metadata_dir: metadata_dir.or_else(|| dirs.first().cloned()).unwrap_or_default(),
            election: ElectionTimeout::from_config(config, &mut errors),
            heartbeat_interval: positive_millis(config, keys::BROKER_HEARTBEAT_INTERVAL_MS, &mut errors),
            session_timeout: positive_millis(config, keys::BROKER_SESSION_TIMEOUT_MS, &mut errors),
            disconnect_grace: config.millis(keys::BROKER_SESSION_DISCONNECT_GRACE_MS),
            witness_timeout: (config.get(keys::BROKER_SESSION_WITNESSES_ENABLE))
                .then(|| config.millis(keys::BROKER_SESSION_SILENCE_MS)),
            unclean_election_wait: config.millis(keys::UNCLEAN_LEADER_ELECTION_WAIT_MS),
            idle_interval: nonzero(config.millis(keys::METADATA_MAX_IDLE_INTERVAL_MS)),
            rebalance_interval: config.get(keys::AUTO_LEADER_REBALANCE_ENABLE).then(|| {
                let seconds = config.get(keys::LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS);
                Duration::from_secs(seconds.unsigned_abs())
            }),
            mutation_window: mutation_window(config),
            snapshots: SnapshotSettings::from_config(config),
            history: HistorySettings {
                bytes_max: config.get(keys::METADATA_MAX_RETENTION_BYTES).try_into().ok(),
                age_max_ms: config.get(keys::METADATA_MAX_RETENTION_MS).try_into().ok(),
            },
            initial_levels: initial_levels(config, &mut errors),
            topics: TopicDefaults::from_config(config, &mut errors),
            metrics: metrics_listener(config, &mut errors),
        };
        check_less_than(
            config,
            keys::BROKER_HEARTBEAT_INTERVAL_MS,
            keys::BROKER_SESSION_TIMEOUT_MS,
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
        let bytes = config.get(keys::METADATA_LOG_MAX_RECORD_BYTES_BETWEEN_SNAPSHOTS);
        Self {
            bytes_between: bytes.unsigned_abs(),
            age_max: nonzero(config.millis(keys::METADATA_LOG_MAX_SNAPSHOT_INTERVAL_MS)),
        }
    }
}

impl ElectionTimeout {
    // Kafka's defaults of one and two seconds would make every failover slower than a second, so Millrace has its own.
    // If only one bound is set, the other is adjusted.
    fn from_config(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Self {
        const MIN_KEY: NodeKey<i64> = keys::CONTROLLER_QUORUM_ELECTION_TIMEOUT_MS;
        const MAX_KEY: NodeKey<i64> = keys::CONTROLLER_QUORUM_FETCH_TIMEOUT_MS;
        // The leader sends 1.5 heartbeats per timeout. Below this limit, a busy machine would cause needless elections.
        const LOWER_LIMIT: Duration = Duration::from_millis(100);
        let provided = |key: NodeKey<i64>| config.raw_value(key.name).map(|_| config.millis(key));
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
        let display_value = config.raw_value(key.name).unwrap_or_default();
        if shortest < LOWER_LIMIT {
            let lower_limit = if key.name == MIN_KEY.name {
                LOWER_LIMIT
            } else {
                LOWER_LIMIT * 2
            };
            let allowed = format!("must be an integer of {} or more", lower_limit.as_millis());
            errors.push(key.out_of_range(display_value, allowed));
        } else if longest <= shortest {
            errors.push(key.conflict(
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
    if before < errors.len() || !config.get(CONTROLLER_QUORUM_BOOTSTRAP_SERVERS).is_empty() {
        return voters;
    }
    if voters.is_empty() {
        let allowed = "list all controllers, including this one, as id@host:port separated by commas, or set \
         controller.quorum.bootstrap.servers";
        errors.push(CONTROLLER_QUORUM_VOTERS.missing(allowed));
    } else if !voters.iter().any(|voter| voter.id.0 == config.node_id().0) {
        let provided = config
            .raw_value(CONTROLLER_QUORUM_VOTERS.name)
            .unwrap_or_default();
        let allowed = format!(
            "must include this controller, whose node.id is {}",
            config.node_id()
        );
        errors.push(CONTROLLER_QUORUM_VOTERS.conflict(provided, allowed));
    }
    voters
}

fn initial_levels(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Vec<(String, i16)> {
    let mut levels: Vec<(String, i16)> = Vec::new();
    for item in config.get(keys::INITIAL_FEATURE_LEVELS) {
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
                keys::INITIAL_FEATURE_LEVELS.name,
                config.raw_value(keys::INITIAL_FEATURE_LEVELS.name),
                ConfigErrorKind::OutOfRange,
                allowed,
            )),
        }
    }
    levels
}

fn mutation_window(config: &NodeConfig) -> Duration {
    let read = |key| u64::from(config.non_negative(key));
    let windows = read(keys::CONTROLLER_QUOTA_WINDOW_NUM);
    Duration::from_secs(windows.saturating_mul(read(keys::CONTROLLER_QUOTA_WINDOW_SIZE_SECONDS)))
}

fn nonzero(time: Duration) -> Option<Duration> {
    (!time.is_zero()).then_some(time)
}
