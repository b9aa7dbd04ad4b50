//! EndTxn (T-24 to T-26): answered when the decision is committed; the markers follow.

use broker_core::transaction::{EndTxn, Request, TransactionVersion, TxnResult};
use metadata::access::Operation;
use wire::ErrorCode;
use wire::messages::end_txn::{EndTxnRequest, EndTxnResponse};

use super::transaction;
use crate::handlers::call::{Call, Refusable};

/// First version that knows PRODUCER_FENCED.
const KNOWS_FENCED: i16 = 2;
/// First version whose producer takes a new epoch with the answer (T-32).
const BUMPS: i16 = 5;

/// Answers the request.
pub async fn answer(call: Call, request: EndTxnRequest) -> EndTxnResponse {
    let end = EndTxn {
        producer: transaction::producer(request.producer_id, request.producer_epoch),
        txn_result: TxnResult::from_committed(request.committed),
        version: if BUMPS <= call.version.0 {
            TransactionVersion::Two
        } else {
            TransactionVersion::Zero
        },
    };
    let ended = transaction::ask(&call, Operation::Write, &request.transactional_id, |id| {
        Request::End(id, end)
    });
    match ended.await.and_then(transaction::named) {
        Ok(next) => EndTxnResponse {
            producer_id: next.id.0,
            producer_epoch: next.epoch,
            ..Default::default()
        },
        Err(code) => refusal(transaction::as_known(&call, KNOWS_FENCED, code)),
    }
}

fn refusal(error_code: ErrorCode) -> EndTxnResponse {
    EndTxnResponse {
        error_code,
        ..Default::default()
    }
}

impl Refusable for EndTxnRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<EndTxnResponse> {
        Some(refusal(code))
    }
}
