//! AlterUserScramCredentials: forwarded (R4.40, R4.41). The keys are derived here, so the salted password never leaves
//! this node.
//!
//! This module must not validate a credential. The controller validates credentials.

use std::collections::BTreeSet;

use grpc::v1;
use metadata::security::ScramMechanism;
use wire::ErrorCode;
use wire::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, AlterUserScramCredentialsResult,
    ScramCredentialDeletion, ScramCredentialUpsertion,
};

use super::{ApiError, forward_and_wait, to_api_error};
use crate::context::{AdminContext, ErrorResponse};

/// Handles the request.
pub async fn handle(
    ctx: impl AdminContext,
    request: AlterUserScramCredentialsRequest,
) -> AlterUserScramCredentialsResponse {
    let deletion = |deletion: &ScramCredentialDeletion| v1::ScramDeletion {
        user: deletion.name.clone(),
        mechanism: deletion.mechanism.into(),
    };
    let command = v1::AlterUserScramCredentialsRequest {
        caller: Some(ctx.caller()),
        deletions: request.deletions.iter().map(deletion).collect(),
        upsertions: request.upsertions.iter().map(to_upsertion).collect(),
    };
    let visible_at = |reply: &v1::AlterUserScramCredentialsReply| reply.visible_at;
    match forward_and_wait(&ctx, command, visible_at).await {
        Ok(reply) => build_response(
            reply
                .users
                .into_iter()
                .map(|result| (to_api_error(result.refused.as_ref()), result.user)),
        ),
        Err(error) => error_response(&request, &error),
    }
}

/// Derives the keys. They are empty for an empty password or unknown mechanism, which the controller rejects.
fn to_upsertion(provided: &ScramCredentialUpsertion) -> v1::ScramUpsertion {
    let password = &provided.salted_password;
    let (stored_key, server_key) = match ScramMechanism::from_number(provided.mechanism) {
        Some(mechanism) if !password.is_empty() => sasl::scram_keys(mechanism, password),
        _ => Default::default(),
    };
    v1::ScramUpsertion {
        user: provided.name.clone(),
        mechanism: provided.mechanism.into(),
        iterations: provided.iterations,
        salt: provided.salt.clone(),
        stored_key,
        server_key,
    }
}

fn build_response(told: impl Iterator<Item = (ApiError, String)>) -> AlterUserScramCredentialsResponse {
    let results = told.map(
        |((error_code, error_message), user)| AlterUserScramCredentialsResult {
            user,
            error_code,
            error_message,
        },
    );
    AlterUserScramCredentialsResponse {
        results: results.collect(),
        ..Default::default()
    }
}

/// Returns one result per distinct user.
fn error_response(
    request: &AlterUserScramCredentialsRequest,
    error: &ApiError,
) -> AlterUserScramCredentialsResponse {
    let deleted = request.deletions.iter().map(|deletion| &deletion.name);
    let upserted = request.upsertions.iter().map(|upsertion| &upsertion.name);
    let users: BTreeSet<&String> = deleted.chain(upserted).collect();
    build_response(users.into_iter().map(|user| (error.clone(), user.clone())))
}

impl<C: AdminContext> ErrorResponse<C> for AlterUserScramCredentialsRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<AlterUserScramCredentialsResponse> {
        Some(error_response(self, &(code, None)))
    }
}
