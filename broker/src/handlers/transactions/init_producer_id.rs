//! InitProducerId: any broker has an id for an idempotent producer (T-12); a transactional one gets it from its coordinator
//! (T-13 to T-16).
//!
//! Must not: hand an id to a producer that asked for a transaction.

use broker_core::transaction::{InitProducerId, ProducerIdAndEpoch, Request, TxnTimeout};
use metadata::access::Operation;
use wire::ErrorCode;
use wire::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};

use super::transaction;
use crate::handlers::call::{Call, Refusable};
use crate::transactions::verify;

/// First version that knows PRODUCER_FENCED.
const KNOWS_FENCED: i16 = 4;

/// Answers the request.
pub async fn answer(call: Call, request: InitProducerIdRequest) -> InitProducerIdResponse {
    let producer = match &request.transactional_id {
        Some(id) => transactional(&call, id, &request).await,
        None => idempotent(&call, &request),
    };
    match producer {
        Ok(producer) => InitProducerIdResponse {
            producer_id: producer.id.0,
            producer_epoch: producer.epoch,
            ..Default::default()
        },
        Err(code) => refusal(transaction::as_known(&call, KNOWS_FENCED, code)),
    }
}

fn idempotent(call: &Call, request: &InitProducerIdRequest) -> Result<ProducerIdAndEpoch, ErrorCode> {
    if !call.may_write_idempotently() {
        return Err(ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    expected(request)?;
    let id = call
        .node
        .producer_ids
        .take()
        .map_err(|_| ErrorCode::COORDINATOR_LOAD_IN_PROGRESS)?;
    Ok(ProducerIdAndEpoch { id, epoch: 0 })
}

async fn transactional(
    call: &Call,
    id: &str,
    request: &InitProducerIdRequest,
) -> Result<ProducerIdAndEpoch, ErrorCode> {
    transaction::check_right(call, Operation::Write, id)?;
    let mut timeout = TxnTimeout::After(request.transaction_timeout_ms);
    if request.enable2_pc {
        transaction::check_right(call, Operation::TwoPhaseCommit, id)?;
        if !call.node.config.boolean("transaction.two.phase.commit.enable") {
            return Err(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
        }
        timeout = TxnTimeout::Never;
    }
    let expected = expected(request)?;
    if request.keep_prepared_txn {
        return Err(ErrorCode::UNSUPPORTED_VERSION);
    }
    let init = |id| Request::Init(id, InitProducerId { timeout, expected });
    transaction::named(verify::ask_here(&call.node, &call.image, id.into(), init).await?)
}

/// Who the producer takes itself to be: it names both its id and its epoch, or neither.
fn expected(request: &InitProducerIdRequest) -> Result<Option<ProducerIdAndEpoch>, ErrorCode> {
    match (request.producer_id, request.producer_epoch) {
        (-1, -1) => Ok(None),
        (-1, _) | (_, -1) => Err(ErrorCode::INVALID_REQUEST),
        (id, epoch) => Ok(Some(transaction::producer(id, epoch))),
    }
}

fn refusal(error_code: ErrorCode) -> InitProducerIdResponse {
    InitProducerIdResponse {
        error_code,
        producer_epoch: -1,
        ..Default::default()
    }
}

impl Refusable for InitProducerIdRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<InitProducerIdResponse> {
        Some(refusal(code))
    }
}
