//! DescribeTransactions (D-4).
//!
//! This module must not name a topic that the client may not describe.

use broker_requests::context::RequestContext;
use coordinator_core::DescribeTransaction;
use metadata::security::{Operation, ResourceType};
use server::{Authorize as _, ErrorResponse};
use wire::ErrorCode;
use wire::messages::describe_transactions::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, TopicData, TransactionState,
};

use super::local::Local;
use super::transaction;

/// Handles the request.
pub async fn handle(
    ctx: RequestContext,
    request: DescribeTransactionsRequest,
) -> DescribeTransactionsResponse {
    let mut transaction_states = Vec::with_capacity(request.transactional_ids.len());
    for id in &request.transactional_ids {
        transaction_states.push(
            handle_one(&ctx, id)
                .await
                .unwrap_or_else(|code| error_result(id, code)),
        );
    }
    DescribeTransactionsResponse {
        transaction_states,
        ..Default::default()
    }
}

async fn handle_one(ctx: &RequestContext, id: &str) -> Result<TransactionState, ErrorCode> {
    let transaction =
        transaction::call_coordinator(ctx, Operation::Describe, id, DescribeTransaction).await?;
    let topics = coordinator_shard::encoding::group_by_topic(&transaction.partitions).into_iter();
    let topics = topics.filter(|(topic, _)| ctx.authorize_for_listing(ResourceType::Topic, topic));
    Ok(TransactionState {
        error_code: ErrorCode::NONE,
        transactional_id: id.to_owned(),
        transaction_state: transaction.state.name().to_owned(),
        transaction_timeout_ms: transaction.timeout_ms,
        transaction_start_time_ms: transaction.started_ms.unwrap_or(-1),
        producer_id: transaction.producer.id.0,
        producer_epoch: transaction.producer.epoch,
        topics: topics
            .map(|(topic, partitions)| TopicData { topic, partitions })
            .collect(),
    })
}

fn error_result(id: &str, error_code: ErrorCode) -> TransactionState {
    TransactionState {
        error_code,
        transactional_id: id.to_owned(),
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for DescribeTransactionsRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<DescribeTransactionsResponse> {
        Some(DescribeTransactionsResponse {
            transaction_states: self
                .transactional_ids
                .iter()
                .map(|id| error_result(id, code))
                .collect(),
            ..Default::default()
        })
    }
}
