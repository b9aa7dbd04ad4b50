//! CreateAcls: forwarded (R4.50, R4.51).
//!
//! Must not: judge a rule; the controller does.

use millrace_proto::v1;
use wire::ErrorCode;
use wire::messages::create_acls::{AclCreation, AclCreationResult, CreateAclsRequest, CreateAclsResponse};

use super::{Told, UNKNOWN, carry_out, told};
use crate::handlers::call::{Call, Refusable};

/// Whether the request has a number that stands for no word at all.
pub fn names_the_unknown(request: &CreateAclsRequest) -> bool {
    request.creations.iter().any(|acl| {
        let numbers = [
            acl.resource_type,
            acl.resource_pattern_type,
            acl.operation,
            acl.permission_type,
        ];
        numbers.contains(&UNKNOWN)
    })
}

/// Answers the request.
pub async fn answer(call: Call, request: CreateAclsRequest) -> CreateAclsResponse {
    let command = v1::CreateAclsRequest {
        caller: Some(call.caller()),
        acls: request.creations.iter().map(acl).collect(),
    };
    match carry_out(&call, command, |reply: &v1::CreateAclsReply| reply.visible_at).await {
        Ok(reply) => results(reply.acls.iter().map(|result| told(result.refused.as_ref()))),
        // A rule about anything spoils the request; Kafka fails then, and has no words for it.
        Err((ErrorCode::INVALID_REQUEST, _)) => all(&request, &(ErrorCode::UNKNOWN_SERVER_ERROR, None)),
        Err(why) => all(&request, &why),
    }
}

fn acl(given: &AclCreation) -> v1::Acl {
    v1::Acl {
        resource_type: given.resource_type.into(),
        pattern_type: given.resource_pattern_type.into(),
        name: given.resource_name.clone(),
        principal: given.principal.clone(),
        host: given.host.clone(),
        operation: given.operation.into(),
        permission: given.permission_type.into(),
    }
}

fn results(told: impl Iterator<Item = Told>) -> CreateAclsResponse {
    let results = told.map(|(error_code, error_message)| AclCreationResult {
        error_code,
        // Of success an empty text, as in Kafka.
        error_message: error_message.or_else(|| (!error_code.is_error()).then(String::new)),
    });
    CreateAclsResponse {
        results: results.collect(),
        ..Default::default()
    }
}

fn all(request: &CreateAclsRequest, why: &Told) -> CreateAclsResponse {
    results(request.creations.iter().map(|_| why.clone()))
}

impl Refusable for CreateAclsRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<CreateAclsResponse> {
        Some(all(self, &(code, None)))
    }
}
