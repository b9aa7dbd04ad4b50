//! AddOffsetsToTxn (T-22): the group's partition of `__consumer_offsets` is added like any other.

use broker_requests::context::RequestContext;
use config::keys;
use coordinator_core::{AddToTransaction, CoordinatorType, GROUP_METADATA_TOPIC};
use metadata::security::{Operation, ResourceType};
use server::{Authorize as _, ErrorResponse};
use transactions_core::{AddMode, AddPartitions, TransactionVersion};
use wire::ErrorCode;
use wire::messages::add_offsets_to_txn::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};

use super::local::Local;
use super::transaction;
use crate::txn_timeout::{self, TxnRequest};
use crate::verify;

/// First version that knows PRODUCER_FENCED.
const PRODUCER_FENCED_MIN_VERSION: i16 = 2;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: AddOffsetsToTxnRequest) -> AddOffsetsToTxnResponse {
    let code = add(&ctx, &request).await.err().unwrap_or(ErrorCode::NONE);
    let code = txn_timeout::translate(&ctx, TxnRequest::Add, code);
    response(transaction::downgrade_error(
        &ctx,
        PRODUCER_FENCED_MIN_VERSION,
        code,
    ))
}

async fn add(ctx: &RequestContext, request: &AddOffsetsToTxnRequest) -> Result<(), ErrorCode> {
    transaction::authorize(ctx, Operation::Write, &request.transactional_id)?;
    if !ctx.authorize(Operation::Read, ResourceType::Group, &request.group_id) {
        return Err(ErrorCode::GROUP_AUTHORIZATION_FAILED);
    }
    let add = AddPartitions {
        producer: transaction::producer(request.producer_id, request.producer_epoch),
        partitions: vec![(GROUP_METADATA_TOPIC.into(), partition_of(ctx, &request.group_id))],
        mode: AddMode::Add(TransactionVersion::Zero),
    };
    let id = request.transactional_id.as_str().into();
    verify::call_local_coordinator(&ctx.node, &ctx.image, id, |id| AddToTransaction(id, add)).await?;
    ctx.session.on_offsets_added(&request.transactional_id);
    Ok(())
}

/// Returns the group's offsets partition, even if the topic does not exist yet: a producer looks up the group
/// coordinator only after this request.
fn partition_of(ctx: &RequestContext, group: &str) -> i32 {
    let planned = || {
        let count = i32::try_from(ctx.node.config.get(keys::OFFSETS_TOPIC_NUM_PARTITIONS)).ok()?;
        coordinator_core::partition_for(group, count)
    };
    let partition = coordinator_core::coordinator_partition(&ctx.image, CoordinatorType::Groups, group);
    partition
        .map(|(partition, _)| partition.index.0)
        .or_else(planned)
        .unwrap_or(0)
}

fn response(error_code: ErrorCode) -> AddOffsetsToTxnResponse {
    AddOffsetsToTxnResponse {
        error_code,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for AddOffsetsToTxnRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<AddOffsetsToTxnResponse> {
        Some(response(code))
    }
}
