//! AddOffsetsToTxn (T-22): the group's partition of `__consumer_offsets` is added like any other.

use broker_core::coordinator::{self, CoordinatorType, GROUP_METADATA_TOPIC};
use broker_core::transaction::{AddMode, AddPartitions, Request, TransactionVersion};
use metadata::access::{Operation, ResourceType};
use wire::ErrorCode;
use wire::messages::add_offsets_to_txn::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};

use super::transaction;
use crate::handlers::call::{Call, Refusable};
use crate::transactions::verify;

/// First version that knows PRODUCER_FENCED.
const KNOWS_FENCED: i16 = 2;

/// Answers the request.
pub async fn answer(call: Call, request: AddOffsetsToTxnRequest) -> AddOffsetsToTxnResponse {
    let code = add(&call, &request).await.err().unwrap_or(ErrorCode::NONE);
    response(transaction::as_known(&call, KNOWS_FENCED, code))
}

async fn add(call: &Call, request: &AddOffsetsToTxnRequest) -> Result<(), ErrorCode> {
    transaction::check_right(call, Operation::Write, &request.transactional_id)?;
    if !call.may(Operation::Read, ResourceType::Group, &request.group_id) {
        return Err(ErrorCode::GROUP_AUTHORIZATION_FAILED);
    }
    let add = AddPartitions {
        producer: transaction::producer(request.producer_id, request.producer_epoch),
        partitions: vec![(GROUP_METADATA_TOPIC.into(), partition_of(call, &request.group_id))],
        mode: AddMode::Add(TransactionVersion::Zero),
    };
    let id = request.transactional_id.as_str().into();
    verify::ask_here(&call.node, &call.image, id, |id| Request::Add(id, add))
        .await
        .map(drop)
}

/// Where the group's offsets are, or will be: a producer looks for the group's coordinator only after this.
fn partition_of(call: &Call, group: &str) -> i32 {
    let planned = || {
        let count = i32::try_from(call.node.config.integer("offsets.topic.num.partitions")).ok()?;
        coordinator::partition_for(group, count)
    };
    let place = coordinator::coordinator_partition(&call.image, CoordinatorType::Groups, group);
    place
        .map(|(place, _)| place.index.0)
        .or_else(planned)
        .unwrap_or(0)
}

fn response(error_code: ErrorCode) -> AddOffsetsToTxnResponse {
    AddOffsetsToTxnResponse {
        error_code,
        ..Default::default()
    }
}

impl Refusable for AddOffsetsToTxnRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<AddOffsetsToTxnResponse> {
        Some(response(code))
    }
}
