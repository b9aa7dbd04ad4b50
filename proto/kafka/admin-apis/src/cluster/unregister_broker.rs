//! UnregisterBroker: forwarded (R1.40).

use grpc::v1;
use wire::ErrorCode;
use wire::messages::{UnregisterBrokerRequest, UnregisterBrokerResponse};

use crate::context::{AdminContext, ErrorResponse};
use crate::errors;

/// The maximum wait for this node's metadata to show the change.
const METADATA_WAIT_TIMEOUT_MS: i32 = 5_000;

/// Handles the request.
pub async fn handle(ctx: impl AdminContext, request: UnregisterBrokerRequest) -> UnregisterBrokerResponse {
    let command = v1::UnregisterBrokerRequest {
        caller: Some(ctx.caller()),
        broker: request.broker_id,
    };
    let reply = ctx.forward_with_default_timeout(command).await;
    let reply = match errors::check_reply::<v1::UnregisterBrokerRequest>(reply) {
        Ok(reply) => reply,
        Err((code, message)) => return response(code, Some(message)),
    };
    ctx.wait_until_visible(reply.visible_at, METADATA_WAIT_TIMEOUT_MS)
        .await;
    response(ErrorCode::NONE, None)
}

fn response(error_code: ErrorCode, error_message: Option<String>) -> UnregisterBrokerResponse {
    UnregisterBrokerResponse {
        error_code,
        error_message,
        ..Default::default()
    }
}

impl<C: AdminContext> ErrorResponse<C> for UnregisterBrokerRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<UnregisterBrokerResponse> {
        Some(response(code, None))
    }
}
