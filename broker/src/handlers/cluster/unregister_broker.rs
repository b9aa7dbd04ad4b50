//! UnregisterBroker: forwarded (R1.40).

use millrace_proto::v1;
use wire::ErrorCode;
use wire::messages::{UnregisterBrokerRequest, UnregisterBrokerResponse};

use crate::errors;
use crate::handlers::call::{Call, Refusable};

/// How long the answer waits for this broker to see it too.
const VISIBLE_WITHIN_MS: i32 = 5_000;

/// Answers the request.
pub async fn answer(call: Call, request: UnregisterBrokerRequest) -> UnregisterBrokerResponse {
    let command = v1::UnregisterBrokerRequest {
        caller: Some(call.caller()),
        broker: request.broker_id,
    };
    let reply = match call.node.forward_timeless(command).await {
        Ok(reply) => reply,
        Err(error) => return response(errors::of_unforwarded(error), Some(error.to_string())),
    };
    if let Some(refusal) = reply.refusal {
        return response(errors::of_refusal(&refusal), Some(refusal.message));
    }
    call.node.until_visible(reply.visible_at, VISIBLE_WITHIN_MS).await;
    response(ErrorCode::NONE, None)
}

fn response(error_code: ErrorCode, error_message: Option<String>) -> UnregisterBrokerResponse {
    UnregisterBrokerResponse {
        error_code,
        error_message,
        ..Default::default()
    }
}

impl Refusable for UnregisterBrokerRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<UnregisterBrokerResponse> {
        Some(response(code, None))
    }
}
