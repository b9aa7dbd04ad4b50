//! AlterPartitionReassignments: forwarded (R3.60, R3.64).

use millrace_proto::v1;
use wire::ErrorCode;
use wire::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest as Request, AlterPartitionReassignmentsResponse as Response,
    ReassignablePartition, ReassignablePartitionResponse, ReassignableTopicResponse,
};

use crate::errors;
use crate::handlers::call::{Call, Refusable};
use crate::handlers::topic_names;

type Outcome = (ErrorCode, Option<String>);

/// Answers the request.
pub async fn answer(call: Call, request: Request) -> Response {
    let wishes = request.topics.iter().flat_map(|topic| {
        // It is copied for every partition, so it must not be of any length.
        let name = if topic_names::is_valid(&topic.name) {
            &topic.name
        } else {
            ""
        };
        topic.partitions.iter().map(|one| v1::Reassignment {
            topic: name.to_owned(),
            partition: one.partition_index,
            target: one.replicas.clone().map(|brokers| v1::Replicas { brokers }),
        })
    });
    let command = v1::ReassignRequest {
        caller: Some(call.caller()),
        partitions: wishes.collect(),
        keep_replication_factor: !request.allow_replication_factor_change,
        timeout_ms: request.timeout_ms,
    };
    let reply = match call.node.forward(command, request.timeout_ms).await {
        Ok(reply) => reply,
        Err(error) => return all(&request, (errors::of_unforwarded(error), Some(error.to_string()))),
    };
    if reply.refusal.is_some() {
        return all(&request, outcome(reply.refusal));
    }
    call.node
        .until_visible(reply.visible_at, request.timeout_ms)
        .await;
    each(
        &request,
        reply.partitions.into_iter().map(|one| outcome(one.refused)),
    )
}

fn outcome(refusal: Option<v1::Refusal>) -> Outcome {
    let code = refusal.as_ref().map_or(ErrorCode::NONE, errors::of_refusal);
    // Kafka has no words for these.
    let is_plain = [ErrorCode::NO_REASSIGNMENT_IN_PROGRESS, errors::OUT_OF_TIME].contains(&code);
    (code, refusal.filter(|_| !is_plain).map(|refusal| refusal.message))
}

/// With outcomes in the order of the request.
fn each(request: &Request, mut outcomes: impl Iterator<Item = Outcome>) -> Response {
    let partition = |(one, (error_code, error_message)): (&ReassignablePartition, Outcome)| {
        ReassignablePartitionResponse {
            partition_index: one.partition_index,
            error_code,
            error_message,
        }
    };
    let topics = request.topics.iter().map(|topic| ReassignableTopicResponse {
        name: topic.name.clone(),
        partitions: topic
            .partitions
            .iter()
            .zip(&mut outcomes)
            .map(partition)
            .collect(),
    });
    Response {
        allow_replication_factor_change: request.allow_replication_factor_change,
        responses: topics.collect(),
        // Where nothing is asked, Kafka's text is empty.
        error_message: request.topics.is_empty().then(String::new),
        ..Default::default()
    }
}

/// The whole request failed: said at the top and of every partition.
fn all(request: &Request, outcome: Outcome) -> Response {
    let (error_code, error_message) = outcome.clone();
    Response {
        error_code,
        error_message,
        ..each(request, std::iter::repeat(outcome))
    }
}

impl Refusable for Request {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<Response> {
        Some(all(self, (code, None)))
    }
}
