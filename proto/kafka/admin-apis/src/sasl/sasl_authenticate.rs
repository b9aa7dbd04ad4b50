//! SaslAuthenticate outside an exchange, without a preceding accepted SaslHandshake (S-5).
//!
//! This module must not authenticate a client.

use wire::ErrorCode;
use wire::messages::{SaslAuthenticateRequest, SaslAuthenticateResponse};

use crate::context::{AdminContext, ErrorResponse};

/// Rejects the request and keeps the connection open.
pub fn handle(_: &impl AdminContext, _: &SaslAuthenticateRequest) -> SaslAuthenticateResponse {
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

impl<C: AdminContext> ErrorResponse<C> for SaslAuthenticateRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<SaslAuthenticateResponse> {
        Some(error_response(code))
    }
}
