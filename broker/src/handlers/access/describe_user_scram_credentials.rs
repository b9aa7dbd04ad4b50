//! DescribeUserScramCredentials: who can log in by SCRAM, from this broker's image (R4.42). Keys and salts are never told.

use std::collections::BTreeMap;

use metadata::access::{Operation, ScramCredential, ScramMechanism};
use wire::ErrorCode;
use wire::messages::describe_user_scram_credentials::{
    CredentialInfo, DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
    DescribeUserScramCredentialsResult,
};

use super::{Told, hidden};
use crate::handlers::call::{Call, Refusable};

/// Answers the request.
pub fn answer(
    call: &Call,
    request: &DescribeUserScramCredentialsRequest,
) -> DescribeUserScramCredentialsResponse {
    if let Some(why) = hidden(call, Operation::Describe) {
        return refused(why);
    }
    let held = &call.image.security.scram;
    let asked = request.users.as_deref().unwrap_or_default();
    let results = match asked {
        // Whoever names nobody means everybody.
        [] => held.iter().map(|(user, held)| described(user, held)).collect(),
        asked => {
            let mut times: BTreeMap<&str, usize> = BTreeMap::new();
            for user in asked {
                *times.entry(&user.name).or_default() += 1;
            }
            let results = times.into_iter().map(|(user, times)| match held.for_user(user) {
                _ if times > 1 => {
                    let why = format!("{user:?} is asked for more than once");
                    unknown(user, ErrorCode::DUPLICATE_RESOURCE, why)
                }
                Some(held) => described(user, held),
                None => {
                    let why = format!("{user:?} has no credential");
                    unknown(user, ErrorCode::RESOURCE_NOT_FOUND, why)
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

fn described(
    user: &str,
    held: &BTreeMap<ScramMechanism, ScramCredential>,
) -> DescribeUserScramCredentialsResult {
    let infos = held.iter().map(|(mechanism, credential)| CredentialInfo {
        mechanism: mechanism.number(),
        iterations: credential.iterations,
    });
    DescribeUserScramCredentialsResult {
        user: user.to_owned(),
        credential_infos: infos.collect(),
        ..Default::default()
    }
}

fn unknown(user: &str, error_code: ErrorCode, why: String) -> DescribeUserScramCredentialsResult {
    DescribeUserScramCredentialsResult {
        user: user.to_owned(),
        error_code,
        error_message: Some(why),
        ..Default::default()
    }
}

fn refused((error_code, error_message): Told) -> DescribeUserScramCredentialsResponse {
    DescribeUserScramCredentialsResponse {
        error_code,
        error_message,
        ..Default::default()
    }
}

impl Refusable for DescribeUserScramCredentialsRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<DescribeUserScramCredentialsResponse> {
        Some(refused((code, None)))
    }
}
