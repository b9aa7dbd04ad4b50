//! The delegation token APIs (R4.60). This node derives the HMACs, so no secret is sent to the controller.

use std::collections::BTreeSet;

use audit::{AdminRequest, Resource};
use config::{Secret, keys};
use grpc::v1::alter_delegation_token_request::Action;
use grpc::v1::{AlterDelegationTokenReply, AlterDelegationTokenRequest, NewDelegationToken};
use ids::Uuid;
use metadata::feature::RequiredLevel;
use metadata::principal::Principal;
use metadata::security::{DelegationToken, Operation, ResourceType};
use sasl::{token_fingerprint, token_hmac};
use wire::ErrorCode;
use wire::messages::create_delegation_token::{CreateDelegationTokenRequest, CreateDelegationTokenResponse};
use wire::messages::describe_delegation_token::{
    DescribeDelegationTokenRequest, DescribeDelegationTokenResponse, DescribedDelegationToken,
    DescribedDelegationTokenRenewer,
};
use wire::messages::expire_delegation_token::{ExpireDelegationTokenRequest, ExpireDelegationTokenResponse};
use wire::messages::renew_delegation_token::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};

use super::forward_and_wait;
use crate::context::{AdminContext, ErrorResponse};

const NO_TIMESTAMP: i64 = -1;

/// Handles CreateDelegationToken.
pub async fn create<C: AdminContext>(
    ctx: C,
    request: CreateDelegationTokenRequest,
) -> CreateDelegationTokenResponse {
    let entropy = ctx.node().entropy;
    let token_id =
        Uuid::generate(|| u128::from(entropy.next_u64()) << 64 | u128::from(entropy.next_u64())).to_string();
    let renewers = request
        .renewers
        .iter()
        .map(|renewer| format!(" renewer={}", renewer.principal_name));
    let change = format!(
        "owner={}{}",
        owner(&ctx, &request).name,
        String::from_iter(renewers)
    );
    let audited = begin_audit(&ctx, "CreateDelegationToken", &token_id, &change);
    let result = try_create(&ctx, &request, token_id).await;
    let response = result.unwrap_or_else(|code| creation_response(&ctx, &request, code));
    audited.finish_with_code(response.error_code);
    response
}

/// Handles RenewDelegationToken.
pub async fn renew<C: AdminContext>(
    ctx: C,
    request: RenewDelegationTokenRequest,
) -> RenewDelegationTokenResponse {
    let (error_code, expiry_timestamp_ms) = change_expiry(
        &ctx,
        &request.hmac,
        Action::RenewPeriodMs(request.renew_period_ms),
    )
    .await;
    RenewDelegationTokenResponse {
        error_code,
        expiry_timestamp_ms,
        ..Default::default()
    }
}

/// Handles ExpireDelegationToken.
pub async fn expire<C: AdminContext>(
    ctx: C,
    request: ExpireDelegationTokenRequest,
) -> ExpireDelegationTokenResponse {
    let (error_code, expiry_timestamp_ms) = change_expiry(
        &ctx,
        &request.hmac,
        Action::ExpiryPeriodMs(request.expiry_time_period_ms),
    )
    .await;
    ExpireDelegationTokenResponse {
        error_code,
        expiry_timestamp_ms,
        ..Default::default()
    }
}

/// Handles DescribeDelegationToken.
pub fn describe<C: AdminContext>(
    ctx: &C,
    request: &DescribeDelegationTokenRequest,
) -> DescribeDelegationTokenResponse {
    let secret = match secret_for_client(ctx) {
        Ok(secret) => secret,
        Err(code) => return request.error_response(ctx, code).unwrap_or_default(),
    };
    let owners = request.owners.as_ref().map(|owners| {
        BTreeSet::from_iter(owners.iter().map(|owner| Principal {
            kind: owner.principal_type.clone(),
            name: owner.principal_name.clone(),
        }))
    });
    let mut response = DescribeDelegationTokenResponse::default();
    for (id, token) in &ctx.image().security.tokens {
        let is_requested = owners
            .as_ref()
            .is_none_or(|owners| token.principals().any(|principal| owners.contains(principal)));
        if is_requested && may_describe(ctx, id, token) {
            response.tokens.push(described(&secret, id, token));
        }
    }
    response
}

fn may_describe(ctx: &impl AdminContext, id: &str, token: &DelegationToken) -> bool {
    token
        .principals()
        .any(|principal| principal == ctx.client().principal)
        || ctx.authorize(Operation::Describe, ResourceType::DelegationToken, id)
        || ctx.authorize(
            Operation::DescribeTokens,
            ResourceType::User,
            &token.owner.to_string(),
        )
}

fn described(secret: &Secret, id: &str, token: &DelegationToken) -> DescribedDelegationToken {
    let renewers = token
        .renewers
        .iter()
        .map(|renewer| DescribedDelegationTokenRenewer {
            principal_type: renewer.kind.clone(),
            principal_name: renewer.name.clone(),
        });
    DescribedDelegationToken {
        principal_type: token.owner.kind.clone(),
        principal_name: token.owner.name.clone(),
        token_requester_principal_type: token.requester.kind.clone(),
        token_requester_principal_name: token.requester.name.clone(),
        issue_timestamp: token.issue_ms,
        expiry_timestamp: token.expiry_ms,
        max_timestamp: token.max_ms,
        token_id: id.to_owned(),
        hmac: token_hmac(secret, id),
        renewers: renewers.collect(),
    }
}

/// Returns the secret key if the client may use these APIs. A token must not be able to extend its own life.
fn secret_for_client(ctx: &impl AdminContext) -> Result<Secret, ErrorCode> {
    if *ctx.client().principal == Principal::anonymous() || ctx.is_token_authenticated() {
        return Err(ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
    }
    let secret = ctx.node().config.get(keys::DELEGATION_TOKEN_SECRET_KEY);
    secret
        .map(Secret::new)
        .ok_or(ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED)
}

async fn try_create(
    ctx: &impl AdminContext,
    request: &CreateDelegationTokenRequest,
    token_id: String,
) -> Result<CreateDelegationTokenResponse, ErrorCode> {
    let secret = secret_for_client(ctx)?;
    let owner = owner(ctx, request);
    if owner != *ctx.client().principal
        && !ctx.authorize(Operation::CreateTokens, ResourceType::User, &owner.to_string())
    {
        return Err(ErrorCode::DELEGATION_TOKEN_AUTHORIZATION_FAILED);
    }
    if owner.kind != "User"
        || request
            .renewers
            .iter()
            .any(|renewer| renewer.principal_type != "User")
    {
        return Err(ErrorCode::INVALID_PRINCIPAL_TYPE);
    }
    let hmac = token_hmac(&secret, &token_id);
    let new = NewDelegationToken {
        id: token_id.clone(),
        owner: owner.to_string(),
        renewers: request
            .renewers
            .iter()
            .map(|renewer| Principal::user(&renewer.principal_name).to_string())
            .collect(),
        max_lifetime_ms: request.max_lifetime_ms,
    };
    let (issue_timestamp_ms, reply) = forward(ctx, &hmac, Action::Create(new)).await?;
    Ok(CreateDelegationTokenResponse {
        issue_timestamp_ms,
        expiry_timestamp_ms: reply.expiry_ms,
        max_timestamp_ms: reply.max_ms,
        token_id,
        hmac,
        ..creation_response(ctx, request, ErrorCode::NONE)
    })
}

async fn change_expiry(ctx: &impl AdminContext, hmac: &[u8], action: Action) -> (ErrorCode, i64) {
    let (api, change) = match action {
        Action::RenewPeriodMs(period_ms) => ("RenewDelegationToken", format!("renew period-ms={period_ms}")),
        Action::ExpiryPeriodMs(period_ms @ 0..) => (
            "ExpireDelegationToken",
            format!("set expiry period-ms={period_ms}"),
        ),
        _ => ("ExpireDelegationToken", "revoke".to_owned()),
    };
    let fingerprint = token_fingerprint(hmac);
    let token = ctx
        .image()
        .security
        .tokens
        .iter()
        .find(|(_, token)| token.fingerprint == fingerprint);
    let token_id = token.map_or("", |(id, _)| id);
    let mut audited = begin_audit(ctx, api, token_id, &change);
    let (code, expiry_ms) = match forward(ctx, hmac, action).await {
        Ok((_, reply)) => (ErrorCode::NONE, reply.expiry_ms),
        Err(code) => (code, NO_TIMESTAMP),
    };
    if !code.is_error() {
        audited.set_resources(audit_resources(
            token_id,
            &format!("{change} expires-at={expiry_ms}"),
        ));
    }
    audited.finish_with_code(code);
    (code, expiry_ms)
}

fn begin_audit(ctx: &impl AdminContext, api: &str, token_id: &str, change: &str) -> AdminRequest {
    let (log, client) = ctx.audit();
    AdminRequest::new(log, client, api, audit_resources(token_id, change))
}

fn audit_resources(token_id: &str, change: &str) -> Vec<Resource> {
    vec![Resource::new(ResourceType::DelegationToken.name(), &token_id).with_change(change)]
}

/// Returns the time of the request with the reply.
async fn forward(
    ctx: &impl AdminContext,
    hmac: &[u8],
    action: Action,
) -> Result<(i64, AlterDelegationTokenReply), ErrorCode> {
    secret_for_client(ctx)?;
    // A controller of an earlier release would not respond.
    if !RequiredLevel::FOR_TOKENS.is_met(ctx.image()) {
        return Err(ErrorCode::UNSUPPORTED_VERSION);
    }
    let now_ms = ctx.node().clock.wall().0;
    let command = AlterDelegationTokenRequest {
        caller: Some(ctx.caller()),
        fingerprint: token_fingerprint(hmac),
        now_ms,
        action: Some(action),
    };
    let reply = forward_and_wait(ctx, command, |reply| reply.visible_at).await;
    Ok((now_ms, reply.map_err(|(code, _)| code)?))
}

fn owner(ctx: &impl AdminContext, request: &CreateDelegationTokenRequest) -> Principal {
    match request.owner_principal_name.clone() {
        Some(name) if !name.is_empty() => Principal {
            kind: request.owner_principal_type.clone().unwrap_or_default(),
            name,
        },
        _ => ctx.client().principal.clone(),
    }
}

/// Returns a response without a token.
fn creation_response(
    ctx: &impl AdminContext,
    request: &CreateDelegationTokenRequest,
    error_code: ErrorCode,
) -> CreateDelegationTokenResponse {
    let requester = ctx.client().principal;
    let owner = owner(ctx, request);
    CreateDelegationTokenResponse {
        error_code,
        principal_type: owner.kind,
        principal_name: owner.name,
        token_requester_principal_type: requester.kind.clone(),
        token_requester_principal_name: requester.name.clone(),
        issue_timestamp_ms: NO_TIMESTAMP,
        expiry_timestamp_ms: NO_TIMESTAMP,
        max_timestamp_ms: NO_TIMESTAMP,
        ..Default::default()
    }
}

impl<C: AdminContext> ErrorResponse<C> for CreateDelegationTokenRequest {
    fn error_response(&self, ctx: &C, code: ErrorCode) -> Option<CreateDelegationTokenResponse> {
        Some(creation_response(ctx, self, code))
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
