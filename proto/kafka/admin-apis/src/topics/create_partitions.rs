//! CreatePartitions: forwarded (R2.30, R2.31).
//!
//! This module must not decide on a topic. The controller makes that decision.

use grpc::v1;
use wire::messages::create_partitions::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreatePartitionsTopic, CreatePartitionsTopicResult,
};
use wire::{ApiVersion, ErrorCode};

use crate::context::{AdminContext, ErrorResponse};
use crate::errors;

/// Handles the request.
pub async fn handle(ctx: impl AdminContext, request: CreatePartitionsRequest) -> CreatePartitionsResponse {
    let command = v1::CreatePartitionsRequest {
        strict_quota: ctx.version() >= ApiVersion(3),
        caller: Some(ctx.caller()),
        topics: request.topics.iter().map(more_partitions).collect(),
        validate_only: request.validate_only,
        timeout_ms: request.timeout_ms,
    };
    let reply = ctx.forward(command, request.timeout_ms).await;
    let reply = match errors::check_reply::<v1::CreatePartitionsRequest>(reply) {
        Ok(reply) => reply,
        Err((code, message)) => return error_response(&request, code, &message),
    };
    if !request.validate_only {
        ctx.wait_until_visible(reply.visible_at, request.timeout_ms).await;
    }
    let results = reply.topics.into_iter().map(|topic| match &topic.refused {
        None => CreatePartitionsTopicResult {
            name: topic.name,
            ..Default::default()
        },
        Some(refusal) => error_result(&topic.name, errors::code_for_refusal(refusal), &refusal.message),
    });
    CreatePartitionsResponse {
        throttle_time_ms: reply.throttle_ms,
        results: results.collect(),
    }
}

fn more_partitions(topic: &CreatePartitionsTopic) -> v1::MorePartitions {
    let manual = topic.assignments.as_ref().map(|assignments| v1::ManualReplicas {
        partitions: assignments
            .iter()
            .map(|assignment| v1::Replicas {
                brokers: assignment.broker_ids.clone(),
            })
            .collect(),
    });
    v1::MorePartitions {
        name: topic.name.clone(),
        count: topic.count,
        assignments: manual,
    }
}

fn error_result(name: &str, code: ErrorCode, message: &str) -> CreatePartitionsTopicResult {
    CreatePartitionsTopicResult {
        name: name.to_owned(),
        error_code: code,
        // Kafka also returns no message for an unknown topic.
        error_message: if code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION {
            None
        } else {
            errors::error_message(code, message)
        },
    }
}

fn error_response(
    request: &CreatePartitionsRequest,
    code: ErrorCode,
    message: &str,
) -> CreatePartitionsResponse {
    let results = request
        .topics
        .iter()
        .map(|topic| error_result(&topic.name, code, message));
    CreatePartitionsResponse {
        results: results.collect(),
        ..Default::default()
    }
}

impl<C: AdminContext> ErrorResponse<C> for CreatePartitionsRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<CreatePartitionsResponse> {
        Some(error_response(self, code, "the request failed"))
    }
}
