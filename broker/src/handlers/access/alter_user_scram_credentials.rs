//! AlterUserScramCredentials: forwarded (R4.40, R4.41). Keys are made from the salted password here, and it goes no further.
//!
//! Must not: judge a credential; the controller does.

use std::collections::BTreeSet;

use metadata::access::ScramMechanism;
use millrace_proto::v1;
use wire::ErrorCode;
use wire::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, AlterUserScramCredentialsResult,
    ScramCredentialDeletion, ScramCredentialUpsertion,
};

use super::{Told, carry_out, told};
use crate::handlers::call::{Call, Refusable};

/// Answers the request.
pub async fn answer(
    call: Call,
    request: AlterUserScramCredentialsRequest,
) -> AlterUserScramCredentialsResponse {
    let deletion = |deletion: &ScramCredentialDeletion| v1::ScramDeletion {
        user: deletion.name.clone(),
        mechanism: deletion.mechanism.into(),
    };
    let command = v1::AlterUserScramCredentialsRequest {
        caller: Some(call.caller()),
        deletions: request.deletions.iter().map(deletion).collect(),
        upsertions: request.upsertions.iter().map(upsertion).collect(),
    };
    let visible_at = |reply: &v1::AlterUserScramCredentialsReply| reply.visible_at;
    match carry_out(&call, command, visible_at).await {
        Ok(reply) => results(
            reply
                .users
                .into_iter()
                .map(|result| (told(result.refused.as_ref()), result.user)),
        ),
        Err(why) => all(&request, &why),
    }
}

/// Without a password, or by a mechanism that does not exist, there are no keys: the controller refuses that.
fn upsertion(given: &ScramCredentialUpsertion) -> v1::ScramUpsertion {
    let mechanism =
        ScramMechanism::from_number(given.mechanism).filter(|_| !given.salted_password.is_empty());
    let keys = mechanism.map(|mechanism| sasl::scram_keys(mechanism, &given.salted_password));
    let (stored_key, server_key) = keys.unwrap_or_default();
    v1::ScramUpsertion {
        user: given.name.clone(),
        mechanism: given.mechanism.into(),
        iterations: given.iterations,
        salt: given.salt.clone(),
        stored_key,
        server_key,
    }
}

fn results(told: impl Iterator<Item = (Told, String)>) -> AlterUserScramCredentialsResponse {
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

/// Every user once, however often he is in the request.
fn all(request: &AlterUserScramCredentialsRequest, why: &Told) -> AlterUserScramCredentialsResponse {
    let deleted = request.deletions.iter().map(|deletion| &deletion.name);
    let upserted = request.upsertions.iter().map(|upsertion| &upsertion.name);
    let users: BTreeSet<&String> = deleted.chain(upserted).collect();
    results(users.into_iter().map(|user| (why.clone(), user.clone())))
}

impl Refusable for AlterUserScramCredentialsRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<AlterUserScramCredentialsResponse> {
        Some(all(self, &(code, None)))
    }
}
