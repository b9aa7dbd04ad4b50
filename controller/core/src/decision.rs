//! The inputs and the result of a decision. Deciding has no side effects, and the same state always gives the same
//! result.

use std::panic::{AssertUnwindSafe, catch_unwind};

use ids::{BrokerEpoch, BrokerId, Moment, Term};
use metadata::image::{Broker, Image};
use metadata::record::Record;
use metadata::security::{AuthContext, Authorizer, CLUSTER_NAME, Operation, ResourceType};

use crate::command::Reply;
use crate::mutation_quota::{MutationQuota, QuotaUsage};
use crate::refusal::Refusal;
use crate::requester::Requester;
use crate::settings::Settings;

/// The inputs of every decision, besides the command. Only decisions about brokers also get the liveness state.
#[derive(Clone, Copy, Debug)]
pub struct DecisionContext<'a> {
    /// All decided metadata, including what is not yet committed.
    pub image: &'a Image,
    pub settings: &'a Settings,
    pub now: Moment,
    /// The term in which the decision is made.
    pub term: Term,
    /// Milliseconds since 1970. Only mirrors, the removal of expired tokens and the recovery from a rollback read it.
    pub wall_time_ms: i64,
    /// The client for which a broker forwards the command; `None` if a node sends it on its own behalf.
    pub requester: Option<&'a Requester>,
    /// The requester's remaining mutation quota.
    pub mutation_quota: MutationQuota,
}

impl DecisionContext<'_> {
    /// Returns this controller's authorizer or else that of the forwarding broker.
    pub(crate) fn authorizer(&self) -> Option<&Authorizer> {
        let of_broker = self
            .requester
            .and_then(|requester| requester.broker_authorizer.as_ref());
        self.settings.authorizer.as_ref().or(of_broker)
    }

    /// Returns true if the requester may perform the operation on the resource.
    #[must_use]
    pub fn is_authorized(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        let (Some(authorizer), Some(requester)) = (self.authorizer(), self.requester) else {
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

    /// Checks that the requester may perform the operation on the cluster.
    ///
    /// # Errors
    /// [`Refusal::ClusterAuthorizationFailed`].
    pub fn authorize_cluster(&self, operation: Operation) -> Result<(), Refusal> {
        if self.is_authorized(operation, ResourceType::Cluster, CLUSTER_NAME) {
            Ok(())
        } else {
            Err(Refusal::ClusterAuthorizationFailed(operation))
        }
    }

    /// Checks that the requester may perform the operation on a topic, which need not exist.
    ///
    /// # Errors
    /// [`Refusal::TopicAuthorizationFailed`].
    pub fn authorize_topic(&self, operation: Operation, name: &str) -> Result<(), Refusal> {
        if self.is_authorized(operation, ResourceType::Topic, name) {
            Ok(())
        } else {
            Err(Refusal::TopicAuthorizationFailed {
                operation,
                name: name.to_owned(),
            })
        }
    }
}

/// The records and the reply that result from a command.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "ControllerResult")]
pub struct Decision {
    /// The records to append; may be empty.
    pub records: Vec<Record>,
    /// The reply to send once the records are committed.
    pub reply: Reply,
    pub atomicity: Atomicity,
    /// The number of partitions that the command creates or deletes, or would if applied. It is charged to the
    /// requester's quota.
    pub partitions_changed: u32,
    /// A broker that enters controlled shutdown with this decision: soft state, never in the log (R1.25).
    pub shutting_down: Option<(BrokerId, BrokerEpoch)>,
    /// The reason for the change, stored in the log next to the records.
    pub reason: String,
}

/// The atomicity requirement of a decision's records (R0.8).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Atomicity {
    /// The records must fit in one batch, or the command is rejected.
    Atomic,
    /// The records may span several batches, because every prefix is a valid state.
    Splittable,
}

impl Decision {
    /// Creates a decision without records.
    #[must_use]
    pub fn new(reply: Reply) -> Self {
        Self::with_records(Vec::new(), reply)
    }

    /// Creates an atomic decision.
    pub(crate) fn with_records(records: Vec<Record>, reply: Reply) -> Self {
        Self {
            records,
            reply,
            atomicity: Atomicity::Atomic,
            partitions_changed: 0,
            shutting_down: None,
            reason: String::new(),
        }
    }

    /// Records the quota usage, and adds a throttle time to the reply if the quota is exceeded.
    pub(crate) fn with_quota_usage(mut self, usage: &QuotaUsage) -> Self {
        self.partitions_changed = usage.partitions();
        let throttle_ms = usage.throttle_ms();
        if throttle_ms > 0 {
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

/// Returns the image with records that were decided on it.
pub(crate) fn image_after(image: &Image, records: &[Record]) -> Image {
    let mut after = image.clone();
    after
        .replay_all(records)
        .expect("records must replay on the image that they were decided on");
    after
}

/// Returns the broker's registration if it has the given epoch.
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

/// Returns the result of `compute`, or its panic message.
pub(crate) fn catch_panic<T>(compute: impl FnOnce() -> T) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(compute)).map_err(|panic| {
        let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
        text.or_else(|| panic.downcast_ref::<String>().cloned())
            .unwrap_or_else(|| "panic without a message".to_owned())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn catch_panic_returns_the_panic_message() {
        assert_eq!(catch_panic(|| 1), Ok(1));
        let numbers: [u8; 0] = [];
        let failed: Result<u8, String> = catch_panic(|| *numbers.first().expect("there is a number"));
        assert_eq!(failed, Err("there is a number".to_owned()));
    }
}
