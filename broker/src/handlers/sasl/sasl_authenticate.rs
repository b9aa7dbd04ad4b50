//! SaslAuthenticate where nobody logs in: no SaslHandshake that was taken came before it (S-5).
//!
//! Must not: log anybody in.

use wire::ErrorCode;
use wire::messages::{SaslAuthenticateRequest, SaslAuthenticateResponse};

use crate::handlers::context::{ErrorResponse, RequestContext};

/// Refuses it; the connection goes on.
pub fn handle(_: &RequestContext, _: &SaslAuthenticateRequest) -> SaslAuthenticateResponse {
    error_response(ErrorCode::ILLEGAL_SASL_STATE)
}

fn error_response(error_code: ErrorCode) -> SaslAuthenticateResponse {
    let reason = "no SASL authentication is in progress on this connection; send a SaslHandshake first";
    SaslAuthenticateResponse {
        error_code,
        error_message: Some(reason.to_owned()),
        ..Default::default()
    }
}

impl ErrorResponse for SaslAuthenticateRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<SaslAuthenticateResponse> {
        Some(error_response(code))
    }
}
