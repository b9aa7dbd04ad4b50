//! SaslHandshake where nobody logs in: the listener speaks no SASL, or the login does not end (S-5).
//!
//! Must not: log anybody in.

use wire::ErrorCode;
use wire::messages::{SaslHandshakeRequest, SaslHandshakeResponse};

use crate::handlers::context::{ErrorResponse, RequestContext};

/// Refuses it; the connection goes on.
pub fn handle(_: &RequestContext, _: &SaslHandshakeRequest) -> SaslHandshakeResponse {
    error_response(ErrorCode::ILLEGAL_SASL_STATE)
}

fn error_response(error_code: ErrorCode) -> SaslHandshakeResponse {
    SaslHandshakeResponse {
        error_code,
        ..Default::default()
    }
}

impl ErrorResponse for SaslHandshakeRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<SaslHandshakeResponse> {
        Some(error_response(code))
    }
}
