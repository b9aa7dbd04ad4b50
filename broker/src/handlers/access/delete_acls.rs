//! DeleteAcls: forwarded (R4.50, R4.52).
//!
//! Must not: look for a rule; the controller does.

use millrace_proto::v1;
use wire::ErrorCode;
use wire::messages::delete_acls::{
    DeleteAclsFilter, DeleteAclsFilterResult, DeleteAclsMatchingAcl, DeleteAclsRequest, DeleteAclsResponse,
};

use super::{Told, UNKNOWN, carry_out, told};
use crate::handlers::call::{Call, Refusable};

/// Whether the request has a number that stands for no word at all.
pub fn names_the_unknown(request: &DeleteAclsRequest) -> bool {
    request.filters.iter().any(|filter| {
        let numbers = [
            filter.resource_type_filter,
            filter.pattern_type_filter,
            filter.operation,
            filter.permission_type,
        ];
        numbers.contains(&UNKNOWN)
    })
}

/// Answers the request.
pub async fn answer(call: Call, request: DeleteAclsRequest) -> DeleteAclsResponse {
    let command = v1::DeleteAclsRequest {
        caller: Some(call.caller()),
        filters: request.filters.iter().map(filter).collect(),
    };
    match carry_out(&call, command, |reply: &v1::DeleteAclsReply| reply.visible_at).await {
        Ok(reply) => DeleteAclsResponse {
            filter_results: reply.filters.into_iter().map(result).collect(),
            ..Default::default()
        },
        Err(why) => all(&request, &why),
    }
}

fn filter(given: &DeleteAclsFilter) -> v1::AclFilter {
    v1::AclFilter {
        resource_type: given.resource_type_filter.into(),
        pattern_type: given.pattern_type_filter.into(),
        name: given.resource_name_filter.clone(),
        principal: given.principal_filter.clone(),
        host: given.host_filter.clone(),
        operation: given.operation.into(),
        permission: given.permission_type.into(),
    }
}

fn result(deleted: v1::DeletedAcls) -> DeleteAclsFilterResult {
    let (error_code, error_message) = told(deleted.refused.as_ref());
    DeleteAclsFilterResult {
        error_code,
        error_message,
        matching_acls: deleted.acls.into_iter().map(gone).collect(),
    }
}

fn gone(acl: v1::Acl) -> DeleteAclsMatchingAcl {
    // What a controller tells was a byte when it came there.
    let number = |number: i32| i8::try_from(number).unwrap_or(UNKNOWN);
    DeleteAclsMatchingAcl {
        resource_type: number(acl.resource_type),
        resource_name: acl.name,
        pattern_type: number(acl.pattern_type),
        principal: acl.principal,
        host: acl.host,
        operation: number(acl.operation),
        permission_type: number(acl.permission),
        error_message: None,
        ..Default::default()
    }
}

fn all(request: &DeleteAclsRequest, (code, message): &Told) -> DeleteAclsResponse {
    let results = request.filters.iter().map(|_| DeleteAclsFilterResult {
        error_code: *code,
        error_message: message.clone(),
        matching_acls: Vec::new(),
    });
    DeleteAclsResponse {
        filter_results: results.collect(),
        ..Default::default()
    }
}

impl Refusable for DeleteAclsRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<DeleteAclsResponse> {
        Some(all(self, &(code, None)))
    }
}
