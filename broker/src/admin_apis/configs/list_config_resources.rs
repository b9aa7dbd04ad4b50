//! ListConfigResources: the configurable or configured resources in this broker's metadata image (R4.1).
//!
//! This module must not know individual keys.

use broker_requests::context::RequestContext;
use metadata::record::ConfigResource as ImageResource;
use metadata::security::Operation;
use server::configs::resources::{BROKER, CLIENT_METRICS, GROUP, LOGGER, RESOURCE_TYPES, TOPIC};
use server::{Authorize as _, ErrorResponse};
use wire::ErrorCode;
use wire::messages::list_config_resources::{
    ConfigResource, ListConfigResourcesRequest, ListConfigResourcesResponse,
};

use crate::admin_apis::local::Local;

/// First version with resource types. Earlier versions list client metrics subscriptions.
const RESOURCE_TYPES_MIN_VERSION: i16 = 1;

/// Handles the request.
pub fn handle(ctx: &RequestContext, request: &ListConfigResourcesRequest) -> ListConfigResourcesResponse {
    if !ctx.authorize_cluster(Operation::DescribeConfigs) {
        return error_response(ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    let requested: &[i8] = match request.resource_types.as_slice() {
        _ if ctx.version.0 < RESOURCE_TYPES_MIN_VERSION => &[CLIENT_METRICS],
        [] => &RESOURCE_TYPES,
        requested => requested,
    };
    if requested.iter().any(|kind| !RESOURCE_TYPES.contains(kind)) {
        return error_response(ErrorCode::UNSUPPORTED_VERSION);
    }
    let kinds = RESOURCE_TYPES.iter().filter(|kind| requested.contains(kind));
    let resources = kinds.flat_map(|kind| {
        let names = resource_names(ctx, *kind).into_iter();
        names.map(|resource_name| ConfigResource {
            resource_name,
            resource_type: *kind,
        })
    });
    ListConfigResourcesResponse {
        config_resources: resources.collect(),
        ..Default::default()
    }
}

fn resource_names(ctx: &RequestContext, kind: i8) -> Vec<String> {
    let image = &ctx.image;
    match kind {
        TOPIC => image.topic_names.keys().cloned().collect(),
        BROKER | LOGGER => {
            let alive = image.brokers.iter().filter(|(_, broker)| !broker.fenced);
            alive.map(|(id, _)| id.to_string()).collect()
        }
        kind => {
            let named = image.configs.keys().filter_map(|resource| match resource {
                ImageResource::Group(name) if kind == GROUP => Some(name.clone()),
                ImageResource::ClientMetrics(name) if kind == CLIENT_METRICS => Some(name.clone()),
                _ => None,
            });
            named.collect()
        }
    }
}

fn error_response(code: ErrorCode) -> ListConfigResourcesResponse {
    ListConfigResourcesResponse {
        error_code: code,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for ListConfigResourcesRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<ListConfigResourcesResponse> {
        Some(error_response(code))
    }
}
