//! DescribeCluster: the brokers in this broker's metadata image (D-2, R5.46).
//!
//! This module must not query a controller.

use std::sync::Arc;

use broker_requests::context::RequestContext;
use metadata::image::Broker;
use server::{AdminContext as _, ErrorResponse, authorized_operations};
use wire::ErrorCode;
use wire::messages::describe_cluster::{
    DescribeClusterBroker, DescribeClusterRequest, DescribeClusterResponse,
};

use crate::admin_apis::local::Local;

const BROKERS: i8 = 1;
const CONTROLLERS: i8 = 2;

/// Returns true if the request is for brokers and the response would list none.
pub fn has_no_live_brokers(ctx: &RequestContext, request: &DescribeClusterRequest) -> bool {
    let is_listed = |broker: &Arc<Broker>| {
        (!broker.fenced || request.include_fenced_brokers) && broker.endpoint(&ctx.listener).is_some()
    };
    request.endpoint_type == BROKERS && !ctx.image.brokers.values().any(is_listed)
}

/// Handles the request.
pub fn handle(ctx: &RequestContext, request: &DescribeClusterRequest) -> DescribeClusterResponse {
    match request.endpoint_type {
        BROKERS => {}
        CONTROLLERS => return error_response(request, ErrorCode::MISMATCHED_ENDPOINT_TYPE),
        _ => return error_response(request, ErrorCode::UNSUPPORTED_ENDPOINT_TYPE),
    }
    let brokers = ctx
        .image
        .brokers
        .iter()
        .filter(|(_, broker)| !broker.fenced || request.include_fenced_brokers)
        .filter_map(|(id, broker)| {
            let endpoint = broker.endpoint(&ctx.listener)?;
            Some(DescribeClusterBroker {
                broker_id: id.0,
                host: endpoint.host.clone(),
                port: i32::from(endpoint.port),
                rack: broker.rack.clone(),
                is_fenced: broker.fenced,
            })
        })
        .collect();
    DescribeClusterResponse {
        endpoint_type: BROKERS,
        cluster_id: ctx.cluster_id().to_owned(),
        controller_id: ctx.any_live_broker(),
        brokers,
        cluster_authorized_operations: if request.include_cluster_authorized_operations {
            authorized_operations::for_cluster(ctx)
        } else {
            authorized_operations::OMITTED
        },
        ..Default::default()
    }
}

fn error_response(request: &DescribeClusterRequest, code: ErrorCode) -> DescribeClusterResponse {
    let message = match code {
        ErrorCode::MISMATCHED_ENDPOINT_TYPE => {
            "this is a broker listener; request endpoint type 1".to_owned()
        }
        ErrorCode::UNSUPPORTED_ENDPOINT_TYPE => {
            format!("unknown endpoint type {}", request.endpoint_type)
        }
        other => other.to_string(),
    };
    DescribeClusterResponse {
        error_code: code,
        error_message: Some(message),
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for DescribeClusterRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<DescribeClusterResponse> {
        Some(error_response(self, code))
    }
}
