//! EndTxn (T-24 to T-26): responds when the commit or abort decision is committed. The markers are written afterwards.

use broker_requests::context::RequestContext;
use coordinator_core::EndTransaction;
use metadata::security::Operation;
use server::ErrorResponse;
use transactions_core::{EndTxn, TransactionVersion, TxnResult};
use wire::ErrorCode;
use wire::messages::end_txn::{EndTxnRequest, EndTxnResponse};

use super::local::Local;
use super::transaction;
use crate::txn_timeout::{self, TxnRequest};

/// First version that knows PRODUCER_FENCED.
const PRODUCER_FENCED_MIN_VERSION: i16 = 2;
/// First version whose response gives the producer a new epoch (T-32).
const TXN_V2_MIN_VERSION: i16 = 5;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: EndTxnRequest) -> EndTxnResponse {
    ctx.session.on_transaction_ending();
    let end = EndTxn {
        producer: transaction::producer(request.producer_id, request.producer_epoch),
        txn_result: TxnResult::from_committed(request.committed),
        version: if ctx.version.0 >= TXN_V2_MIN_VERSION {
            TransactionVersion::Two
        } else {
            TransactionVersion::Zero
        },
    };
    let ended = transaction::call_coordinator(&ctx, Operation::Write, &request.transactional_id, |id| {
        EndTransaction(id, end)
    });
    match ended.await {
        Ok(next) => EndTxnResponse {
            producer_id: next.id.0,
            producer_epoch: next.epoch,
            ..Default::default()
        },
        Err(code) => {
            let asked = match end.txn_result {
                TxnResult::Commit => TxnRequest::Commit,
                TxnResult::Abort => TxnRequest::Abort,
            };
            let code = txn_timeout::translate(&ctx, asked, code);
            error_response(transaction::downgrade_error(
                &ctx,
                PRODUCER_FENCED_MIN_VERSION,
                code,
            ))
        }
    }
}

fn error_response(error_code: ErrorCode) -> EndTxnResponse {
    EndTxnResponse {
        error_code,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for EndTxnRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<EndTxnResponse> {
        Some(error_response(code))
    }
}
