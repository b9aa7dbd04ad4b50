//! DescribeAcls: the rules that a filter finds in this broker's image (R4.50, R4.52, R4.54).

use metadata::access::{Acl, AclFilter, Operation};
use wire::ErrorCode;
use wire::messages::describe_acls::{
    AclDescription, DescribeAclsRequest, DescribeAclsResource, DescribeAclsResponse,
};

use super::{Told, UNKNOWN, hidden};
use crate::errors;
use crate::handlers::call::{Call, Refusable};

/// Whether the request has a number that stands for no word at all.
pub fn names_the_unknown(request: &DescribeAclsRequest) -> bool {
    let numbers = [
        request.resource_type_filter,
        request.pattern_type_filter,
        request.operation,
        request.permission_type,
    ];
    numbers.contains(&UNKNOWN)
}

/// Answers the request, off the threads that serve sockets: a hundred thousand rules take their time.
pub async fn answer(call: Call, request: DescribeAclsRequest) -> DescribeAclsResponse {
    let answering = tokio::task::spawn_blocking(move || describe(&call, &request)).await;
    answering.unwrap_or_else(|_| refused((errors::CRASHED, None)))
}

fn describe(call: &Call, request: &DescribeAclsRequest) -> DescribeAclsResponse {
    if call.node.settings.authorizer.is_none() {
        let why = "no authorizer is configured: authorizer.class.name";
        return refused((ErrorCode::SECURITY_DISABLED, Some(why.to_owned())));
    }
    if let Some(why) = hidden(call, Operation::Describe) {
        return refused(why);
    }
    let words = AclFilter::from_numbers(
        request.resource_type_filter,
        request.pattern_type_filter,
        request.operation,
        request.permission_type,
    );
    let filter = words.map(|words| AclFilter {
        name: request.resource_name_filter.clone(),
        principal: request.principal_filter.clone(),
        host: request.host_filter.clone(),
        ..words
    });
    let mut resources: Vec<DescribeAclsResource> = Vec::new();
    // With a word that does not exist there is no rule.
    for acl in filter
        .iter()
        .flat_map(|filter| call.image.security.acls.matching(filter))
    {
        match resources.last_mut().filter(|resource| is_about(resource, acl)) {
            Some(resource) => resource.acls.push(described(acl)),
            None => resources.push(DescribeAclsResource {
                resource_type: acl.resource_type.number(),
                resource_name: acl.name.clone(),
                pattern_type: acl.pattern_type.number(),
                acls: vec![described(acl)],
            }),
        }
    }
    DescribeAclsResponse {
        resources,
        ..Default::default()
    }
}

fn is_about(resource: &DescribeAclsResource, acl: &Acl) -> bool {
    resource.resource_type == acl.resource_type.number()
        && resource.pattern_type == acl.pattern_type.number()
        && resource.resource_name == acl.name
}

fn described(acl: &Acl) -> AclDescription {
    AclDescription {
        principal: acl.principal.clone(),
        host: acl.host.clone(),
        operation: acl.operation.number(),
        permission_type: acl.permission.number(),
    }
}

fn refused((error_code, error_message): Told) -> DescribeAclsResponse {
    DescribeAclsResponse {
        error_code,
        error_message,
        ..Default::default()
    }
}

impl Refusable for DescribeAclsRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<DescribeAclsResponse> {
        Some(refused((code, None)))
    }
}
