//! Helpers for the transaction handlers: authorization and calling the coordinator.
//!
//! This module must not differ by API. API-specific logic belongs in the handler.

use broker_requests::context::RequestContext;
use coordinator_core::CoordinatorRequest;
use ids::ProducerId;
use metadata::security::{Operation, ResourceType};
use server::Authorize as _;
use transactions_core::{ProducerIdAndEpoch, Refusal, TransactionalId};
use wire::ErrorCode;

use crate::verify;

/// Authorizes `operation` on the transactional ID and calls the coordinator.
///
/// # Errors
/// The authorization error, or the coordinator's error code.
pub async fn call_coordinator<T, R: CoordinatorRequest<Reply = Result<T, Refusal>>>(
    ctx: &RequestContext,
    operation: Operation,
    id: &str,
    request: impl FnOnce(TransactionalId) -> R,
) -> Result<T, ErrorCode> {
    authorize(ctx, operation, id)?;
    verify::call_local_coordinator(&ctx.node, &ctx.image, id.into(), request).await
}

/// Authorizes an operation on a transactional ID.
///
/// # Errors
/// The client is not authorized.
pub fn authorize(ctx: &RequestContext, operation: Operation, id: &str) -> Result<(), ErrorCode> {
    if ctx.authorize(operation, ResourceType::TransactionalId, id) {
        Ok(())
    } else {
        Err(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
    }
}

/// Builds a producer identity from request fields.
pub fn producer(id: i64, epoch: i16) -> ProducerIdAndEpoch {
    let id = ProducerId(id);
    ProducerIdAndEpoch { id, epoch }
}

/// Replaces PRODUCER_FENCED with INVALID_PRODUCER_EPOCH for versions before `min_version` (T-16).
pub fn downgrade_error(ctx: &RequestContext, min_version: i16, code: ErrorCode) -> ErrorCode {
    match code {
        ErrorCode::PRODUCER_FENCED if ctx.version.0 < min_version => ErrorCode::INVALID_PRODUCER_EPOCH,
        code => code,
    }
}
