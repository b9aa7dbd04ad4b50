//! DescribeAcls: the ACLs in this node's metadata image that match a filter (R4.50, R4.52, R4.54).

use metadata::security::{Acl, AclFilter, Operation};
use wire::ErrorCode;
use wire::messages::describe_acls::{
    AclDescription, DescribeAclsRequest, DescribeAclsResource, DescribeAclsResponse,
};

use super::{ApiError, UNKNOWN, check_cluster_access};
use crate::context::{AdminContext, ErrorResponse};

/// Returns true if any enum field has the value UNKNOWN.
pub fn has_unknown_enum(request: &DescribeAclsRequest) -> bool {
    let numbers = [
        request.resource_type_filter,
        request.pattern_type_filter,
        request.operation,
        request.permission_type,
    ];
    numbers.contains(&UNKNOWN)
}

/// Handles the request on a blocking thread, because listing 100,000 ACLs is slow.
pub async fn handle(ctx: impl AdminContext, request: DescribeAclsRequest) -> DescribeAclsResponse {
    task::run_blocking(move || describe(&ctx, &request)).await
}

fn describe(ctx: &impl AdminContext, request: &DescribeAclsRequest) -> DescribeAclsResponse {
    if ctx.authorizer().is_none() {
        let error = "no authorizer is configured; set authorizer.class.name";
        return error_response((ErrorCode::SECURITY_DISABLED, Some(error.to_owned())));
    }
    if let Some(error) = check_cluster_access(ctx, Operation::Describe) {
        return error_response(error);
    }
    let parsed_filter = AclFilter::from_numbers(
        request.resource_type_filter,
        request.pattern_type_filter,
        request.operation,
        request.permission_type,
    );
    let filter = parsed_filter.map(|parsed_filter| AclFilter {
        name: request.resource_name_filter.clone(),
        principal: request.principal_filter.clone(),
        host: request.host_filter.clone(),
        ..parsed_filter
    });
    let mut resources: Vec<DescribeAclsResource> = Vec::new();
    // A filter with an invalid enum value matches no ACL.
    for acl in filter
        .iter()
        .flat_map(|filter| ctx.image().security.acls.matching(filter))
    {
        match resources
            .last_mut()
            .filter(|resource| matches_resource(resource, acl))
        {
            Some(resource) => resource.acls.push(describe_entry(acl)),
            None => resources.push(DescribeAclsResource {
                resource_type: acl.resource_type.number(),
                resource_name: acl.name.clone(),
                pattern_type: acl.pattern_type.number(),
                acls: vec![describe_entry(acl)],
            }),
        }
    }
    DescribeAclsResponse {
        resources,
        ..Default::default()
    }
}

fn matches_resource(resource: &DescribeAclsResource, acl: &Acl) -> bool {
    resource.resource_type == acl.resource_type.number()
        && resource.pattern_type == acl.pattern_type.number()
        && resource.resource_name == acl.name
}

fn describe_entry(acl: &Acl) -> AclDescription {
    AclDescription {
        principal: acl.principal.clone(),
        host: acl.host.clone(),
        operation: acl.operation.number(),
        permission_type: acl.permission.number(),
    }
}

fn error_response((error_code, error_message): ApiError) -> DescribeAclsResponse {
    DescribeAclsResponse {
        error_code,
        error_message,
        ..Default::default()
    }
}

impl<C: AdminContext> ErrorResponse<C> for DescribeAclsRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<DescribeAclsResponse> {
        Some(error_response((code, None)))
    }
}
