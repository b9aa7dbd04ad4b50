//! AddPartitionsToTxn: a producer's up to version 3 (T-17, T-18), and from 4 on a leader's for many of them (T-19).
//!
//! Must not: add some of the partitions where others are refused.

use broker_core::transaction::{AddMode, AddPartitions, TransactionVersion};
use futures::future::join_all;
use metadata::access::Operation;
use wire::ErrorCode;
use wire::messages::add_partitions_to_txn::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
    AddPartitionsToTxnResult, AddPartitionsToTxnTopic, AddPartitionsToTxnTopicResult,
    AddPartitionsToTxnTransaction,
};

use super::transaction;
use crate::convert;
use crate::handlers::call::{Call, Refusable};
use crate::handlers::{partitions, topic_names};
use crate::transactions::verify;

/// First version that knows PRODUCER_FENCED.
const KNOWS_FENCED: i16 = 2;
/// First version that only brokers speak.
const OF_BROKERS: i16 = 4;

/// Answers the request.
pub async fn answer(call: Call, request: AddPartitionsToTxnRequest) -> AddPartitionsToTxnResponse {
    if call.version.0 < OF_BROKERS {
        let asked = AddPartitionsToTxnTransaction {
            transactional_id: request.v3_and_below_transactional_id,
            producer_id: request.v3_and_below_producer_id,
            producer_epoch: request.v3_and_below_producer_epoch,
            verify_only: false,
            topics: request.v3_and_below_topics,
        };
        let results = match transaction::check_right(&call, Operation::Write, &asked.transactional_id) {
            Ok(()) => one(&call, &asked).await.topic_results,
            Err(code) => results(&asked.topics, std::iter::repeat(code)),
        };
        return AddPartitionsToTxnResponse {
            results_by_topic_v3_and_below: results,
            ..Default::default()
        };
    }
    if !call.may_as_any_broker() {
        return refusal(&request, ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    AddPartitionsToTxnResponse {
        results_by_transaction: join_all(request.transactions.iter().map(|asked| one(&call, asked))).await,
        ..Default::default()
    }
}

async fn one(call: &Call, asked: &AddPartitionsToTxnTransaction) -> AddPartitionsToTxnResult {
    let checked: Vec<_> = asked.topics.iter().flat_map(|topic| check(call, topic)).collect();
    let codes = if checked.iter().any(Result::is_err) {
        let code =
            |checked: Result<(), ErrorCode>| checked.err().unwrap_or(ErrorCode::OPERATION_NOT_ATTEMPTED);
        checked.into_iter().map(code).collect()
    } else {
        let topics = asked.topics.iter();
        let add = AddPartitions {
            producer: transaction::producer(asked.producer_id, asked.producer_epoch),
            partitions: topics
                .flat_map(|topic| convert::of_topic(&topic.name, &topic.partitions))
                .collect(),
            mode: match (asked.verify_only, OF_BROKERS <= call.version.0) {
                (true, _) => AddMode::VerifyOnly,
                (false, true) => AddMode::Add(TransactionVersion::Two),
                (false, false) => AddMode::Add(TransactionVersion::Zero),
            },
        };
        verify::add_here(
            &call.node,
            &call.image,
            asked.transactional_id.as_str().into(),
            add,
        )
        .await
    };
    let codes = codes
        .into_iter()
        .map(|code| transaction::as_known(call, KNOWS_FENCED, code));
    AddPartitionsToTxnResult {
        transactional_id: asked.transactional_id.clone(),
        topic_results: results(&asked.topics, codes),
    }
}

/// Of each partition. A leader has asked for its client's rights already, and adds `__consumer_offsets` too.
fn check<'a>(
    call: &'a Call,
    topic: &'a AddPartitionsToTxnTopic,
) -> impl Iterator<Item = Result<(), ErrorCode>> {
    let is_open = OF_BROKERS <= call.version.0
        || (!topic_names::is_internal(&topic.name) && call.may_with_topic(Operation::Write, &topic.name));
    let known = call.image.topic_by_name(&topic.name);
    topic.partitions.iter().map(move |index| {
        match (
            is_open,
            known.and_then(|known| partitions::numbered(known, *index)),
        ) {
            (false, _) => Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED),
            (true, None) => Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
            (true, Some(_)) => Ok(()),
        }
    })
}

/// The partitions as they were asked for, each with the next code.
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

fn refusal(request: &AddPartitionsToTxnRequest, error_code: ErrorCode) -> AddPartitionsToTxnResponse {
    AddPartitionsToTxnResponse {
        error_code,
        results_by_topic_v3_and_below: results(&request.v3_and_below_topics, std::iter::repeat(error_code)),
        ..Default::default()
    }
}

impl Refusable for AddPartitionsToTxnRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<AddPartitionsToTxnResponse> {
        Some(refusal(self, code))
    }
}
