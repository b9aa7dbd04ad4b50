//! AlterConfigs: the legacy API, which replaces all overrides of a resource (R4.15).
//!
//! This module must not validate a key or value. The controller validates keys and values.

use wire::ErrorCode;
use wire::messages::alter_configs::{
    AlterConfigsRequest, AlterConfigsResource, AlterConfigsResourceResponse, AlterConfigsResponse,
    AlterableConfig,
};

use super::resources::{self, ConfigChange, RequestedResource, ResourceError};
use crate::context::{AdminContext, ErrorResponse};

/// Handles the request.
pub async fn handle(ctx: impl AdminContext, request: AlterConfigsRequest) -> AlterConfigsResponse {
    let requested = request.resources.iter().map(|resource| RequestedResource {
        kind: resource.resource_type,
        name: &resource.resource_name,
        change: parse_change(resource),
    });
    let results = resources::alter(&ctx, requested.collect(), request.validate_only).await;
    let responses = request.resources.iter().zip(results);
    AlterConfigsResponse {
        responses: responses
            .map(|(resource, result)| resource_response(resource, result))
            .collect(),
        ..Default::default()
    }
}

fn parse_change(resource: &AlterConfigsResource) -> Result<ConfigChange, ResourceError> {
    let value = |config: &AlterableConfig| resources::require_value(&config.name, config.value.as_ref());
    resources::parse_by_key(&resource.configs, |config| &config.name, value).map(ConfigChange::Replace)
}

fn resource_response(
    resource: &AlterConfigsResource,
    result: Result<(), ResourceError>,
) -> AlterConfigsResourceResponse {
    let (error_code, error_message) = ResourceError::code_and_message(result);
    AlterConfigsResourceResponse {
        error_code,
        error_message,
        resource_type: resource.resource_type,
        resource_name: resource.resource_name.clone(),
    }
}

impl<C: AdminContext> ErrorResponse<C> for AlterConfigsRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<AlterConfigsResponse> {
        let entry = |resource| resource_response(resource, Err(ResourceError { code, message: None }));
        Some(AlterConfigsResponse {
            responses: self.resources.iter().map(entry).collect(),
            ..Default::default()
        })
    }
}
