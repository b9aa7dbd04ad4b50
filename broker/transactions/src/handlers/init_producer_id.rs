//! InitProducerId: any broker assigns an ID to an idempotent producer (T-12); a transactional producer gets its ID from
//! its coordinator (T-13 to T-16).
//!
//! This module must not assign an ID directly to a transactional producer.

use broker_requests::context::RequestContext;
use config::keys;
use coordinator_core::InitTransactions;
use metadata::security::Operation;
use server::ErrorResponse;
use transactions_core::{InitProducerId, ProducerIdAndEpoch, TxnTimeout};
use wire::ErrorCode;
use wire::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};

use super::local::Local;
use super::transaction;
use crate::verify;

/// First version that knows PRODUCER_FENCED.
const PRODUCER_FENCED_MIN_VERSION: i16 = 4;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: InitProducerIdRequest) -> InitProducerIdResponse {
    let producer = match &request.transactional_id {
        Some(id) => transactional(&ctx, id, &request).await,
        None => idempotent(&ctx, &request),
    };
    match producer {
        Ok(producer) => InitProducerIdResponse {
            producer_id: producer.id.0,
            producer_epoch: producer.epoch,
            ..Default::default()
        },
        Err(code) => error_response(transaction::downgrade_error(
            &ctx,
            PRODUCER_FENCED_MIN_VERSION,
            code,
        )),
    }
}

fn idempotent(
    ctx: &RequestContext,
    request: &InitProducerIdRequest,
) -> Result<ProducerIdAndEpoch, ErrorCode> {
    if !ctx.authorize_idempotent_write() {
        return Err(ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    expected_producer(request)?;
    let id = ctx
        .node
        .producer_ids
        .take(&ctx.node.published.load().image)
        .map_err(|_| ErrorCode::COORDINATOR_LOAD_IN_PROGRESS)?;
    Ok(ProducerIdAndEpoch { id, epoch: 0 })
}

async fn transactional(
    ctx: &RequestContext,
    id: &str,
    request: &InitProducerIdRequest,
) -> Result<ProducerIdAndEpoch, ErrorCode> {
    transaction::authorize(ctx, Operation::Write, id)?;
    let mut timeout = TxnTimeout::After(request.transaction_timeout_ms);
    if request.enable2_pc {
        transaction::authorize(ctx, Operation::TwoPhaseCommit, id)?;
        if !ctx.node.config.get(keys::TRANSACTION_TWO_PHASE_COMMIT_ENABLE) {
            return Err(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
        }
        timeout = TxnTimeout::Never;
    }
    let expected = expected_producer(request)?;
    if request.keep_prepared_txn {
        return Err(ErrorCode::UNSUPPORTED_VERSION);
    }
    let init = |id| InitTransactions(id, InitProducerId { timeout, expected });
    verify::call_local_coordinator(&ctx.node, &ctx.image, id.into(), init).await
}

/// Returns the producer ID and epoch that the client claims. It must set both or neither.
fn expected_producer(request: &InitProducerIdRequest) -> Result<Option<ProducerIdAndEpoch>, ErrorCode> {
    match (request.producer_id, request.producer_epoch) {
        (-1, -1) => Ok(None),
        (-1, _) | (_, -1) => Err(ErrorCode::INVALID_REQUEST),
        (id, epoch) => Ok(Some(transaction::producer(id, epoch))),
    }
}

fn error_response(error_code: ErrorCode) -> InitProducerIdResponse {
    InitProducerIdResponse {
        error_code,
        producer_epoch: -1,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for InitProducerIdRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<InitProducerIdResponse> {
        Some(error_response(code))
    }
}
