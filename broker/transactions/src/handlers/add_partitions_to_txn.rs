//! AddPartitionsToTxn: sent by a producer up to version 3 (T-17, T-18), and from version 4 by a partition leader for
//! many producers (T-19).
//!
//! This module must not add some partitions if others are rejected.

use broker_requests::context::RequestContext;
use broker_requests::partitions;
use futures::future::join_all;
use metadata::security::Operation;
use server::{ErrorResponse, topic_names};
use transactions_core::{AddMode, AddPartitions, TransactionVersion};
use wire::ErrorCode;
use wire::messages::add_partitions_to_txn::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
    AddPartitionsToTxnResult, AddPartitionsToTxnTopic, AddPartitionsToTxnTopicResult,
    AddPartitionsToTxnTransaction,
};

use super::local::Local;
use super::transaction;
use crate::txn_timeout::{self, TxnRequest};
use crate::verify;

/// First version that knows PRODUCER_FENCED.
const PRODUCER_FENCED_MIN_VERSION: i16 = 2;
/// First version that only brokers send.
const BROKER_ONLY_MIN_VERSION: i16 = 4;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: AddPartitionsToTxnRequest) -> AddPartitionsToTxnResponse {
    if ctx.version.0 < BROKER_ONLY_MIN_VERSION {
        let requested = AddPartitionsToTxnTransaction {
            transactional_id: request.v3_and_below_transactional_id,
            producer_id: request.v3_and_below_producer_id,
            producer_epoch: request.v3_and_below_producer_epoch,
            verify_only: false,
            topics: request.v3_and_below_topics,
        };
        let results = match transaction::authorize(&ctx, Operation::Write, &requested.transactional_id) {
            Ok(()) => handle_one(&ctx, &requested).await.topic_results,
            Err(code) => results(&requested.topics, std::iter::repeat(code)),
        };
        return AddPartitionsToTxnResponse {
            results_by_topic_v3_and_below: results,
            ..Default::default()
        };
    }
    if !ctx.authorize_inter_broker() {
        return error_response(&request, ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    AddPartitionsToTxnResponse {
        results_by_transaction: join_all(
            request
                .transactions
                .iter()
                .map(|requested| handle_one(&ctx, requested)),
        )
        .await,
        ..Default::default()
    }
}

async fn handle_one(
    ctx: &RequestContext,
    requested: &AddPartitionsToTxnTransaction,
) -> AddPartitionsToTxnResult {
    let checked: Vec<_> = requested
        .topics
        .iter()
        .flat_map(|topic| validate_partitions(ctx, topic))
        .collect();
    let codes = if checked.iter().any(Result::is_err) {
        let code =
            |checked: Result<(), ErrorCode>| checked.err().unwrap_or(ErrorCode::OPERATION_NOT_ATTEMPTED);
        checked.into_iter().map(code).collect()
    } else {
        let topics = requested.topics.iter();
        let add = AddPartitions {
            producer: transaction::producer(requested.producer_id, requested.producer_epoch),
            partitions: topics
                .flat_map(|topic| {
                    coordinator_shard::encoding::topic_partitions(&topic.name, &topic.partitions)
                })
                .collect(),
            mode: match (requested.verify_only, ctx.version.0 >= BROKER_ONLY_MIN_VERSION) {
                (true, _) => AddMode::VerifyOnly,
                (false, true) => AddMode::Add(TransactionVersion::Two),
                (false, false) => AddMode::Add(TransactionVersion::Zero),
            },
        };
        verify::add_partitions_local(
            &ctx.node,
            &ctx.image,
            requested.transactional_id.as_str().into(),
            add,
        )
        .await
    };
    let codes = codes.into_iter().map(|code| code_for_sender(ctx, code));
    AddPartitionsToTxnResult {
        transactional_id: requested.transactional_id.clone(),
        topic_results: results(&requested.topics, codes),
    }
}

fn code_for_sender(ctx: &RequestContext, code: ErrorCode) -> ErrorCode {
    if ctx.version.0 >= BROKER_ONLY_MIN_VERSION {
        return code;
    }
    let code = txn_timeout::translate(ctx, TxnRequest::Add, code);
    transaction::downgrade_error(ctx, PRODUCER_FENCED_MIN_VERSION, code)
}

/// Validates each partition. A leader has already authorized its client, and may also add `__consumer_offsets`.
fn validate_partitions<'a>(
    ctx: &'a RequestContext,
    topic: &'a AddPartitionsToTxnTopic,
) -> impl Iterator<Item = Result<(), ErrorCode>> {
    let is_authorized = ctx.version.0 >= BROKER_ONLY_MIN_VERSION
        || (!topic_names::is_internal(&topic.name) && ctx.authorize_topic(Operation::Write, &topic.name));
    let found = ctx.image.topic_by_name(&topic.name);
    topic.partitions.iter().map(move |index| {
        match (
            is_authorized,
            found.and_then(|found| partitions::by_index(found, *index)),
        ) {
            (false, _) => Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED),
            (true, None) => Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
            (true, Some(_)) => Ok(()),
        }
    })
}

/// Pairs the requested partitions, in order, with `codes`.
fn results(
    topics: &[AddPartitionsToTxnTopic],
    mut codes: impl Iterator<Item = ErrorCode>,
) -> Vec<AddPartitionsToTxnTopicResult> {
    let partition = |(index, code): (&i32, ErrorCode)| AddPartitionsToTxnPartitionResult {
        partition_index: *index,
        partition_error_code: code,
    };
    let topic = |topic: &AddPartitionsToTxnTopic| AddPartitionsToTxnTopicResult {
        name: topic.name.clone(),
        results_by_partition: topic.partitions.iter().zip(&mut codes).map(partition).collect(),
    };
    topics.iter().map(topic).collect()
}

fn error_response(request: &AddPartitionsToTxnRequest, error_code: ErrorCode) -> AddPartitionsToTxnResponse {
    AddPartitionsToTxnResponse {
        error_code,
        results_by_topic_v3_and_below: results(&request.v3_and_below_topics, std::iter::repeat(error_code)),
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for AddPartitionsToTxnRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<AddPartitionsToTxnResponse> {
        Some(error_response(self, code))
    }
}
