//! The commands that the controller accepts, and its replies. Commands have imperative names and carry any entropy that
//! they need.
//!
//! This module has only the types, one file per subject. The logic is in each subject's folder.

mod balancer;
mod brokers;
mod configs;
mod features;
mod leaders;
mod reassignment;
mod restart;
mod rollback;
mod security;
mod topics;

use std::sync::Arc;

use ids::{BrokerEpoch, BrokerId, PartitionId, ProducerId};
use metadata::balancer::BalancerSettings;
use metadata::load_report::LoadReport;
use metadata::mirror::MirrorCommand;
use metadata::remote_log::{RemoteChange, RemoteLog};
use metadata::restart::ClusterNode;

use crate::refusal::{PartitionName, Refusal};

pub use balancer::{BalancerAction, BalancerStep};
pub use brokers::{AssignDirectories, Heartbeat, HeartbeatReply, RegisterBroker};
pub use configs::{AlterConfigs, ConfigAlteration, ConfigChange, ConfigOperation};
pub use features::{FeatureUpdate, UpdateFeatures, UpgradeType};
pub use leaders::{
    AlterPartition, AlterPartitionEntry, Candidate, ElectLeaders, ElectionOutcome, ElectionType, IsrMember,
    LeaderAndIsr, PartitionOutcome, UncleanElection,
};
pub use reassignment::{AlterPartitionReassignments, Reassignment};
pub use restart::{AcquireRestartLease, LeaseDenial, VoterHealth};
pub use rollback::{AcceptRollback, AcknowledgeLosses, AdoptionPolicy, RejoinBroker};
pub use security::{
    AclDeletion, AlterClientQuotas, AlterDelegationToken, AlterPolicy, AlterUserScramCredentials, CreateAcls,
    DeleteAcls, NewToken, QuotaAlteration, QuotaOp, QuotaOutcome, RawAcl, RawQuotaEntity, ScramOutcome,
    ScramUpsertion, TokenAction,
};
pub use topics::{
    CreatePartitions, CreatePartitionsOutcome, CreateTopicResult, CreateTopics, CreatedTopic,
    DeleteTopicResult, DeleteTopics, NewPartitions, NewTopic, ReplicaAssignment, TopicRef,
};

/// A command for the controller to decide.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Registers a broker process, initially fenced (R1.1).
    RegisterBroker(RegisterBroker),
    /// Handles a heartbeat and the state change that it requests (R1.20).
    Heartbeat(Heartbeat),
    /// Fences a broker whose session timed out (R1.30).
    SessionExpired {
        broker: BrokerId,
        /// The broker's epoch at its last contact.
        epoch: BrokerEpoch,
    },
    /// Fences a broker whose session stream broke and did not reconnect in time.
    StreamBroken {
        broker: BrokerId,
        /// The broker's epoch at its last contact.
        epoch: BrokerEpoch,
    },
    /// Fences a broker that witnesses also report as failed.
    WitnessedFailure {
        broker: BrokerId,
        /// The broker's epoch at its last contact.
        epoch: BrokerEpoch,
    },
    /// Fences a broker that closed its session without an approved shutdown.
    SessionClosed {
        broker: BrokerId,
        /// The broker's epoch when it closed the session.
        epoch: BrokerEpoch,
    },
    /// Creates topics (R2.1).
    CreateTopics(CreateTopics),
    /// Deletes topics (R2.40).
    DeleteTopics(DeleteTopics),
    /// Applies the ISR changes that a leader requests (R3.50).
    AlterPartition(AlterPartition),
    /// Allocates a block of producer IDs (R4.70).
    AllocateProducerIds { broker: BrokerId, epoch: BrokerEpoch },
    /// Records the log directories of replicas (R3.81).
    AssignDirectories(AssignDirectories),
    /// Moves leadership back to preferred replicas (R3.72).
    ElectPreferredLeaders,
    /// Adds partitions to topics (R2.30).
    CreatePartitions(CreatePartitions),
    /// Changes configurations (R4.10).
    AlterConfigs(AlterConfigs),
    /// Runs the leader elections that a client requested (R3.70).
    ElectLeaders(ElectLeaders),
    /// Creates ACLs (R4.51).
    CreateAcls(CreateAcls),
    /// Deletes ACLs (R4.52).
    DeleteAcls(DeleteAcls),
    /// Changes quotas (R4.30).
    AlterClientQuotas(AlterClientQuotas),
    /// Changes SCRAM credentials (R4.40).
    AlterUserScramCredentials(AlterUserScramCredentials),
    /// Creates, renews or expires a delegation token (R4.60).
    AlterDelegationToken(AlterDelegationToken),
    /// Removes expired delegation tokens.
    RemoveExpiredTokens,
    /// Sets or deletes a policy.
    AlterPolicy(AlterPolicy),
    /// Starts or cancels partition reassignments (R3.60).
    AlterPartitionReassignments(AlterPartitionReassignments),
    /// Unregisters a broker (R1.40).
    UnregisterBroker(BrokerId),
    /// Finalises feature levels (R4.80).
    UpdateFeatures(UpdateFeatures),
    /// Elects the replica with the best log, for partitions that allow an unclean election.
    ElectUncleanLeaders(Vec<PartitionId>),
    /// Reports which replica an unclean election would choose, and how many records it would lose.
    PreviewElection(PartitionName),
    /// Registers a broker after a metadata rollback, with a report of its logs.
    RejoinBroker(RejoinBroker),
    /// Raises all counters and discards all ISRs, because the quorum was recovered or restored.
    RecordRollback,
    /// Lets the brokers that followed a lost history rejoin, and adopts their topics.
    AcceptRollback(AcceptRollback),
    /// Resumes the retention that a rollback has paused.
    ResumeRetention,
    /// Removes losses from the metadata.
    AcknowledgeLosses(AcknowledgeLosses),
    /// Commits the pointer to a manifest that an operator has rebuilt. `log.version` is the version that it replaces.
    ReplaceRemoteLog { partition: PartitionId, log: RemoteLog },
    /// Runs the elections that a rollback deferred, without waiting for more brokers than is safe.
    ElectDeferredLeaders,
    /// Grants or renews a restart lease, if the cluster can spare the node.
    AcquireRestartLease(AcquireRestartLease),
    /// Releases a node's restart lease. With `tool`, only a lease that this tool took is released.
    ReleaseRestartLease { node: ClusterNode, tool: Option<String> },
    /// Turns a broker's maintenance mode on or off, and moves leadership accordingly.
    SetMaintenance { broker: BrokerId, is_on: bool },
    /// Releases the restart leases of brokers that are back, and those that have expired.
    EndRestartLeases,
    /// Moves leadership away from the brokers in maintenance mode.
    EnforceMaintenance,
    /// Elects and moves the leaders of diskless partitions, and evens out their numbers if `balances` is set.
    PlaceDisklessLeaders { balances: bool },
    /// Ends the handovers of these diskless partitions, because they have taken too long.
    ExpireHandovers(Vec<ids::PartitionId>),
    /// Takes a broker's load report.
    ReportLoad(Arc<LoadReport>),
    /// Applies those of the balancer's steps that are still safe. No partition has two.
    ApplyBalancerSteps(Vec<BalancerStep>),
    /// Commits what a broker has written to the object store.
    CommitRemote {
        broker: BrokerId,
        epoch: BrokerEpoch,
        changes: Vec<RemoteChange>,
    },
    /// Changes a mirror, or applies what has changed at its source.
    AlterMirror {
        command: Box<MirrorCommand>,
        /// The seed for topic IDs and replica placement.
        entropy: u128,
    },
}

/// The reply to a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    Registered {
        epoch: BrokerEpoch,
    },
    /// The broker is registered, and must rename and keep these logs before it serves.
    Rejoined {
        epoch: BrokerEpoch,
        set_aside: Vec<PartitionId>,
        /// The history that the broker has joined. It would miss another rollback if it had none until it catches up.
        lineage: metadata::rollback::Lineage,
    },
    Heartbeat(HeartbeatReply),
    /// One result per topic name, in order of first appearance.
    TopicsCreated(Vec<CreateTopicResult>),
    /// One result per topic.
    TopicsDeleted(Vec<DeleteTopicResult>),
    /// One result per partition, in the order of the request.
    PartitionsAltered(Vec<PartitionOutcome>),
    ProducerIds {
        first: ProducerId,
        count: i32,
    },
    /// One result per topic name, in order of first appearance.
    PartitionsCreated(Vec<CreatePartitionsOutcome>),
    /// The error, if any, for each resource, in request order.
    ConfigsAltered(Vec<Option<Refusal>>),
    /// One result per partition, in request order. An election for all partitions lists only those that were elected or
    /// failed (R3.71).
    LeadersElected(Vec<ElectionOutcome>),
    /// A reply with a throttle time, because the client exceeded its mutation quota (R2.52).
    Throttled {
        throttle_ms: i32,
        reply: Box<Reply>,
    },
    /// The error, if any, for each ACL, in request order.
    AclsCreated(Vec<Option<Refusal>>),
    /// One result per filter, in the order of the request.
    AclsDeleted(Vec<AclDeletion>),
    /// One result per entity, in order of first appearance.
    QuotasAltered(Vec<QuotaOutcome>),
    /// One result per user, in order of first appearance.
    ScramCredentialsAltered(Vec<ScramOutcome>),
    /// The error, if any, for each partition, in request order.
    Reassigned(Vec<Option<Refusal>>),
    /// The outcome that an unclean election would have.
    ElectionPreviewed(UncleanElection),
    /// The node must keep running. This also replies to the heartbeat of a broker that waits to shut down.
    LeaseDenied(LeaseDenial),
    /// The node may stop despite the denial, because all nodes are stopping.
    ClusterStopping(LeaseDenial),
    /// True for each change that was accepted, in request order.
    RemoteCommitted(Vec<bool>),
    /// The topics that cannot follow their source.
    MirrorFollowed(Vec<(String, Refusal)>),
    /// The settings by which the broker reports its load.
    LoadReported(BalancerSettings),
    /// The times of a delegation token after the change.
    TokenAltered {
        expiry_ms: i64,
        max_ms: i64,
    },
    /// Success, with no data.
    Done,
}
