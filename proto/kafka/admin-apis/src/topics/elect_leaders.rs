//! ElectLeaders: forwarded (R3.70, R3.71).
//!
//! This module must not choose a leader. The controller chooses leaders.

use std::time::Duration;

use grpc::v1;
use wire::ErrorCode;
use wire::messages::elect_leaders::{
    ElectLeadersRequest, ElectLeadersResponse, PartitionResult, ReplicaElectionResult,
};

use crate::context::{AdminContext, ErrorResponse};
use crate::errors;
use crate::forwarding::ForwardError;

const PREFERRED: i8 = 0;
const UNCLEAN: i8 = 1;
/// First version with an election type. Earlier versions run a preferred leader election.
const ELECTION_TYPE_MIN_VERSION: i16 = 1;
/// The pause before an election that waits for a starting broker is requested again.
const RETRY_BACKOFF: Duration = Duration::from_millis(100);
/// A retry needs this much of the request's timeout, because the controller holds it for up to two seconds.
const RETRY_TIME_MIN_MS: i32 = 3_000;

/// Handles the request.
pub async fn handle(ctx: impl AdminContext, request: ElectLeadersRequest) -> ElectLeadersResponse {
    let kind = match request.election_type {
        _ if ctx.version().0 < ELECTION_TYPE_MIN_VERSION => v1::ElectionKind::Preferred,
        PREFERRED => v1::ElectionKind::Preferred,
        UNCLEAN => v1::ElectionKind::Unclean,
        unknown => {
            let reason = format!("unknown election type {unknown}");
            return error_response(&request, ErrorCode::INVALID_REQUEST, Some(&reason));
        }
    };
    let command = v1::ElectLeadersRequest {
        caller: Some(ctx.caller()),
        kind: kind.into(),
        partitions: requested_partitions(&request).map(|partitions| v1::ElectedPartitions { partitions }),
        timeout_ms: request.timeout_ms,
    };
    let reply = forward_until_decided(&ctx, command).await;
    let reply = match errors::check_reply::<v1::ElectLeadersRequest>(reply) {
        Ok(reply) => reply,
        Err((code, message)) => {
            // Kafka returns no message for a timeout (R0.4).
            let reason = (code != errors::TIMED_OUT).then_some(message.as_str());
            return error_response(&request, code, reason);
        }
    };
    ctx.wait_until_visible(reply.visible_at, request.timeout_ms).await;
    let results = reply.elections.into_iter().map(|election| {
        let partition = election.partition.unwrap_or_default();
        let refusal = election.refused;
        let result = PartitionResult {
            partition_id: partition.partition,
            error_code: refusal.as_ref().map_or(ErrorCode::NONE, errors::code_for_refusal),
            error_message: refusal.map(|refusal| refusal.message),
        };
        (partition.topic, result)
    });
    ElectLeadersResponse {
        replica_election_results: by_topic(results),
        ..Default::default()
    }
}

/// Forwards the command, and repeats it for the partitions that wait for a starting broker while the timeout allows.
async fn forward_until_decided(
    ctx: &impl AdminContext,
    command: v1::ElectLeadersRequest,
) -> Result<v1::ElectLeadersReply, ForwardError> {
    let start = ctx.node().clock.now();
    let kind = command.kind;
    let timeout_ms = command.timeout_ms;
    let mut reply = ctx.forward(command, timeout_ms).await?;
    while reply.elections.iter().any(|election| election.is_waiting) {
        tokio::time::sleep(RETRY_BACKOFF).await;
        let elapsed_ms = i32::try_from(ctx.node().clock.now().since(start).as_millis()).unwrap_or(i32::MAX);
        let remaining_ms = timeout_ms.saturating_sub(elapsed_ms);
        if remaining_ms < RETRY_TIME_MIN_MS {
            break;
        }
        let waiting = reply.elections.iter().filter(|election| election.is_waiting);
        let partitions = waiting
            .filter_map(|election| election.partition.clone())
            .collect();
        let retry = v1::ElectLeadersRequest {
            caller: Some(ctx.caller()),
            kind,
            partitions: Some(v1::ElectedPartitions { partitions }),
            timeout_ms: remaining_ms,
        };
        let retried = ctx.forward(retry, remaining_ms).await?;
        if retried.refusal.is_some() {
            break;
        }
        reply.visible_at = retried.visible_at;
        let waiting = reply.elections.iter_mut().filter(|election| election.is_waiting);
        waiting.zip(retried.elections).for_each(|(old, new)| *old = new);
    }
    Ok(reply)
}

fn requested_partitions(request: &ElectLeadersRequest) -> Option<Vec<v1::NamedPartition>> {
    let topics = request.topic_partitions.as_ref()?;
    let named = topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|partition| v1::NamedPartition {
            topic: topic.topic.clone(),
            partition: *partition,
        })
    });
    Some(named.collect())
}

/// Groups results by topic, in order of first appearance.
fn by_topic(results: impl Iterator<Item = (String, PartitionResult)>) -> Vec<ReplicaElectionResult> {
    let mut topics: Vec<ReplicaElectionResult> = Vec::new();
    let mut indexes = std::collections::BTreeMap::new();
    for (topic, result) in results {
        let index = *indexes.entry(topic.clone()).or_insert_with(|| {
            topics.push(ReplicaElectionResult {
                topic,
                ..Default::default()
            });
            topics.len() - 1
        });
        topics[index].partition_result.push(result);
    }
    topics
}

/// Builds the response for a failed request, with the error at the top level and on every partition.
fn error_response(
    request: &ElectLeadersRequest,
    code: ErrorCode,
    reason: Option<&str>,
) -> ElectLeadersResponse {
    let results = requested_partitions(request)
        .unwrap_or_default()
        .into_iter()
        .map(|partition| {
            let result = PartitionResult {
                partition_id: partition.partition,
                error_code: code,
                error_message: reason.map(str::to_owned),
            };
            (partition.topic, result)
        });
    ElectLeadersResponse {
        error_code: code,
        replica_election_results: by_topic(results),
        ..Default::default()
    }
}

impl<C: AdminContext> ErrorResponse<C> for ElectLeadersRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<ElectLeadersResponse> {
        Some(error_response(self, code, Some("the request failed")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_grouped_by_topic() {
        let result = |topic: &str, partition_id| {
            let result = PartitionResult {
                partition_id,
                ..Default::default()
            };
            (topic.to_owned(), result)
        };
        let topics = by_topic([result("b", 0), result("a", 0), result("b", 1)].into_iter());
        let shape: Vec<_> = topics
            .iter()
            .map(|topic| (topic.topic.as_str(), topic.partition_result.len()))
            .collect();
        assert_eq!(shape, [("b", 2), ("a", 1)]);
    }
}
