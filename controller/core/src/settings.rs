//! What the operator decides about decisions: timeouts, defaults, and the file that topic configuration falls back on.

use std::sync::Arc;
use std::time::Duration;

use metadata::config::{ControllerSettings, NodeConfig, TopicDefaults};
use metadata::security::{Authorizer, ScramCredential, ScramMechanism};

/// The settings of a controller, as far as decisions depend on them.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The cluster that this controller belongs to.
    pub cluster_id: String,
    /// `broker.session.timeout.ms`: a broker that is silent for longer is fenced (R1.30).
    pub session_timeout: Duration,
    /// `broker.session.disconnect.grace.ms`: how long a broken stream is waited for.
    pub disconnect_grace: Duration,
    /// `broker.session.silence.ms`; `None` where witnesses do not count.
    pub witness_silence_timeout: Option<Duration>,
    /// `broker.heartbeat.interval.ms`: for so long a broker has nothing to say.
    pub heartbeat_interval: Duration,
    /// `metadata.max.idle.interval.ms`: a no-op is written after so much silence; `None` is never.
    pub idle_interval: Option<Duration>,
    /// How long a quorum's acknowledgement makes its leader the active controller: nobody else can be elected in it.
    pub quorum_lease: Duration,
    /// How long the lease may be lapsed before the leader stops being active.
    pub demotion_timeout: Duration,
    /// How often leadership goes back to preferred replicas by itself (R3.72); `None` is never.
    pub leader_imbalance_check_interval: Option<Duration>,
    /// Who may do what, beside the rules; `None` is everybody everything.
    pub authorizer: Option<Authorizer>,
    /// Whom the cluster begins with; written once in its life, by whoever is active first with them.
    pub initial_credentials: Vec<(String, ScramMechanism, ScramCredential)>,
    /// How much change of the metadata a client may be ahead of his quota: `controller.quota.window.num` windows of
    /// `controller.quota.window.size.seconds`.
    pub mutation_window: Duration,
    /// With which levels an empty log begins, where not with the newest.
    pub initial_levels: Vec<(String, i16)>,
    /// What a topic gets whose creator does not say.
    pub topics: TopicDefaults,
    /// This controller's own file, the last word on topic configuration (R4.21).
    pub node: Arc<NodeConfig>,
}

impl Settings {
    /// The settings of a controller of this cluster. Credentials are hashed elsewhere.
    #[must_use]
    pub fn from_config(cluster_id: String, config: &ControllerSettings, node: Arc<NodeConfig>) -> Self {
        Self {
            cluster_id,
            session_timeout: config.session_timeout,
            disconnect_grace: config.disconnect_grace,
            witness_silence_timeout: config.witness_timeout,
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

    /// The `min.insync.replicas` of its file, which eligible leader replicas begin with (R3.37).
    pub(crate) fn min_isr(&self) -> u32 {
        let minimum = self.node.integer(metadata::feature::MIN_ISR_CONFIG);
        u32::try_from(minimum)
            .expect("the config catalogue limits min.insync.replicas to a small positive number")
    }
}
