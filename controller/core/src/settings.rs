//! The configuration that decisions depend on: timeouts, defaults, and the node configuration that topic settings fall
//! back to.

use std::sync::Arc;
use std::time::Duration;

use config::{ControllerSettings, NodeConfig, TopicDefaults, keys};
use metadata::security::{Authorizer, ScramCredential, ScramMechanism};

/// The default of `broker.session.disconnect.grace.ms`. An operator who raises it wants to wait for a killed broker too.
const DEFAULT_DISCONNECT_GRACE: Duration = Duration::from_secs(1);

/// The controller settings that affect decisions.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The cluster that this controller belongs to.
    pub cluster_id: String,
    /// `broker.session.timeout.ms`: a broker that is unresponsive for longer is fenced (R1.30).
    pub session_timeout: Duration,
    /// `broker.session.disconnect.grace.ms`: the time that a broken stream has to reconnect.
    pub disconnect_grace: Duration,
    /// The same if witnesses find that the broker's port has closed with it.
    pub closed_port_grace: Duration,
    /// `broker.session.silence.ms`; `None` if witnesses are disabled.
    pub witness_silence_timeout: Option<Duration>,
    /// `unclean.leader.election.wait.ms`: the maximum time that an unclean election waits for a starting broker.
    pub unclean_election_wait: Duration,
    /// `restart.lease.timeout.ms`.
    pub restart_lease_timeout: Duration,
    /// `restart.lease.isr.margin`.
    pub restart_isr_margin: usize,
    /// `diskless.balance.delay.ms`.
    pub diskless_balance_delay: Duration,
    /// `broker.heartbeat.interval.ms`.
    pub heartbeat_interval: Duration,
    /// `metadata.max.idle.interval.ms`: a no-op is written after this much idle time; `None` disables it.
    pub idle_interval: Option<Duration>,
    /// The time for which a majority acknowledgement keeps the leader active. No other leader can be elected within it.
    pub quorum_lease: Duration,
    /// The time for which the lease may be expired before the leader steps down.
    pub demotion_timeout: Duration,
    /// The interval of automatic preferred leader elections (R3.72); `None` disables them.
    pub leader_imbalance_check_interval: Option<Duration>,
    /// `None` allows every operation.
    pub authorizer: Option<Authorizer>,
    /// The initial credentials. The first active controller that has any writes them, once per cluster.
    pub initial_credentials: Vec<(String, ScramMechanism, ScramCredential)>,
    /// The burst allowance of the mutation quota: `controller.quota.window.num` windows of
    /// `controller.quota.window.size.seconds`.
    pub mutation_window: Duration,
    /// The feature levels of a new cluster, where they are not the newest.
    pub initial_levels: Vec<(String, i16)>,
    pub topics: TopicDefaults,
    /// This controller's own configuration, the final fallback for topic settings (R4.21).
    pub node: Arc<NodeConfig>,
}

impl Settings {
    /// Builds the settings from a controller's configuration. The initial credentials are hashed and set elsewhere.
    #[must_use]
    pub fn from_config(cluster_id: String, config: &ControllerSettings, node: Arc<NodeConfig>) -> Self {
        Self {
            cluster_id,
            session_timeout: config.session_timeout,
            disconnect_grace: config.disconnect_grace,
            closed_port_grace: if config.disconnect_grace > DEFAULT_DISCONNECT_GRACE {
                config.disconnect_grace
            } else {
                Duration::ZERO
            },
            witness_silence_timeout: config.witness_timeout,
            unclean_election_wait: config.unclean_election_wait,
            restart_lease_timeout: node.millis(keys::RESTART_LEASE_TIMEOUT_MS),
            restart_isr_margin: node.size(keys::RESTART_LEASE_ISR_MARGIN),
            diskless_balance_delay: node.millis(keys::DISKLESS_BALANCE_DELAY_MS),
            heartbeat_interval: config.heartbeat_interval,
            idle_interval: config.idle_interval,
            quorum_lease: config.election.max,
            demotion_timeout: config.election.max,
            leader_imbalance_check_interval: config.rebalance_interval,
            authorizer: config.authorizer.clone(),
            initial_credentials: Vec::new(),
            mutation_window: config.mutation_window,
            initial_levels: config.initial_levels.clone(),
            topics: config.topics.clone(),
            node,
        }
    }
}
