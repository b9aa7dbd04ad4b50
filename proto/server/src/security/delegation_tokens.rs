//! The delegation token APIs, which are not supported. They respond as Kafka does when it has no token secret key
//! (R4.60).

use metadata::principal::Principal;
use wire::ErrorCode;
use wire::messages::create_delegation_token::{CreateDelegationTokenRequest, CreateDelegationTokenResponse};
use wire::messages::describe_delegation_token::{
    DescribeDelegationTokenRequest, DescribeDelegationTokenResponse,
};
use wire::messages::expire_delegation_token::{ExpireDelegationTokenRequest, ExpireDelegationTokenResponse};
use wire::messages::renew_delegation_token::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};

use crate::context::{AdminContext, ErrorResponse};

const NO_TIMESTAMP: i64 = -1;

/// Rejects any delegation token request.
pub fn handle<C: AdminContext, R: ErrorResponse<C>>(ctx: &C, request: &R) -> R::Response
where
    R::Response: Default,
{
    // Kafka also denies tokens to anonymous clients.
    let code = if *ctx.client().principal == Principal::anonymous() {
        ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
    } else {
        ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED
    };
    request.error_response(ctx, code).unwrap_or_default()
}

impl<C: AdminContext> ErrorResponse<C> for CreateDelegationTokenRequest {
    fn error_response(&self, ctx: &C, code: ErrorCode) -> Option<CreateDelegationTokenResponse> {
        let requester = ctx.client().principal;
        let named = |provided: &Option<String>, fallback: &String| match provided.as_deref() {
            None | Some("") => fallback.clone(),
            Some(provided) => provided.to_owned(),
        };
        Some(CreateDelegationTokenResponse {
            error_code: code,
            principal_type: named(&self.owner_principal_type, &requester.kind),
            principal_name: named(&self.owner_principal_name, &requester.name),
            token_requester_principal_type: requester.kind.clone(),
            token_requester_principal_name: requester.name.clone(),
            issue_timestamp_ms: NO_TIMESTAMP,
            expiry_timestamp_ms: NO_TIMESTAMP,
            max_timestamp_ms: NO_TIMESTAMP,
            ..Default::default()
        })
    }
}

impl<C: AdminContext> ErrorResponse<C> for RenewDelegationTokenRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<RenewDelegationTokenResponse> {
        Some(RenewDelegationTokenResponse {
            error_code: code,
            expiry_timestamp_ms: NO_TIMESTAMP,
            ..Default::default()
        })
    }
}

impl<C: AdminContext> ErrorResponse<C> for ExpireDelegationTokenRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<ExpireDelegationTokenResponse> {
        Some(ExpireDelegationTokenResponse {
            error_code: code,
            expiry_timestamp_ms: NO_TIMESTAMP,
            ..Default::default()
        })
    }
}

impl<C: AdminContext> ErrorResponse<C> for DescribeDelegationTokenRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<DescribeDelegationTokenResponse> {
        Some(DescribeDelegationTokenResponse {
            error_code: code,
            ..Default::default()
        })
    }
}
