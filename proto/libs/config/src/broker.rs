//! The typed settings of a broker.

use std::path::PathBuf;
use std::time::Duration;

use ids::BrokerId;
use metadata::principal::Principal;
use metadata::security::Authorizer;

use crate::audit::AuditSettings;
use crate::error::ConfigError;
use crate::listeners::{
    BrokerListener, ListenerAddress, broker_listeners, controller_sasl_settings, controller_tls_settings,
    inter_broker_sasl_settings,
};
use crate::metrics_listener::{MetricsListener, metrics_listener};
use crate::node::{NodeConfig, Role};
use crate::object_store::{ObjectStoreSettings, enabled_store};
use crate::per_ip_limits::validate_per_ip_limits;
use crate::properties::ValueOrigin;
use crate::registry_listener::registry_listener;
use crate::sasl::SaslClientSettings;
use crate::skip_offsets::SkipOffsets;
use crate::tls::TlsSettings;
use crate::typed_key::{NodeKey, keys, topic_keys};
use crate::unused_security::check_client_auth_listeners;
use crate::voters::{ControllerAddress, controllers};

/// The settings of a broker. Topic settings come from [`super::TopicSettings`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(alias = "KafkaConfig")]
pub struct BrokerSettings {
    /// `node.id`.
    pub node_id: BrokerId,
    /// `cluster.id`. If it is unset, the broker adopts the controllers' cluster ID.
    pub cluster_id: Option<String>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// `listeners` and `advertised.listeners`.
    pub listeners: Vec<BrokerListener>,
    /// The name of the inter-broker listener, which is always an advertised listener.
    pub inter_broker_listener: String,
    /// `controller.quorum.voters`, else `controller.quorum.bootstrap.servers`; never empty.
    pub controllers: Vec<ControllerAddress>,
    /// The first of `controller.listener.names`, used when the controllers are described.
    pub controller_listener: String,
    /// TLS for connections to controllers. `None` means plaintext.
    pub controller_tls: Option<TlsSettings>,
    /// SASL for connections to controllers, if they require it.
    pub controller_sasl: Option<SaslClientSettings>,
    /// `None` if the audit log is off.
    pub audit: Option<AuditSettings>,
    /// SASL for connections to other brokers, if they require it.
    pub inter_broker_sasl: Option<SaslClientSettings>,
    /// `super.users` at startup: principals that may act as nodes and that bypass ACLs.
    pub super_users: Vec<Principal>,
    /// The authorizer settings. `None` allows every request.
    pub authorizer: Option<Authorizer>,
    /// `log.dirs`, else `log.dir`; never empty.
    pub log_dirs: Vec<PathBuf>,
    /// `broker.heartbeat.interval.ms`.
    pub heartbeat_interval: Duration,
    /// `broker.session.timeout.ms`.
    pub session_timeout: Duration,
    /// `broker.session.witnesses.enable`.
    pub is_witness: bool,
    /// `initial.broker.registration.timeout.ms`.
    pub registration_timeout: Duration,
    pub limits: ConnectionLimits,
    pub topics: TopicDefaults,
    /// `replica.lag.time.max.ms`.
    pub replica_lag_max: Duration,
    pub replica_fetch: ReplicaFetchSettings,
    /// `replica.selector.class`.
    pub replica_selector: ReplicaSelector,
    /// `replica.high.watermark.checkpoint.interval.ms`.
    pub high_watermark_checkpoint_interval: Duration,
    /// `producer.id.expiration.ms`.
    pub producer_expiration: Duration,
    /// `metrics.listener`.
    pub metrics: Option<MetricsListener>,
    /// `schema.registry.listener`. Its name is that of one of `listeners`.
    pub schema_registry: Option<ListenerAddress>,
    /// `None` unless `remote.log.storage.system.enable` is true.
    pub object_store: Option<ObjectStoreSettings>,
}

/// Limits on connections and requests that are fixed at startup. The limits on the number of connections are dynamic:
/// see [`super::broker_value`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConnectionLimits {
    /// `socket.request.max.bytes`: a longer frame closes the connection.
    pub request_bytes_max: u32,
    /// `queued.max.request.bytes`, where 0 or less means unlimited. `None` if unset: the limit then depends on the
    /// memory.
    pub queued_bytes_max: Option<i64>,
    /// `connections.max.idle.ms`. `None` disables the timeout.
    pub idle_timeout: Option<Duration>,
    /// `max.request.partition.size.limit` (DescribeTopicPartitions).
    pub described_partitions_max: u32,
    /// `fetch.max.bytes`.
    pub fetch_bytes_max: u32,
    /// `max.incremental.fetch.session.cache.slots`.
    pub fetch_sessions_max: u32,
    /// `quota.window.num`.
    pub quota_windows: u32,
    /// `quota.window.size.seconds`.
    pub quota_window: Duration,
}

/// Defaults for new topics, and the switches for topic auto-creation and deletion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicDefaults {
    /// `num.partitions`.
    pub partitions: u32,
    /// `default.replication.factor`.
    pub replication_factor: u16,
    /// `auto.create.topics.enable`.
    pub auto_create: bool,
    /// `delete.topic.enable`.
    pub delete_enabled: bool,
}

/// The settings for fetching from partition leaders.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaFetchSettings {
    /// `replica.fetch.backoff.ms`.
    pub backoff: Duration,
    /// `replica.fetch.max.bytes`, per partition.
    pub partition_bytes_max: u32,
    /// `replica.fetch.response.max.bytes`.
    pub response_bytes_max: u32,
    /// `replica.fetch.min.bytes`.
    pub bytes_min: u32,
    /// `replica.fetch.wait.max.ms`.
    pub wait_max: Duration,
    /// `replica.socket.timeout.ms`.
    pub socket_timeout: Duration,
}

/// The policy that chooses the replica from which a consumer reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReplicaSelector {
    Leader,
    /// A replica in the consumer's rack, if there is one.
    RackAware,
    /// A custom Java class, which cannot run here; consumers read from the leader. This is harmless, so the broker
    /// still starts.
    Unknown(String),
}

impl ReplicaSelector {
    /// The only selector class that ships with Kafka.
    pub const RACK_AWARE: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

    fn from_config(config: &NodeConfig) -> Self {
        match config.get(keys::REPLICA_SELECTOR_CLASS) {
            None => Self::Leader,
            Some(class) if class == Self::RACK_AWARE => Self::RackAware,
            Some(class) => Self::Unknown(class),
        }
    }
}

impl BrokerSettings {
    /// Builds the settings of a broker.
    ///
    /// # Errors
    /// Every conflict between keys that are valid on their own.
    pub fn from_config(config: &NodeConfig) -> Result<Self, Vec<ConfigError>> {
        check_role(config, Role::Broker)?;
        let mut errors = Vec::new();
        let (listeners, inter_broker_listener) = broker_listeners(config, &mut errors);
        check_client_auth_listeners(config, &mut errors);
        let inter_broker_sasl =
            inter_broker_sasl_settings(config, &listeners, &inter_broker_listener, &mut errors);
        let settings = Self {
            node_id: BrokerId(config.node_id().0),
            cluster_id: cluster_id(config, &mut errors),
            rack: config.get(keys::BROKER_RACK),
            schema_registry: registry_listener(config, &listeners, &mut errors),
            listeners,
            inter_broker_listener,
            controllers: controllers(config, &mut errors),
            controller_listener: controller_listener(config),
            controller_tls: controller_tls_settings(config, &mut errors),
            controller_sasl: controller_sasl_settings(config, &[], &mut errors),
            inter_broker_sasl,
            super_users: super_users(config, &mut errors),
            authorizer: authorizer(config, &mut errors),
            audit: AuditSettings::parse(config, &mut errors),
            log_dirs: cordonable_log_dirs(config, &mut errors),
            heartbeat_interval: positive_millis(config, keys::BROKER_HEARTBEAT_INTERVAL_MS, &mut errors),
            session_timeout: positive_millis(config, keys::BROKER_SESSION_TIMEOUT_MS, &mut errors),
            is_witness: config.get(keys::BROKER_SESSION_WITNESSES_ENABLE),
            registration_timeout: positive_millis(
                config,
                keys::INITIAL_BROKER_REGISTRATION_TIMEOUT_MS,
                &mut errors,
            ),
            limits: ConnectionLimits::from_config(config, &mut errors),
            topics: TopicDefaults::from_config(config, &mut errors),
            replica_lag_max: positive_millis(config, keys::REPLICA_LAG_TIME_MAX_MS, &mut errors),
            replica_fetch: ReplicaFetchSettings::from_config(config, &mut errors),
            replica_selector: ReplicaSelector::from_config(config),
            high_watermark_checkpoint_interval: positive_millis(
                config,
                keys::REPLICA_HIGH_WATERMARK_CHECKPOINT_INTERVAL_MS,
                &mut errors,
            ),
            producer_expiration: config.millis(keys::PRODUCER_ID_EXPIRATION_MS),
            metrics: metrics_listener(config, &mut errors),
            object_store: enabled_store(config, &mut errors),
        };
        for (interval, timeout) in [
            (
                keys::BROKER_HEARTBEAT_INTERVAL_MS,
                keys::BROKER_SESSION_TIMEOUT_MS,
            ),
            (keys::REPLICA_FETCH_WAIT_MAX_MS, keys::REPLICA_LAG_TIME_MAX_MS),
        ] {
            check_less_than(config, interval, timeout, &mut errors);
        }
        check_internal_segment_sizes(config, &mut errors);
        if settings.replica_fetch.socket_timeout < settings.replica_fetch.wait_max {
            let provided = settings.replica_fetch.socket_timeout.as_millis().to_string();
            let allowed = "must be at least replica.fetch.wait.max.ms";
            errors.push(keys::REPLICA_SOCKET_TIMEOUT_MS.conflict(&provided, allowed));
        }
        if errors.is_empty() {
            Ok(settings)
        } else {
            Err(errors)
        }
    }
}

/// An internal topic gets these sizes as its `segment.bytes`. With an invalid one it could never be created.
fn check_internal_segment_sizes(config: &NodeConfig, errors: &mut Vec<ConfigError>) {
    let segment_bytes = topic_keys::SEGMENT_BYTES.definition();
    for key in [
        keys::OFFSETS_TOPIC_SEGMENT_BYTES,
        keys::TRANSACTION_STATE_LOG_SEGMENT_BYTES,
    ] {
        let error = segment_bytes.parse(&config.get(key).to_string()).err();
        errors.extend(error.map(|error| ConfigError {
            key: key.to_string(),
            ..error
        }));
    }
}

impl ConnectionLimits {
    fn from_config(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Self {
        errors.extend(validate_per_ip_limits(config).err());
        let skipped = config.get(keys::COORDINATOR_LOAD_SKIP_OFFSETS);
        errors.extend(SkipOffsets::parse(&skipped.unwrap_or_default()).err());
        let idle = config.get(keys::CONNECTIONS_MAX_IDLE_MS);
        Self {
            request_bytes_max: config.non_negative(keys::SOCKET_REQUEST_MAX_BYTES),
            queued_bytes_max: config.get(keys::QUEUED_MAX_REQUEST_BYTES),
            idle_timeout: u64::try_from(idle).ok().map(Duration::from_millis),
            described_partitions_max: config.non_negative(keys::MAX_REQUEST_PARTITION_SIZE_LIMIT),
            fetch_bytes_max: config.non_negative(keys::FETCH_MAX_BYTES),
            fetch_sessions_max: config.non_negative(keys::MAX_INCREMENTAL_FETCH_SESSION_CACHE_SLOTS),
            quota_windows: config.non_negative(keys::QUOTA_WINDOW_NUM),
            quota_window: Duration::from_secs(config.non_negative(keys::QUOTA_WINDOW_SIZE_SECONDS).into()),
        }
    }
}

impl TopicDefaults {
    pub(crate) fn from_config(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Self {
        let replication_factor = positive(config, keys::DEFAULT_REPLICATION_FACTOR, errors);
        let fits = u16::try_from(replication_factor)
            .ok()
            .filter(|factor| *factor <= i16::MAX as u16);
        if fits.is_none() {
            let provided = replication_factor.to_string();
            let allowed = "must be an integer from 1 to 32767";
            errors.push(keys::DEFAULT_REPLICATION_FACTOR.out_of_range(&provided, allowed));
        }
        Self {
            partitions: config.non_negative(keys::NUM_PARTITIONS),
            replication_factor: fits.unwrap_or(1),
            auto_create: config.get(keys::AUTO_CREATE_TOPICS_ENABLE),
            delete_enabled: config.get(keys::DELETE_TOPIC_ENABLE),
        }
    }
}

impl ReplicaFetchSettings {
    fn from_config(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Self {
        Self {
            backoff: config.millis(keys::REPLICA_FETCH_BACKOFF_MS),
            partition_bytes_max: config.non_negative(keys::REPLICA_FETCH_MAX_BYTES),
            response_bytes_max: config.non_negative(keys::REPLICA_FETCH_RESPONSE_MAX_BYTES),
            bytes_min: positive(config, keys::REPLICA_FETCH_MIN_BYTES, errors),
            wait_max: positive_millis(config, keys::REPLICA_FETCH_WAIT_MAX_MS, errors),
            socket_timeout: positive_millis(config, keys::REPLICA_SOCKET_TIMEOUT_MS, errors),
        }
    }
}

/// Reads a 32-bit key that must be at least 1, although the catalogue allows less.
fn positive(config: &NodeConfig, key: NodeKey<i64>, errors: &mut Vec<ConfigError>) -> u32 {
    let number = config.get(key);
    if number < 1 {
        let text = number.to_string();
        errors.push(key.out_of_range(&text, "must be an integer of 1 or more"));
    }
    u32::try_from(number).unwrap_or(1)
}

/// Reads a duration that must be positive, although the catalogue allows less.
pub(crate) fn positive_millis(
    config: &NodeConfig,
    key: NodeKey<i64>,
    errors: &mut Vec<ConfigError>,
) -> Duration {
    positive(config, key, errors);
    config.millis(key)
}

/// Reports a conflict unless `min_key` is less than `max_key`.
pub(crate) fn check_less_than(
    config: &NodeConfig,
    min_key: NodeKey<i64>,
    max_key: NodeKey<i64>,
    errors: &mut Vec<ConfigError>,
) {
    let small = config.get(min_key);
    let large = config.get(max_key);
    if large <= small {
        let allowed = format!("must be less than {max_key}, which is {large}");
        errors.push(min_key.conflict(&small.to_string(), allowed));
    }
}

/// Rejects a configuration for the other role. Further errors would be meaningless in that case.
pub(crate) fn check_role(config: &NodeConfig, role: Role) -> Result<(), Vec<ConfigError>> {
    let name = role.name();
    if config.role() == role {
        return Ok(());
    }
    let provided = config.raw_value(keys::PROCESS_ROLES.name).unwrap_or_default();
    Err(vec![keys::PROCESS_ROLES.conflict(
        provided,
        format!("must be {name}, because this program is millrace-{name}"),
    )])
}

/// `controller.listener.names` is optional on a broker.
fn controller_listener(config: &NodeConfig) -> String {
    let names = config.get(keys::CONTROLLER_LISTENER_NAMES);
    names
        .into_iter()
        .next()
        .unwrap_or_else(|| "CONTROLLER".to_owned())
}

/// Parses `super.users`. The separator is a semicolon, because certificate subjects contain commas.
pub(crate) fn super_users(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Vec<Principal> {
    let text = config.get(keys::SUPER_USERS).unwrap_or_default();
    let mut found = Vec::new();
    for entry in text.split(';').map(str::trim).filter(|entry| !entry.is_empty()) {
        match entry.parse() {
            Ok(principal) => found.push(principal),
            Err(()) => {
                let allowed = "must be User:name entries separated by semicolons, such as \
                 User:CN=broker-1;User:CN=broker-2";
                errors.push(keys::SUPER_USERS.wrong_type(entry, allowed));
            }
        }
    }
    found
}

/// Parses `authorizer.class.name`. Only Kafka's `StandardAuthorizer` is accepted; Millrace's authorizer makes the same
/// decisions.
pub(crate) fn authorizer(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Option<Authorizer> {
    let name = config.get(keys::AUTHORIZER_CLASS_NAME)?;
    if name != STANDARD_AUTHORIZER {
        let allowed = format!("must be {STANDARD_AUTHORIZER}, or empty to disable ACLs");
        errors.push(keys::AUTHORIZER_CLASS_NAME.out_of_range(&name, allowed));
    }
    Some(Authorizer {
        // Errors in `super.users` are already reported elsewhere.
        super_users: super_users(config, &mut Vec::new()),
        allow_if_no_acl_found: config.get(keys::ALLOW_EVERYONE_IF_NO_ACL_FOUND),
    })
}

impl NodeConfig {
    /// Returns the principals of `super.users`.
    ///
    /// # Errors
    /// One error for each entry that is not a principal.
    pub fn super_users(&self) -> Result<Vec<Principal>, Vec<ConfigError>> {
        let mut errors = Vec::new();
        let principals = super_users(self, &mut errors);
        if errors.is_empty() {
            Ok(principals)
        } else {
            Err(errors)
        }
    }

    /// Returns a copy of this configuration with other super users, and its authorizer.
    pub fn with_super_users(&self, principals: &[Principal]) -> (NodeConfig, Option<Authorizer>) {
        let mut config = self.clone();
        if !principals.is_empty() {
            let names = Vec::from_iter(principals.iter().map(ToString::to_string));
            let stored = config.set("super.users", names.join(";"), ValueOrigin::File);
            stored.expect("super.users takes any text");
        }
        let authorizer = authorizer(&config, &mut Vec::new());
        (config, authorizer)
    }
}

pub(crate) const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// Parses `cluster.id`, which must be valid both for Kafka and for the nodes' file systems.
pub(crate) fn cluster_id(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Option<String> {
    let id = config.get(keys::CLUSTER_ID)?;
    let is_valid = id
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte));
    if !is_valid || id.len() > 249 {
        let allowed = "must be at most 249 characters from letters, digits, '_', '-' and '.'";
        errors.push(keys::CLUSTER_ID.out_of_range(&id, allowed));
    }
    Some(id)
}

/// Returns the log directories. The shell checks for nested directories, because that needs the file system.
pub(crate) fn log_dirs(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Vec<PathBuf> {
    let key = if config.raw_value(keys::LOG_DIRS.name).is_some() {
        keys::LOG_DIRS
    } else {
        keys::LOG_DIR
    };
    let dirs: Vec<PathBuf> = config.get(key).into_iter().map(PathBuf::from).collect();
    if dirs.is_empty() {
        errors.push(key.missing("set at least one directory"));
    }
    dirs
}

/// Returns the log directories, and validates `cordoned.log.dirs` against them.
fn cordonable_log_dirs(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Vec<PathBuf> {
    let dirs = log_dirs(config, errors);
    let cordoned = config.raw_value(keys::CORDONED_LOG_DIRS.name).unwrap_or_default();
    errors.extend(super::cordon::cordoned_indexes(cordoned, &dirs).err());
    dirs
}
