//! AlterPartitionReassignments: forwarded (R3.60, R3.64).

use grpc::v1;
use wire::ErrorCode;
use wire::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest as Request, AlterPartitionReassignmentsResponse as Response,
    ReassignablePartition, ReassignablePartitionResponse, ReassignableTopicResponse,
};

use crate::context::{AdminContext, ErrorResponse};
use crate::errors;
use crate::topic_names;

type Outcome = (ErrorCode, Option<String>);

/// Handles the request.
pub async fn handle(ctx: impl AdminContext, request: Request) -> Response {
    let assignments = request.topics.iter().flat_map(|topic| {
        // The name is copied for every partition, so its length must be bounded.
        let name = if topic_names::is_valid(&topic.name) {
            &topic.name
        } else {
            ""
        };
        topic.partitions.iter().map(|entry| v1::Reassignment {
            topic: name.to_owned(),
            partition: entry.partition_index,
            target: entry.replicas.clone().map(|brokers| v1::Replicas { brokers }),
        })
    });
    let command = v1::ReassignRequest {
        caller: Some(ctx.caller()),
        partitions: assignments.collect(),
        keep_replication_factor: !request.allow_replication_factor_change,
        timeout_ms: request.timeout_ms,
    };
    let reply = match ctx.forward(command, request.timeout_ms).await {
        Ok(reply) => reply,
        Err(error) => {
            return error_response(
                &request,
                (errors::code_for_forward_error(error), Some(error.to_string())),
            );
        }
    };
    if reply.refusal.is_some() {
        return error_response(&request, to_result(reply.refusal));
    }
    ctx.wait_until_visible(reply.visible_at, request.timeout_ms).await;
    build_response(
        &request,
        reply.partitions.into_iter().map(|entry| to_result(entry.refused)),
    )
}

fn to_result(refusal: Option<v1::Refusal>) -> Outcome {
    let code = refusal.as_ref().map_or(ErrorCode::NONE, errors::code_for_refusal);
    // Kafka returns no message for these.
    if [ErrorCode::NO_REASSIGNMENT_IN_PROGRESS, errors::TIMED_OUT].contains(&code) {
        return (code, None);
    }
    (code, refusal.map(|refusal| refusal.message))
}

/// Builds the response from outcomes in request order.
fn build_response(request: &Request, mut outcomes: impl Iterator<Item = Outcome>) -> Response {
    let partition = |(entry, (error_code, error_message)): (&ReassignablePartition, Outcome)| {
        ReassignablePartitionResponse {
            partition_index: entry.partition_index,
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
        // For an empty request, Kafka returns an empty message.
        error_message: request.topics.is_empty().then(String::new),
        ..Default::default()
    }
}

/// Builds the response for a failed request, with the error at the top level and on every partition.
fn error_response(request: &Request, outcome: Outcome) -> Response {
    let (error_code, error_message) = outcome.clone();
    Response {
        error_code,
        error_message,
        ..build_response(request, std::iter::repeat(outcome))
    }
}

impl<C: AdminContext> ErrorResponse<C> for Request {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<Response> {
        Some(error_response(self, (code, None)))
    }
}
