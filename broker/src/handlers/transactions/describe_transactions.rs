//! DescribeTransactions (D-4).
//!
//! Must not: name a topic that the client may not see.

use broker_core::transaction::{Request, TxnResponse};
use metadata::access::{Operation, ResourceType};
use wire::ErrorCode;
use wire::messages::describe_transactions::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, TopicData, TransactionState,
};

use super::transaction;
use crate::handlers::call::{Call, Refusable};
use crate::{convert, errors};

/// Answers the request.
pub async fn answer(call: Call, request: DescribeTransactionsRequest) -> DescribeTransactionsResponse {
    let mut transaction_states = Vec::with_capacity(request.transactional_ids.len());
    for id in &request.transactional_ids {
        transaction_states.push(one(&call, id).await.unwrap_or_else(|code| refused(id, code)));
    }
    DescribeTransactionsResponse {
        transaction_states,
        ..Default::default()
    }
}

async fn one(call: &Call, id: &str) -> Result<TransactionState, ErrorCode> {
    let TxnResponse::Description(held) =
        transaction::ask(call, Operation::Describe, id, Request::Describe).await?
    else {
        return Err(errors::CRASHED);
    };
    let topics = convert::by_topic(&held.partitions).into_iter();
    let topics = topics.filter(|(topic, _)| call.might(Operation::Describe, ResourceType::Topic, topic));
    Ok(TransactionState {
        error_code: ErrorCode::NONE,
        transactional_id: id.to_owned(),
        transaction_state: held.state.name().to_owned(),
        transaction_timeout_ms: held.timeout_ms,
        transaction_start_time_ms: held.started_ms.unwrap_or(-1),
        producer_id: held.producer.id.0,
        producer_epoch: held.producer.epoch,
        topics: topics
            .map(|(topic, partitions)| TopicData { topic, partitions })
            .collect(),
    })
}

fn refused(id: &str, error_code: ErrorCode) -> TransactionState {
    TransactionState {
        error_code,
        transactional_id: id.to_owned(),
        ..Default::default()
    }
}

impl Refusable for DescribeTransactionsRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<DescribeTransactionsResponse> {
        Some(DescribeTransactionsResponse {
            transaction_states: self
                .transactional_ids
                .iter()
                .map(|id| refused(id, code))
                .collect(),
            ..Default::default()
        })
    }
}
