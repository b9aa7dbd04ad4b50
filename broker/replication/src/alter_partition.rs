//! Applies `broker_core::alter_partition`: sends ISR proposals to the controller, one request at a time (F-32, R3.56).
//! Kafka's equivalent is `AlterPartitionManager`.
//!
//! This module must not drop a proposal, or interpret a response.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker_controller_client::forwarding;
use broker_core::alter_partition::AlterPartitionManager;
use broker_core::replica::{AlterPartitionResult, IsrProposal, IsrRefusal, LeaderAndIsr};
use broker_partitions::event::Event;
use broker_state::Node;
use grpc::v1::{self, RefusalKind};
use ids::{BrokerId, LeaderEpoch, PartitionEpoch, PartitionId, PartitionIndex, TopicId, Uuid};
use tokio::sync::mpsc::UnboundedReceiver;
use tracing::{debug, warn};

/// The time one request may wait for an active controller before it is rebuilt with the proposals queued meanwhile.
/// It must be longer than a commit on slow disks, or no request would ever get its response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Sends proposals until the node stops.
pub fn start(node: &Arc<Node>, submitted: UnboundedReceiver<IsrProposal>) {
    task::detach(run(Arc::clone(node), submitted));
}

async fn run(node: Arc<Node>, mut submitted: UnboundedReceiver<IsrProposal>) {
    let mut proposals = AlterPartitionManager::default();
    loop {
        while let Ok(proposal) = submitted.try_recv() {
            proposals.submit(proposal);
        }
        if let Some(request) = proposals.next_request(node.now()) {
            match send(&node, &request).await {
                Some(responses) => {
                    proposals.completed();
                    for proposal in request {
                        let response = responses.get(&proposal.partition).cloned();
                        let response = response.unwrap_or(Err(IsrRefusal::Unexpected));
                        if response.is_err() {
                            node.metrics.storage.isr.failed.inc();
                        }
                        notify_partition(&node, &proposal, response);
                    }
                }
                None => proposals.on_request_failed(node.now()),
            }
            continue;
        }
        let pause = proposals.next_send().map(|at| at.since(node.now()));
        tokio::select! {
            biased;
            proposal = submitted.recv() => match proposal {
                Some(proposal) => proposals.submit(proposal),
                None => return,
            },
            () = task::sleep_or_pending(pause) => {}
        }
    }
}

type PartitionResults = BTreeMap<PartitionId, Result<LeaderAndIsr, IsrRefusal>>;

/// Sends one request. Returns `None` if it failed as a whole.
async fn send(node: &Arc<Node>, proposals: &[IsrProposal]) -> Option<PartitionResults> {
    let epoch = node.epoch()?;
    let command = v1::AlterPartitionRequest {
        broker: node.id.0,
        broker_epoch: epoch.0,
        lineage: Some(node.lineage()),
        partitions: proposals.iter().map(to_proto).collect(),
    };
    let reply = match forwarding::forward(&node.controllers, command, REQUEST_TIMEOUT).await {
        Ok(reply) => reply,
        Err(error) => {
            debug!(%error, "AlterPartition request failed; retrying the ISR changes");
            return None;
        }
    };
    if let Some(refusal) = &reply.refusal {
        warn!(kind = ?refusal.kind(), why = %refusal.message, "the controller rejected the whole AlterPartition request");
        return None;
    }
    Some(reply.partitions.into_iter().filter_map(parse_result).collect())
}

fn to_proto(proposal: &IsrProposal) -> v1::PartitionProposal {
    v1::PartitionProposal {
        topic_id: proposal.partition.topic.to_string(),
        partition: proposal.partition.index.0,
        leader_epoch: proposal.leader_epoch.0,
        partition_epoch: proposal.partition_epoch.0,
        in_sync: proposal
            .isr
            .iter()
            .map(|member| v1::InSyncMember {
                broker: member.broker.0,
                broker_epoch: member.epoch.map(|epoch| epoch.0),
            })
            .collect(),
        recovering: false,
    }
}

fn parse_result(outcome: v1::PartitionOutcome) -> Option<(PartitionId, Result<LeaderAndIsr, IsrRefusal>)> {
    let topic: Uuid = outcome.topic_id.parse().ok()?;
    let partition = PartitionId {
        topic: TopicId(topic),
        index: PartitionIndex(outcome.partition),
    };
    let result = match &outcome.refused {
        Some(refusal) => Err(to_isr_refusal(refusal)),
        None => Ok(LeaderAndIsr {
            leader: outcome.leader.map(BrokerId),
            leader_epoch: LeaderEpoch(outcome.leader_epoch),
            isr: outcome.in_sync.iter().copied().map(BrokerId).collect(),
            epoch: PartitionEpoch(outcome.partition_epoch),
        }),
    };
    Some((partition, result))
}

fn to_isr_refusal(refusal: &v1::Refusal) -> IsrRefusal {
    match refusal.kind() {
        RefusalKind::IneligibleReplica => IsrRefusal::Ineligible,
        RefusalKind::UnknownTopicId | RefusalKind::UnknownTopic => IsrRefusal::UnknownTopic,
        RefusalKind::UnknownPartition => IsrRefusal::UnknownPartition,
        RefusalKind::FencedLeaderEpoch => IsrRefusal::FencedLeaderEpoch,
        RefusalKind::StalePartitionEpoch | RefusalKind::InvalidUpdateVersion => {
            IsrRefusal::StalePartitionEpoch
        }
        RefusalKind::InvalidRequest => IsrRefusal::Invalid,
        RefusalKind::NewLeaderElected => IsrRefusal::NewLeaderElected,
        _ => IsrRefusal::Unexpected,
    }
}

fn notify_partition(node: &Node, proposal: &IsrProposal, outcome: Result<LeaderAndIsr, IsrRefusal>) {
    if let Err(refusal) = &outcome {
        debug!(partition = %proposal.partition, ?refusal, "the controller rejected an ISR change");
    }
    if let Some(handle) = node.partitions.get(proposal.partition) {
        let response = AlterPartitionResult {
            leader_epoch: proposal.leader_epoch,
            partition_epoch: proposal.partition_epoch,
            outcome,
        };
        handle
            .lane
            .send(Event::AlterPartitionResponse(proposal.partition, response));
    }
}
