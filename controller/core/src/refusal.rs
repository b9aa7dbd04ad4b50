//! The reasons for rejecting an invalid or stale command. They are part of the contract: one variant per kind, with the
//! current and the requested values. The messages are for humans.
//!
//! This module must not use Kafka's error codes: the broker chooses those.

use ids::{
    BrokerEpoch, BrokerId, ControllerId, IncarnationId, LeaderEpoch, PartitionEpoch, PartitionId,
    PartitionIndex, TopicId,
};
use metadata::feature::{RequiredLevel, format_level};
use metadata::image::Image;
use metadata::security::Operation;

/// A partition identified by topic name and index.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "TopicPartition")]
pub struct PartitionName(pub String, pub i32);

impl PartitionName {
    /// Returns the ID of this partition.
    ///
    /// # Errors
    /// The topic or the partition does not exist.
    pub fn resolve(&self, image: &Image) -> Result<PartitionId, Refusal> {
        let unknown = || Refusal::UnknownTopic { name: self.0.clone() };
        let topic = image.topic_by_name(&self.0).ok_or_else(unknown)?;
        let index = PartitionIndex(self.1);
        if topic.partitions.contains_key(&index) {
            Ok(PartitionId {
                topic: topic.id,
                index,
            })
        } else {
            Err(Refusal::UnknownPartition(self.clone()))
        }
    }
}

impl std::fmt::Display for PartitionName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}", self.0, self.1)
    }
}

/// The reason why a command was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// This controller is not active, or stepped down before the result was committed. The caller should retry, here or
    /// on another controller. The command may still have been applied.
    #[error("this controller is not the active controller")]
    NotActive,
    /// R1.1.
    #[error("cluster ID mismatch: this is cluster {held}, not {given}")]
    InconsistentClusterId {
        /// This cluster's ID.
        held: String,
        /// The ID in the request.
        given: String,
    },
    /// The broker has followed metadata that this cluster no longer has, and no operator has accepted that.
    #[error(
        "broker {broker} has seen metadata that these controllers do not have: {evidence}. The controllers lost their \
         disks or were restored from an older copy. No log was changed. Bring back the controllers' newer data if you \
         can. If it is lost, run `millrace metadata restore`, which shows what is lost and lets the brokers rejoin. \
         If the controllers are empty, give that command a backup, because the brokers have no users or ACLs"
    )]
    RolledBack { broker: BrokerId, evidence: String },
    /// The broker must register again with [`crate::command::RejoinBroker`].
    #[error("the metadata was rolled back, so broker {0} must report its logs before it serves")]
    RejoinRequired(BrokerId),
    /// R1.1.
    #[error("broker {broker} is in use by another live process (incarnation {held}, epoch {epoch})")]
    DuplicateBrokerRegistration {
        broker: BrokerId,
        /// The incarnation that holds the broker ID.
        held: IncarnationId,
        epoch: BrokerEpoch,
    },
    /// R1.1.
    #[error("broker {broker} cannot register: {reason}")]
    InvalidRegistration { broker: BrokerId, reason: String },
    /// The broker does not support a finalised feature level (R1.1).
    #[error(
        "broker {broker} cannot register: {feature} is finalised at {level}, but the broker supports \
         {offered}; start it with the same release as the other nodes, or lower the level first (see \
         `millrace explain feature {feature}`)"
    )]
    UnsupportedVersion {
        broker: BrokerId,
        feature: String,
        /// The finalised level.
        level: i16,
        /// A description of the levels that the broker supports.
        offered: String,
    },
    /// The broker is not registered with this epoch (R1.21).
    #[error("stale broker epoch {given}: broker {broker} is {}", held_epoch(*.held))]
    StaleBrokerEpoch {
        broker: BrokerId,
        /// The registered epoch, if any.
        held: Option<BrokerEpoch>,
        given: BrokerEpoch,
    },
    #[error("broker {0} is not registered")]
    BrokerNotRegistered(BrokerId),
    /// R0.4.
    #[error("the request timeout of {timeout_ms} ms expired before the request was processed")]
    TimedOut { timeout_ms: i32 },
    #[error("topic {name:?} does not exist")]
    UnknownTopic { name: String },
    #[error("no topic has ID {0}")]
    UnknownTopicId(TopicId),
    #[error("partition {0} does not exist")]
    UnknownPartition(PartitionName),
    /// R2.3.
    #[error("topic {name} already exists")]
    TopicExists { name: String },
    /// R2.3.
    #[error("invalid topic name {name:?}: {reason}")]
    InvalidTopicName { name: String, reason: String },
    /// R2.3.
    #[error("invalid partition count {given}: {reason}")]
    InvalidPartitions { given: i32, reason: String },
    /// R2.21.
    #[error("invalid replication factor {given}: {reason}")]
    InvalidReplicationFactor {
        /// The requested or default factor.
        given: i32,
        reason: String,
    },
    /// R2.3.
    #[error("{0}")]
    InvalidReplicaAssignment(String),
    /// R2.3.
    #[error("{0}")]
    InvalidConfig(String),
    /// The request is inconsistent, or not valid for its sender.
    #[error("{0}")]
    InvalidRequest(String),
    /// The request breaks a policy, or exceeds the size limit (R0.7, R2.2).
    #[error("{0}")]
    PolicyViolation(String),
    /// R2.40.
    #[error("topic deletion is disabled")]
    TopicDeletionDisabled,
    /// The caller knows a newer state than this controller, so it must retry on another one (R3.51).
    #[error(
        "this controller's metadata is older than the request: it has partition {partition} at leader \
         epoch {leader_epoch} and partition epoch {epoch}"
    )]
    StaleControllerView {
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
        epoch: PartitionEpoch,
    },
    /// R3.51.
    #[error("stale leader epoch {given}: partition {partition} is at leader epoch {held}")]
    FencedLeaderEpoch {
        partition: PartitionId,
        held: LeaderEpoch,
        given: LeaderEpoch,
    },
    /// R3.51.
    #[error("stale partition epoch {given}: partition {partition} is at partition epoch {held}")]
    StalePartitionEpoch {
        partition: PartitionId,
        held: PartitionEpoch,
        given: PartitionEpoch,
    },
    /// R3.51.
    #[error("broker {broker} cannot be in the ISR of {partition}: {reason}")]
    IneligibleReplica {
        partition: PartitionId,
        /// The first ineligible member.
        broker: BrokerId,
        reason: String,
    },
    /// The change was applied, and the sender is no longer the leader (R3.54).
    #[error("broker {leader} is now the leader of {partition}")]
    NewLeaderElected {
        partition: PartitionId,
        leader: BrokerId,
    },
    /// R4.70.
    #[error("all producer IDs have been allocated")]
    ProducerIdsExhausted,
    /// R3.70.
    #[error("the preferred leader is not available: {0}")]
    PreferredLeaderNotAvailable(String),
    /// R3.70.
    #[error("no replica can become leader: {0}")]
    EligibleLeadersNotAvailable(String),
    /// An unclean election was requested while it waits for a starting broker.
    #[error(
        "broker {broker} is starting and may have a better log of {partition}; retry when it serves, or after \
         unclean.leader.election.wait.ms"
    )]
    BrokerStarting {
        partition: PartitionName,
        broker: BrokerId,
    },
    /// R3.70.
    #[error("{0} does not need a leader election")]
    ElectionNotNeeded(PartitionName),
    /// R4.80.
    #[error("{0}")]
    InvalidUpdateVersion(String),
    #[error("not authorized: {0} on the cluster")]
    ClusterAuthorizationFailed(Operation),
    #[error("not authorized: {operation} on topic {name:?}")]
    TopicAuthorizationFailed {
        operation: Operation,
        /// The topic, which need not exist.
        name: String,
    },
    #[error("not authorized: {operation} on group {name:?}")]
    GroupAuthorizationFailed {
        operation: Operation,
        /// The group, which need not exist.
        name: String,
    },
    /// The request needs a higher feature level than the finalised one.
    #[error(
        "{} need {} at {}, but the cluster is at {}; run `millrace features upgrade --what-if` to \
         preview the upgrade",
        .need.description, .need.feature, format_level(.need.feature, .need.level), format_level(.need.feature, *.level)
    )]
    LevelTooLow {
        /// The capability and the level that it needs.
        need: RequiredLevel,
        /// The finalised level.
        level: i16,
    },
    /// No authorizer is configured (R4.50).
    #[error("no authorizer is configured; set authorizer.class.name")]
    SecurityDisabled,
    /// The client exceeded its mutation quota (R2.50).
    #[error("the quota for creating and deleting partitions is exceeded; retry in {throttle_ms} ms")]
    ThrottlingQuotaExceeded { throttle_ms: i32 },
    /// R4.40.
    #[error("{0}")]
    UnacceptableCredential(String),
    /// R4.40.
    #[error("{0}")]
    UnsupportedSaslMechanism(String),
    /// R4.40.
    #[error("{0}")]
    ResourceNotFound(String),
    /// R4.40.
    #[error("{0}")]
    DuplicateResource(String),
    /// R4.60.
    #[error(
        "delegation tokens are disabled, because the active controller has no delegation.token.secret.key"
    )]
    TokenAuthDisabled,
    #[error("there is no such delegation token")]
    TokenNotFound,
    #[error("the delegation token has expired")]
    TokenExpired,
    #[error("only the owner and the renewers may renew or expire a delegation token")]
    TokenOwnerMismatch,
    #[error("not authorized to create delegation tokens for {0}")]
    TokenAuthorizationFailed(String),
    /// R3.64.
    #[error("{0} is not being reassigned")]
    NoReassignmentInProgress(PartitionName),
    /// R5.12.
    #[error("controller {0} is already a voter")]
    DuplicateVoter(ControllerId),
    /// R5.13.
    #[error("{0}")]
    VoterNotFound(String),
    /// A voter change that may succeed later (R5.12).
    #[error("{0}")]
    VotersNotYet(String),
    /// R5.12.
    #[error(
        "the voters are set by controller.quorum.voters, and controller {0} has not contacted the \
         quorum; start it with controller.quorum.bootstrap.servers"
    )]
    StaticVoters(ControllerId),
    /// R1.42.
    #[error("controller {0} is not registered")]
    ControllerNotRegistered(ControllerId),
    /// The controller cannot decide commands at the moment.
    #[error("{0}")]
    Unavailable(String),
    /// The decision failed because of a bug. Nothing was changed (R0.7).
    #[error("internal controller error: {0}")]
    DecisionFailed(String),
}

fn held_epoch(current: Option<BrokerEpoch>) -> String {
    match current {
        Some(epoch) => format!("registered with epoch {epoch}"),
        None => "not registered".to_owned(),
    }
}
