//! SaslHandshake where no exchange can start: the listener has no SASL, or the session never expires (S-5).
//!
//! This module must not authenticate a client.

use wire::ErrorCode;
use wire::messages::{SaslHandshakeRequest, SaslHandshakeResponse};

use crate::context::{AdminContext, ErrorResponse};

/// Rejects the request and keeps the connection open.
pub fn handle(_: &impl AdminContext, _: &SaslHandshakeRequest) -> SaslHandshakeResponse {
    error_response(ErrorCode::ILLEGAL_SASL_STATE)
}

fn error_response(error_code: ErrorCode) -> SaslHandshakeResponse {
    SaslHandshakeResponse {
        error_code,
        ..Default::default()
    }
}

impl<C: AdminContext> ErrorResponse<C> for SaslHandshakeRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<SaslHandshakeResponse> {
        Some(error_response(code))
    }
}
