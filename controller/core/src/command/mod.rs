//! What the controller can be asked, and what it answers. Commands are imperative; entropy comes inside them.
//!
//! Holds the shapes only, those of each subject in a file of its own: what is made of them stands in the subject's
//! folder.

mod brokers;
mod configs;
mod features;
mod leaders;
mod reassignment;
mod security;
mod topics;

use ids::{BrokerEpoch, BrokerId, PartitionId, ProducerId};

use crate::refusal::{PartitionName, Refusal};

pub use brokers::{AssignDirectories, Heartbeat, HeartbeatReply, RegisterBroker};
pub use configs::{AlterConfigs, ConfigAlteration, ConfigChange, ConfigOperation};
pub use features::{FeatureUpdate, UpdateFeatures, UpgradeType};
pub use leaders::{
    AlterPartition, AlterPartitionEntry, Candidate, ElectLeaders, ElectionOutcome, ElectionType, IsrMember,
    LeaderAndIsr, PartitionOutcome, UncleanElection,
};
pub use reassignment::{AlterPartitionReassignments, Reassignment};
pub use security::{
    AclDeletion, AlterClientQuotas, AlterUserScramCredentials, CreateAcls, DeleteAcls, QuotaAlteration,
    QuotaOp, QuotaOutcome, RawAcl, RawQuotaEntity, ScramOutcome, ScramUpsertion,
};
pub use topics::{
    CreatePartitions, CreatePartitionsOutcome, CreateTopicResult, CreateTopics, CreatedTopic,
    DeleteTopicResult, DeleteTopics, NewPartitions, NewTopic, ReplicaAssignment, TopicRef,
};

/// Something to be decided.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Make a broker process part of the cluster, fenced (R1.1).
    RegisterBroker(RegisterBroker),
    /// Take note of a broker's life sign and of what it wants (R1.20).
    Heartbeat(Heartbeat),
    /// Fence a broker that was silent for a session timeout (R1.30).
    SessionExpired {
        broker: BrokerId,
        /// Its incarnation when it was last heard.
        epoch: BrokerEpoch,
    },
    /// Fence a broker whose session stream broke and did not come back in time.
    StreamBroken {
        broker: BrokerId,
        /// Its incarnation when it was last heard.
        epoch: BrokerEpoch,
    },
    /// Fence a broker that other brokers miss as well.
    WitnessedFailure {
        broker: BrokerId,
        /// Its incarnation when it was last heard.
        epoch: BrokerEpoch,
    },
    /// Fence a broker that took leave without being let go.
    SessionClosed {
        broker: BrokerId,
        /// Its incarnation when it took leave.
        epoch: BrokerEpoch,
    },
    /// Create topics (R2.1).
    CreateTopics(CreateTopics),
    /// Delete topics (R2.40).
    DeleteTopics(DeleteTopics),
    /// Change in-sync sets as their leaders wish (R3.50).
    AlterPartition(AlterPartition),
    /// Give a block of producer ids away (R4.70).
    AllocateProducerIds {
        broker: BrokerId,
        /// To which incarnation.
        epoch: BrokerEpoch,
    },
    /// Take note of where replicas lie (R3.81).
    AssignDirectories(AssignDirectories),
    /// Give leadership back to preferred replicas (R3.72).
    ElectPreferredLeaders,
    /// Give topics more partitions (R2.30).
    CreatePartitions(CreatePartitions),
    /// Change configurations (R4.10).
    AlterConfigs(AlterConfigs),
    /// Elect leaders because somebody asked for it (R3.70).
    ElectLeaders(ElectLeaders),
    /// Add rules (R4.51).
    CreateAcls(CreateAcls),
    /// Remove rules (R4.52).
    DeleteAcls(DeleteAcls),
    /// Change quotas (R4.30).
    AlterClientQuotas(AlterClientQuotas),
    /// Change what users log in with (R4.40).
    AlterUserScramCredentials(AlterUserScramCredentials),
    /// Give partitions other replicas, or cancel that (R3.60).
    AlterPartitionReassignments(AlterPartitionReassignments),
    /// Forget a broker (R1.40).
    UnregisterBroker(BrokerId),
    /// Finalise feature levels (R4.80).
    UpdateFeatures(UpdateFeatures),
    /// Give partitions the leader with the best log, where an unclean election is allowed.
    ElectUncleanLeaders(Vec<PartitionId>),
    /// Say whom an unclean election would choose, and at which price.
    PreviewElection(PartitionName),
}

/// What was decided, for whoever asked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The broker is registered.
    Registered {
        /// Under this epoch.
        epoch: BrokerEpoch,
    },
    /// The broker's standing.
    Heartbeat(HeartbeatReply),
    /// One result per topic name, in the order in which names first came up.
    TopicsCreated(Vec<CreateTopicResult>),
    /// One result per topic.
    TopicsDeleted(Vec<DeleteTopicResult>),
    /// One result per partition, in the order of the request.
    PartitionsAltered(Vec<PartitionOutcome>),
    /// A block of producer ids.
    ProducerIds {
        /// The first.
        first: ProducerId,
        count: i32,
    },
    /// One result per topic name, in the order in which names first came up.
    PartitionsCreated(Vec<CreatePartitionsOutcome>),
    /// Why not, per resource, in the order of the request.
    ConfigsAltered(Vec<Option<Refusal>>),
    /// One result per partition, in the order of the request; of an election for all only those that were elected or
    /// could not be (R3.71).
    LeadersElected(Vec<ElectionOutcome>),
    /// What was decided, and that he is to ask nothing more for a while: he has changed more than his quota allows (R2.52).
    Throttled {
        /// For so long.
        throttle_ms: i32,
        /// What was decided.
        reply: Box<Reply>,
    },
    /// Why not, per rule, in the order of the request.
    AclsCreated(Vec<Option<Refusal>>),
    /// One result per filter, in the order of the request.
    AclsDeleted(Vec<AclDeletion>),
    /// One result per entity, in the order in which they first came up.
    QuotasAltered(Vec<QuotaOutcome>),
    /// One result per user, in the order in which they first came up.
    ScramCredentialsAltered(Vec<ScramOutcome>),
    /// Why not, per partition, in the order of the request.
    Reassigned(Vec<Option<Refusal>>),
    /// What an unclean election would do.
    ElectionPreviewed(UncleanElection),
    /// Nothing to say.
    Done,
}
