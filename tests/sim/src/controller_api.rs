//! Converts between the gRPC messages that brokers send and the commands of the simulated controllers.

use std::sync::Arc;

use controller_core::command::{
    AlterPartition, AlterPartitionEntry, AssignDirectories, Command, IsrMember, PartitionOutcome, Reply,
};
use controller_core::refusal::Refusal;
use grpc::Message;
use grpc::v1::{self, RefusalKind};
use ids::{
    BrokerEpoch, BrokerId, DirectoryId, LeaderEpoch, PartitionEpoch, PartitionId, PartitionIndex, TopicId,
};
use metadata::mirror::MirrorCommand;
use metadata::record::LeaderRecovery;
use metadata::remote_log::RemoteChange;

/// Decodes the request of a method. Returns `None` for the creation of topics, which a run leaves to its operator.
#[must_use]
pub fn decode_command(method: &str, request: &[u8]) -> Option<Command> {
    Some(match method {
        "AlterPartition" => {
            let request: v1::AlterPartitionRequest = decode(request);
            Command::AlterPartition(AlterPartition {
                broker: BrokerId(request.broker),
                epoch: BrokerEpoch(request.broker_epoch),
                partitions: request.partitions.iter().map(isr_proposal).collect(),
            })
        }
        "AllocateProducerIds" => {
            let request: v1::AllocateProducerIdsRequest = decode(request);
            Command::AllocateProducerIds {
                broker: BrokerId(request.broker),
                epoch: BrokerEpoch(request.broker_epoch),
            }
        }
        "CommitRemote" => {
            let request: v1::CommitRemoteRequest = decode(request);
            let changes = request
                .changes
                .iter()
                .map(|change| RemoteChange::decode(change).expect("a change must decode"));
            Command::CommitRemote {
                broker: BrokerId(request.broker),
                epoch: BrokerEpoch(request.broker_epoch),
                changes: changes.collect(),
            }
        }
        "AssignDirectories" => {
            let request: v1::AssignDirectoriesRequest = decode(request);
            let replicas = request.replicas.iter().map(|replica| {
                let directory = DirectoryId(replica.directory.parse().expect("a directory ID must parse"));
                (partition_id(&replica.topic_id, replica.partition), directory)
            });
            Command::AssignDirectories(AssignDirectories {
                broker: BrokerId(request.broker),
                epoch: BrokerEpoch(request.broker_epoch),
                replicas: replicas.collect(),
            })
        }
        "ReportLoad" => {
            let request: v1::ReportLoadRequest = decode(request);
            Command::ReportLoad(Arc::new((&request).try_into().expect("a report must parse")))
        }
        "AlterMirror" => {
            let request: v1::AlterMirrorRequest = decode(request);
            let command = Box::new(MirrorCommand::decode(&request.command).expect("a command must decode"));
            Command::AlterMirror { command, entropy: 0 }
        }
        _ => return None,
    })
}

/// Encodes a reply. Every reply has its refusal in field 1, so any of them can carry one.
#[must_use]
pub fn encode_reply(result: Result<Reply, Refusal>) -> Vec<u8> {
    match result {
        Ok(Reply::PartitionsAltered(outcomes)) => {
            let partitions = outcomes.iter().map(partition_outcome).collect();
            v1::AlterPartitionReply {
                refusal: None,
                partitions,
            }
            .encode_to_vec()
        }
        Ok(Reply::ProducerIds { first, count }) => v1::AllocateProducerIdsReply {
            refusal: None,
            first: first.0,
            count,
        }
        .encode_to_vec(),
        Ok(Reply::RemoteCommitted(accepted)) => v1::CommitRemoteReply {
            refusal: None,
            accepted,
        }
        .encode_to_vec(),
        Ok(Reply::LoadReported(settings)) => v1::ReportLoadReply::from(settings).encode_to_vec(),
        Ok(_) => Vec::new(),
        Err(refusal) => v1::CommitRemoteReply {
            refusal: Some(encode_refusal(&refusal)),
            accepted: Vec::new(),
        }
        .encode_to_vec(),
    }
}

fn decode<M: Message + Default>(request: &[u8]) -> M {
    M::decode(request).expect("a request must decode")
}

fn partition_id(topic_id: &str, index: i32) -> PartitionId {
    PartitionId {
        topic: TopicId(topic_id.parse().expect("a topic ID must parse")),
        index: PartitionIndex(index),
    }
}

fn isr_proposal(proposal: &v1::PartitionProposal) -> AlterPartitionEntry {
    let isr = proposal.in_sync.iter().map(|member| IsrMember {
        broker: BrokerId(member.broker),
        epoch: member.broker_epoch.map(BrokerEpoch),
    });
    AlterPartitionEntry {
        partition: partition_id(&proposal.topic_id, proposal.partition),
        leader_epoch: LeaderEpoch(proposal.leader_epoch),
        partition_epoch: PartitionEpoch(proposal.partition_epoch),
        isr: isr.collect(),
        recovery: LeaderRecovery::Recovered,
    }
}

fn partition_outcome(outcome: &PartitionOutcome) -> v1::PartitionOutcome {
    let mut encoded = v1::PartitionOutcome {
        topic_id: outcome.partition.topic.to_string(),
        partition: outcome.partition.index.0,
        ..Default::default()
    };
    match &outcome.result {
        Ok(status) => {
            encoded.leader = status.leader.map(|leader| leader.0);
            encoded.leader_epoch = status.leader_epoch.0;
            encoded.in_sync = status.isr.iter().map(|broker| broker.0).collect();
            encoded.partition_epoch = status.epoch.0;
        }
        Err(refusal) => encoded.refused = Some(encode_refusal(refusal)),
    }
    encoded
}

/// Keeps the kinds that a broker tells apart.
fn encode_refusal(refusal: &Refusal) -> v1::Refusal {
    let kind = match refusal {
        Refusal::NotActive => RefusalKind::NotActive,
        Refusal::Unavailable(_) => RefusalKind::Unavailable,
        Refusal::IneligibleReplica { .. } => RefusalKind::IneligibleReplica,
        Refusal::UnknownTopicId(_) | Refusal::UnknownTopic { .. } => RefusalKind::UnknownTopic,
        Refusal::UnknownPartition(_) => RefusalKind::UnknownPartition,
        Refusal::FencedLeaderEpoch { .. } => RefusalKind::FencedLeaderEpoch,
        Refusal::StalePartitionEpoch { .. } | Refusal::InvalidUpdateVersion(_) => {
            RefusalKind::StalePartitionEpoch
        }
        Refusal::InvalidRequest(_) => RefusalKind::InvalidRequest,
        Refusal::NewLeaderElected { .. } => RefusalKind::NewLeaderElected,
        _ => RefusalKind::StaleBrokerEpoch,
    };
    v1::Refusal {
        kind: kind.into(),
        message: refusal.to_string(),
        active: None,
    }
}
