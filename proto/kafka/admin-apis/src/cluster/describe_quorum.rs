//! DescribeQuorum: the active controller's view of the voters and observers (R5.10, R5.11).
//!
//! This module must not use the status of a standby controller, which knows nothing about the others.

use config::split_host_port;
use grpc::v1;
use ids::Uuid;
use metadata::security::Operation;
use wire::ErrorCode;
use wire::messages::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumResponse, Listener, Node, ReplicaState, ResponsePartitionData,
    ResponseTopicData,
};

use crate::context::{AdminContext, ErrorResponse};
use crate::errors;
use crate::forwarding::ForwardError;

/// Kafka's name for the metadata log.
const METADATA_TOPIC: &str = "__cluster_metadata";
const UNKNOWN: i64 = -1;

/// Handles the request.
pub async fn handle(ctx: impl AdminContext, request: DescribeQuorumRequest) -> DescribeQuorumResponse {
    if !ctx.authorize_cluster(Operation::Describe) {
        return DescribeQuorumResponse {
            error_code: ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
            error_message: Some("the client is not authorized to describe the cluster".to_owned()),
            ..Default::default()
        };
    }
    if request.topics.iter().all(|topic| topic.partitions.is_empty()) {
        return response_with_code(&request, ErrorCode::NONE);
    }
    if !is_metadata_partition(&request) {
        return response_with_code(&request, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
    }
    let status = match ctx.active_controller_status().await {
        Ok(status) => status,
        Err(ForwardError::NotActive) => {
            return response_with_code(&request, ErrorCode::NOT_LEADER_OR_FOLLOWER);
        }
        Err(error) => return error_response(&request, errors::code_for_forward_error(error)),
    };
    let now_ms = ctx.node().clock.wall().0;
    let listener = ctx.node().controller_listener;
    DescribeQuorumResponse {
        topics: vec![ResponseTopicData {
            topic_name: METADATA_TOPIC.to_owned(),
            partitions: vec![describe_partition(&status, now_ms)],
        }],
        // Learners are listed too, because nothing else distinguishes them from observers.
        nodes: status
            .voters
            .iter()
            .chain(&status.learners)
            .map(|voter| describe_node(voter, listener))
            .collect(),
        ..Default::default()
    }
}

/// Returns true if the request names exactly the metadata partition, once.
fn is_metadata_partition(request: &DescribeQuorumRequest) -> bool {
    let [topic] = request.topics.as_slice() else {
        return false;
    };
    let [partition] = topic.partitions.as_slice() else {
        return false;
    };
    topic.topic_name == METADATA_TOPIC && partition.partition_index == 0
}

fn describe_partition(status: &v1::StatusReply, now_ms: i64) -> ResponsePartitionData {
    // The controller reports ages, but Kafka's response has timestamps.
    let at = |ago_ms: Option<i64>| ago_ms.map_or(UNKNOWN, |ago| now_ms.saturating_sub(ago));
    let directory = |id: &str| id.parse().unwrap_or(Uuid::ZERO);
    let state = |voter: &v1::VoterStatus| ReplicaState {
        replica_id: voter.id,
        replica_directory_id: directory(&voter.directory),
        log_end_offset: voter.log_end.unwrap_or(UNKNOWN),
        last_fetch_timestamp: at(voter.last_fetch_ms),
        last_caught_up_timestamp: at(voter.last_caught_up_ms),
    };
    let observers = status.observers.iter().map(|observer| ReplicaState {
        replica_id: observer.id,
        replica_directory_id: directory(&observer.directory),
        log_end_offset: observer.log_end,
        last_fetch_timestamp: at(Some(observer.last_fetch_ms)),
        last_caught_up_timestamp: at(observer.last_caught_up_ms),
    });
    let has_not_fetched = |learner: &&v1::VoterStatus| learner.last_fetch_ms.is_none();
    let observers = observers.chain(status.learners.iter().filter(has_not_fetched).map(state));
    ResponsePartitionData {
        leader_id: status.id,
        leader_epoch: i32::try_from(status.term).unwrap_or(i32::MAX),
        high_watermark: status.committed_end,
        current_voters: status.voters.iter().map(state).collect(),
        observers: observers.collect(),
        ..Default::default()
    }
}

fn describe_node(voter: &v1::VoterStatus, listener: &str) -> Node {
    let (host, port) = split_host_port(&voter.address).unwrap_or((&voter.address, 0));
    Node {
        node_id: voter.id,
        listeners: vec![Listener {
            name: listener.to_owned(),
            host: host.to_owned(),
            port,
        }],
    }
}

/// Builds a response with this code for every requested partition.
fn response_with_code(request: &DescribeQuorumRequest, code: ErrorCode) -> DescribeQuorumResponse {
    let is_unknown = code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;
    let message = is_unknown.then(|| "only the metadata log has a quorum".to_owned());
    let topics = request.topics.iter().map(|topic| ResponseTopicData {
        topic_name: topic.topic_name.clone(),
        partitions: topic
            .partitions
            .iter()
            .map(|partition| ResponsePartitionData {
                partition_index: partition.partition_index,
                error_code: code,
                error_message: message.clone(),
                ..Default::default()
            })
            .collect(),
    });
    DescribeQuorumResponse {
        topics: topics.collect(),
        ..Default::default()
    }
}

/// Builds the response for a request that failed as a whole.
fn error_response(request: &DescribeQuorumRequest, code: ErrorCode) -> DescribeQuorumResponse {
    DescribeQuorumResponse {
        error_code: code,
        ..response_with_code(request, code)
    }
}

impl<C: AdminContext> ErrorResponse<C> for DescribeQuorumRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<DescribeQuorumResponse> {
        Some(error_response(self, code))
    }
}
