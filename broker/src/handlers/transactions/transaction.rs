//! What the handlers of transactions share: rights, and the way to the coordinator.
//!
//! Must not: differ by API; what does is in the handler.

use broker_core::transaction::{ProducerIdAndEpoch, Request, TransactionalId, TxnResponse};
use ids::ProducerId;
use metadata::security::{Operation, ResourceType};
use wire::ErrorCode;

use crate::errors;
use crate::handlers::context::RequestContext;
use crate::transactions::verify;

/// Asks the coordinator for a client that may do this with the id.
///
/// # Errors
/// That he may not; the coordinator's code.
pub async fn call_coordinator(
    ctx: &RequestContext,
    operation: Operation,
    id: &str,
    request: impl FnOnce(TransactionalId) -> Request,
) -> Result<TxnResponse, ErrorCode> {
    authorize(ctx, operation, id)?;
    verify::call_local_coordinator(&ctx.node, &ctx.image, id.into(), request).await
}

/// Whether the client may do something with a transactional id.
///
/// # Errors
/// That he may not.
pub fn authorize(ctx: &RequestContext, operation: Operation, id: &str) -> Result<(), ErrorCode> {
    match ctx.authorize(operation, ResourceType::TransactionalId, id) {
        true => Ok(()),
        false => Err(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED),
    }
}

/// A producer as requests name it.
pub fn producer(id: i64, epoch: i16) -> ProducerIdAndEpoch {
    let id = ProducerId(id);
    ProducerIdAndEpoch { id, epoch }
}

/// The producer that an answer names.
///
/// # Errors
/// It is another answer: a defect of ours.
pub fn expect_producer(response: TxnResponse) -> Result<ProducerIdAndEpoch, ErrorCode> {
    match response {
        TxnResponse::Producer(producer) => Ok(producer),
        _ => Err(errors::HANDLER_PANICKED),
    }
}

/// A code as a client knows it whose API has PRODUCER_FENCED from this version on (T-16).
pub fn downgrade_error(ctx: &RequestContext, min_version: i16, code: ErrorCode) -> ErrorCode {
    match code {
        ErrorCode::PRODUCER_FENCED if ctx.version.0 < min_version => ErrorCode::INVALID_PRODUCER_EPOCH,
        code => code,
    }
}
