//! What a decision is, and what it may see. Deciding only reads: twice on one state gives the same.

use ids::{BrokerEpoch, BrokerId, Moment};
use metadata::image::{Broker, Image};
use metadata::record::Record;
use metadata::security::{AuthContext, CLUSTER_NAME, Operation, ResourceType};

use crate::command::Reply;
use crate::mutation_quota::{MutationQuota, QuotaUsage};
use crate::refusal::Refusal;
use crate::requester::Requester;
use crate::settings::Settings;

/// What every decision may depend on, besides the command. Only those about brokers are also shown who was heard when.
#[derive(Clone, Copy, Debug)]
pub struct DecisionContext<'a> {
    /// Everything decided so far, committed or not.
    pub image: &'a Image,
    /// What the operator decided.
    pub settings: &'a Settings,
    /// The present.
    pub now: Moment,
    /// For whom a broker asks; `None` where a node asks for itself.
    pub requester: Option<&'a Requester>,
    /// How much he may change.
    pub mutation_quota: MutationQuota,
}

impl DecisionContext<'_> {
    /// Whether whoever asks may do something to a resource.
    #[must_use]
    pub fn is_authorized(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        let (Some(authorizer), Some(requester)) = (&self.settings.authorizer, self.requester) else {
            return true;
        };
        let auth_context = AuthContext {
            principal: &requester.principal,
            host: requester.host,
        };
        let acls = &self.image.security.acls;
        authorizer
            .authorize(acls, auth_context, operation, resource_type, name)
            .is_allowed()
    }

    /// Whether he may do something to the cluster.
    ///
    /// # Errors
    /// [`Refusal::ClusterAuthorizationFailed`].
    pub fn authorize_cluster(&self, operation: Operation) -> Result<(), Refusal> {
        match self.is_authorized(operation, ResourceType::Cluster, CLUSTER_NAME) {
            true => Ok(()),
            false => Err(Refusal::ClusterAuthorizationFailed(operation)),
        }
    }

    /// Whether he may do something to a topic, which need not exist.
    ///
    /// # Errors
    /// [`Refusal::TopicAuthorizationFailed`].
    pub fn authorize_topic(&self, operation: Operation, name: &str) -> Result<(), Refusal> {
        match self.is_authorized(operation, ResourceType::Topic, name) {
            true => Ok(()),
            false => Err(Refusal::TopicAuthorizationFailed {
                operation,
                name: name.to_owned(),
            }),
        }
    }
}

/// What a command leads to.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "ControllerResult")]
pub struct Decision {
    /// What is to be written; may be nothing.
    pub records: Vec<Record>,
    /// The answer, once the records are committed.
    pub reply: Reply,
    /// Whether the records stand or fall together.
    pub atomicity: Atomicity,
    /// How many partitions it creates and deletes, or would: whoever asked pays for them.
    pub partitions_changed: u32,
    /// A broker that enters controlled shutdown with this decision: soft state, never in the log (R1.25).
    pub shutting_down: Option<(BrokerId, BrokerEpoch)>,
    /// What the records do not say of why they are written; it stands beside them in the log.
    pub reason: String,
}

/// Whether the records of a decision stand or fall together (R0.8).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Atomicity {
    /// All in one batch, or the command is refused.
    Atomic,
    /// Several batches when there are many; every prefix is a sound state.
    Splittable,
}

impl Decision {
    /// A decision that writes nothing.
    #[must_use]
    pub fn new(reply: Reply) -> Self {
        Self {
            records: Vec::new(),
            reply,
            atomicity: Atomicity::Atomic,
            partitions_changed: 0,
            shutting_down: None,
            reason: String::new(),
        }
    }

    /// What the decision took of an allowance, and what follows from that for whoever asked.
    pub(crate) fn with_quota_usage(mut self, usage: &QuotaUsage) -> Self {
        self.partitions_changed = usage.partitions();
        let throttle_ms = usage.throttle_ms();
        if 0 < throttle_ms {
            self.reply = Reply::Throttled {
                throttle_ms,
                reply: Box::new(self.reply),
            };
        }
        self
    }

    pub(crate) fn with_reason(mut self, reason: impl Into<String>) -> Self {
        self.reason = reason.into();
        self
    }

    pub(crate) fn splittable(mut self) -> Self {
        self.atomicity = Atomicity::Splittable;
        self
    }

    pub(crate) fn shutting_down(mut self, broker: BrokerId, epoch: BrokerEpoch) -> Self {
        self.shutting_down = Some((broker, epoch));
        self
    }
}

/// The registration under this epoch.
pub(crate) fn check_broker_epoch(
    image: &Image,
    broker: BrokerId,
    given: BrokerEpoch,
) -> Result<&Broker, Refusal> {
    let current = image.brokers.get(&broker);
    current
        .filter(|current| current.epoch == given)
        .map(AsRef::as_ref)
        .ok_or(Refusal::StaleBrokerEpoch {
            broker,
            held: current.map(|current| current.epoch),
            given,
        })
}
