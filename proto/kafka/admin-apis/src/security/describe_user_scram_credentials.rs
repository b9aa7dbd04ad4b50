//! DescribeUserScramCredentials: the SCRAM users in this node's metadata image (R4.42). Keys and salts are never
//! returned.

use std::collections::BTreeMap;

use metadata::security::{Operation, ScramCredential, ScramMechanism};
use wire::ErrorCode;
use wire::messages::describe_user_scram_credentials::{
    CredentialInfo, DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
    DescribeUserScramCredentialsResult,
};

use super::{ApiError, check_cluster_access};
use crate::context::{AdminContext, ErrorResponse};

/// Handles the request.
pub fn handle(
    ctx: &impl AdminContext,
    request: &DescribeUserScramCredentialsRequest,
) -> DescribeUserScramCredentialsResponse {
    if let Some(error) = check_cluster_access(ctx, Operation::Describe) {
        return error_response(error);
    }
    let stored = &ctx.image().security.scram;
    let requested = request.users.as_deref().unwrap_or_default();
    let results = match requested {
        // An empty list means all users.
        [] => stored
            .iter()
            .map(|(user, stored)| describe_entry(user, stored))
            .collect(),
        requested => {
            let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
            for user in requested {
                *counts.entry(&user.name).or_default() += 1;
            }
            let results = counts
                .into_iter()
                .map(|(user, counts)| match stored.for_user(user) {
                    _ if counts > 1 => {
                        let error = format!("the request lists user {user:?} more than once");
                        error_result(user, ErrorCode::DUPLICATE_RESOURCE, error)
                    }
                    Some(stored) => describe_entry(user, stored),
                    None => {
                        let error = format!("user {user:?} has no SCRAM credential");
                        error_result(user, ErrorCode::RESOURCE_NOT_FOUND, error)
                    }
                });
            results.collect()
        }
    };
    DescribeUserScramCredentialsResponse {
        results,
        ..Default::default()
    }
}

fn describe_entry(
    user: &str,
    stored: &BTreeMap<ScramMechanism, ScramCredential>,
) -> DescribeUserScramCredentialsResult {
    let infos = stored.iter().map(|(mechanism, credential)| CredentialInfo {
        mechanism: mechanism.number(),
        iterations: credential.iterations,
    });
    DescribeUserScramCredentialsResult {
        user: user.to_owned(),
        credential_infos: infos.collect(),
        ..Default::default()
    }
}

fn error_result(user: &str, error_code: ErrorCode, error: String) -> DescribeUserScramCredentialsResult {
    DescribeUserScramCredentialsResult {
        user: user.to_owned(),
        error_code,
        error_message: Some(error),
        ..Default::default()
    }
}

fn error_response((error_code, error_message): ApiError) -> DescribeUserScramCredentialsResponse {
    DescribeUserScramCredentialsResponse {
        error_code,
        error_message,
        ..Default::default()
    }
}

impl<C: AdminContext> ErrorResponse<C> for DescribeUserScramCredentialsRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<DescribeUserScramCredentialsResponse> {
        Some(error_response((code, None)))
    }
}
