//! Why a command is not carried out: the caller is wrong or late. Part of the contract, one variant per kind, with
//! what was held and what was given. The text is for people.
//!
//! Must not name Kafka's error codes: a broker chooses them.

use ids::{
    BrokerEpoch, BrokerId, ControllerId, IncarnationId, LeaderEpoch, PartitionEpoch, PartitionId,
    PartitionIndex, TopicId,
};
use metadata::feature::{RequiredLevel, format_level};
use metadata::image::Image;
use metadata::security::Operation;

/// A partition as people know it: the name of its topic, and its number.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "TopicPartition")]
pub struct PartitionName(pub String, pub i32);

impl PartitionName {
    /// The partition of this name.
    ///
    /// # Errors
    /// Which half of the name is unknown.
    pub fn resolve(&self, image: &Image) -> Result<PartitionId, Refusal> {
        let unknown = || Refusal::UnknownTopic { name: self.0.clone() };
        let (topic, index) = (
            image.topic_by_name(&self.0).ok_or_else(unknown)?,
            PartitionIndex(self.1),
        );
        match topic.partitions.contains_key(&index) {
            true => Ok(PartitionId {
                topic: topic.id,
                index,
            }),
            false => Err(Refusal::UnknownPartition(self.clone())),
        }
    }
}

impl std::fmt::Display for PartitionName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}", self.0, self.1)
    }
}

/// Why not.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// This controller is not the active one, or stopped being so before the result was certain: ask again, there
    /// or elsewhere. What was asked may still have happened.
    #[error("this controller is not the active controller")]
    NotActive,
    /// R1.1.
    #[error("cluster ID mismatch: this is cluster {held}, not {given}")]
    InconsistentClusterId {
        /// Ours.
        held: String,
        /// Theirs.
        given: String,
    },
    /// R1.1.
    #[error("broker {broker} is in use by another live process (incarnation {held}, epoch {epoch})")]
    DuplicateBrokerRegistration {
        /// The id.
        broker: BrokerId,
        /// Who holds it.
        held: IncarnationId,
        /// Under which epoch.
        epoch: BrokerEpoch,
    },
    /// R1.1.
    #[error("broker {broker} cannot register: {reason}")]
    InvalidRegistration {
        /// The id.
        broker: BrokerId,
        reason: String,
    },
    /// A finalised feature that the broker cannot run with (R1.1).
    #[error(
        "broker {broker} cannot register: {feature} is finalised at {level}, but the broker supports \
         {offered}; start it with the same release as the other nodes, or lower the level first (see \
         `millrace explain feature {feature}`)"
    )]
    UnsupportedVersion {
        /// The id.
        broker: BrokerId,
        /// Which feature.
        feature: String,
        /// The finalised level.
        level: i16,
        /// What the broker offers, in words.
        offered: String,
    },
    /// The broker is not registered under this epoch (R1.21).
    #[error("stale broker epoch {given}: broker {broker} is {}", held_epoch(*.held))]
    StaleBrokerEpoch {
        broker: BrokerId,
        /// The registered epoch, if any.
        held: Option<BrokerEpoch>,
        /// The epoch given.
        given: BrokerEpoch,
    },
    /// No such registration.
    #[error("broker {0} is not registered")]
    BrokerNotRegistered(BrokerId),
    /// R0.4.
    #[error("the request timeout of {timeout_ms} ms expired before the request was processed")]
    TimedOut {
        /// As given.
        timeout_ms: i32,
    },
    /// No topic of this name.
    #[error("topic {name:?} does not exist")]
    UnknownTopic {
        /// As given.
        name: String,
    },
    /// No topic of this id.
    #[error("no topic has ID {0}")]
    UnknownTopicId(TopicId),
    /// No such partition.
    #[error("partition {0} does not exist")]
    UnknownPartition(PartitionName),
    /// R2.3.
    #[error("topic {name} already exists")]
    TopicExists {
        /// Its name.
        name: String,
    },
    /// R2.3.
    #[error("invalid topic name {name:?}: {reason}")]
    InvalidTopicName {
        /// As given.
        name: String,
        reason: String,
    },
    /// R2.3.
    #[error("invalid partition count {given}: {reason}")]
    InvalidPartitions {
        /// As given.
        given: i32,
        /// What is allowed.
        reason: String,
    },
    /// R2.21.
    #[error("invalid replication factor {given}: {reason}")]
    InvalidReplicationFactor {
        /// As given, or the default.
        given: i32,
        /// What is allowed.
        reason: String,
    },
    /// R2.3.
    #[error("{0}")]
    InvalidReplicaAssignment(String),
    /// R2.3.
    #[error("{0}")]
    InvalidConfig(String),
    /// The request contradicts itself or what its sender may ask.
    #[error("{0}")]
    InvalidRequest(String),
    /// The request is larger than one request may be (R0.7, R2.2).
    #[error("{0}")]
    PolicyViolation(String),
    /// R2.40.
    #[error("topic deletion is disabled")]
    TopicDeletionDisabled,
    /// The caller knows a later state than this controller, which is therefore not the right one to ask (R3.51).
    #[error(
        "this controller's metadata is older than the request: it has partition {partition} at leader \
         epoch {leader_epoch} and partition epoch {epoch}"
    )]
    StaleControllerView {
        partition: PartitionId,
        /// Held.
        leader_epoch: LeaderEpoch,
        /// Held.
        epoch: PartitionEpoch,
    },
    /// R3.51.
    #[error("stale leader epoch {given}: partition {partition} is at leader epoch {held}")]
    FencedLeaderEpoch {
        partition: PartitionId,
        /// Held.
        held: LeaderEpoch,
        /// Given.
        given: LeaderEpoch,
    },
    /// R3.51.
    #[error("stale partition epoch {given}: partition {partition} is at partition epoch {held}")]
    StalePartitionEpoch {
        partition: PartitionId,
        /// Held.
        held: PartitionEpoch,
        /// Given.
        given: PartitionEpoch,
    },
    /// R3.51.
    #[error("broker {broker} cannot be in the ISR of {partition}: {reason}")]
    IneligibleReplica {
        /// Which partition.
        partition: PartitionId,
        /// The first member that cannot.
        broker: BrokerId,
        reason: String,
    },
    /// The change was made, and the sender leads no more (R3.54).
    #[error("broker {leader} is now the leader of {partition}")]
    NewLeaderElected {
        /// Which partition.
        partition: PartitionId,
        /// The new leader.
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
    /// R3.70.
    #[error("{0} does not need a leader election")]
    ElectionNotNeeded(PartitionName),
    /// R4.80.
    #[error("{0}")]
    InvalidUpdateVersion(String),
    /// Whoever asks may not do this to the cluster.
    #[error("not authorized: {0} on the cluster")]
    ClusterAuthorizationFailed(Operation),
    /// Whoever asks may not do this to the topic.
    #[error("not authorized: {operation} on topic {name:?}")]
    TopicAuthorizationFailed {
        /// What he wanted.
        operation: Operation,
        /// The topic, which need not exist.
        name: String,
    },
    /// Whoever asks may not do this to the group.
    #[error("not authorized: {operation} on group {name:?}")]
    GroupAuthorizationFailed {
        /// What he wanted.
        operation: Operation,
        /// The group, which need not exist.
        name: String,
    },
    /// A feature is finalised at a level at which not every node knows this.
    #[error(
        "{} need {} at {}, but the cluster is at {}; run `millrace features upgrade --what-if` to \
         preview the upgrade",
        .need.description, .need.feature, format_level(.need.feature, .need.level), format_level(.need.feature, *.level)
    )]
    LevelTooLow {
        /// What is wanted, and from which level on it can be had.
        need: RequiredLevel,
        /// The finalised level.
        level: i16,
    },
    /// No authorizer is configured (R4.50).
    #[error("no authorizer is configured; set authorizer.class.name")]
    SecurityDisabled,
    /// He has changed more than his quota allows; in so many milliseconds he may go on (R2.50).
    #[error("the quota for creating and deleting partitions is exceeded; retry in {throttle_ms} ms")]
    ThrottlingQuotaExceeded {
        /// Until then.
        throttle_ms: i32,
    },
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
    /// R3.64.
    #[error("{0} is not being reassigned")]
    NoReassignmentInProgress(PartitionName),
    /// R5.12.
    #[error("controller {0} is already a voter")]
    DuplicateVoter(ControllerId),
    /// R5.13.
    #[error("{0}")]
    VoterNotFound(String),
    /// A change of the voters that may be possible later (R5.12).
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
    /// Nothing can be decided for now.
    #[error("{0}")]
    Unavailable(String),
    /// The decision failed: a defect of ours. Nothing was changed (R0.7).
    #[error("internal controller error: {0}")]
    DecisionFailed(String),
}

fn held_epoch(current: Option<BrokerEpoch>) -> String {
    match current {
        Some(epoch) => format!("registered with epoch {epoch}"),
        None => "not registered".to_owned(),
    }
}
