//! DescribeCluster: the controllers, and which of them is active (R5.45).

use config::split_host_port;
use metadata::security::Operation;
use server::{Authorize as _, ErrorResponse, authorized_operations};
use wire::ErrorCode;
use wire::messages::describe_cluster::{
    DescribeClusterBroker, DescribeClusterRequest, DescribeClusterResponse,
};

use super::context::RequestContext;

const BROKERS: i8 = 1;
const CONTROLLERS: i8 = 2;

/// Handles the request.
pub fn handle(ctx: &RequestContext, request: &DescribeClusterRequest) -> DescribeClusterResponse {
    if let Err((code, message)) = validate(ctx, request) {
        return error_response(code, message);
    }
    let members = ctx.services.quorum.member_statuses();
    let controllers = members
        .iter()
        .filter(|member| !member.is_removed)
        .filter_map(|member| {
            let (host, port) = split_host_port(&member.address)?;
            Some(DescribeClusterBroker {
                broker_id: member.id.0,
                host: host.to_owned(),
                port: port.into(),
                rack: None,
                is_fenced: false,
            })
        });
    DescribeClusterResponse {
        endpoint_type: CONTROLLERS,
        cluster_id: ctx.cluster_id.clone(),
        controller_id: ctx.services.active_address().map_or(-1, |active| active.id),
        brokers: controllers.collect(),
        cluster_authorized_operations: if request.include_cluster_authorized_operations {
            authorized_operations::for_cluster(ctx)
        } else {
            authorized_operations::OMITTED
        },
        ..Default::default()
    }
}

fn validate(ctx: &RequestContext, request: &DescribeClusterRequest) -> Result<(), (ErrorCode, &'static str)> {
    if !ctx.authorize_cluster(Operation::Alter) {
        return Err((
            ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
            "listing the controllers requires Alter permission on the cluster",
        ));
    }
    let mismatch = "this is a controller listener; use --bootstrap-controller, or connect to a broker";
    match request.endpoint_type {
        CONTROLLERS => Ok(()),
        // Version 0 predates the error code.
        BROKERS if ctx.header.api_version.0 == 0 => Err((ErrorCode::INVALID_REQUEST, mismatch)),
        BROKERS => Err((ErrorCode::MISMATCHED_ENDPOINT_TYPE, mismatch)),
        _ => Err((ErrorCode::UNSUPPORTED_ENDPOINT_TYPE, "unknown endpoint type")),
    }
}

fn error_response(error_code: ErrorCode, message: &str) -> DescribeClusterResponse {
    DescribeClusterResponse {
        error_code,
        error_message: Some(message.to_owned()),
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext> for DescribeClusterRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<DescribeClusterResponse> {
        Some(error_response(code, "the request failed"))
    }
}
