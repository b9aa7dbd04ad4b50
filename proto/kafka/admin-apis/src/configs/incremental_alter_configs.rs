//! IncrementalAlterConfigs: changes only the listed keys (R4.10).
//!
//! This module must not validate a key or value. The controller validates keys and values.

use wire::ErrorCode;
use wire::messages::AlterPolicyRequest;
use wire::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterConfigsResourceResponse, AlterableConfig, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
};

use super::resources::{self, AlterConfigOp, ConfigChange, RequestedResource, ResourceError};
use crate::context::{AdminContext, ErrorResponse};
use crate::security::alter_policy;

const SET: i8 = 0;
const DELETE: i8 = 1;
const APPEND: i8 = 2;
const SUBTRACT: i8 = 3;

/// Handles the request.
pub async fn handle(
    ctx: impl AdminContext,
    request: IncrementalAlterConfigsRequest,
) -> IncrementalAlterConfigsResponse {
    // A broker has handled this field already. The audit log takes such a request for a change of the mirror alone.
    if !request.mirror_command.is_empty() {
        return single_result(
            wire::ErrorCode::INVALID_REQUEST,
            Some("only brokers manage mirrors".to_owned()),
        );
    }
    // Earlier releases send AlterPolicy as tagged fields, also to controllers.
    if !request.policy_name.is_empty() {
        let request = AlterPolicyRequest {
            name: request.policy_name,
            policy: request.policy,
            validate_only: request.validate_only,
        };
        let response = alter_policy::handle(ctx, request).await;
        return single_result(response.error_code, response.error_message);
    }
    let requested = request.resources.iter().map(|resource| RequestedResource {
        kind: resource.resource_type,
        name: &resource.resource_name,
        change: parse_change(resource),
    });
    let results = resources::alter(&ctx, requested.collect(), request.validate_only).await;
    let responses = request.resources.iter().zip(results);
    IncrementalAlterConfigsResponse {
        responses: responses
            .map(|(resource, result)| resource_response(resource, result))
            .collect(),
        ..Default::default()
    }
}

/// Returns the response to a command that came as tagged fields.
pub fn single_result(
    error_code: ErrorCode,
    error_message: Option<String>,
) -> IncrementalAlterConfigsResponse {
    IncrementalAlterConfigsResponse {
        responses: vec![AlterConfigsResourceResponse {
            error_code,
            error_message,
            ..Default::default()
        }],
        ..Default::default()
    }
}

fn parse_change(resource: &AlterConfigsResource) -> Result<ConfigChange, ResourceError> {
    resources::parse_by_key(&resource.configs, |config| &config.name, parse_operation)
        .map(ConfigChange::Incremental)
}

fn parse_operation(config: &AlterableConfig) -> Result<AlterConfigOp, ResourceError> {
    let value = || resources::require_value(&config.name, config.value.as_ref());
    match config.config_operation {
        // The value of a DELETE is ignored (R4.3).
        DELETE => Ok(AlterConfigOp::Delete),
        SET => value().map(AlterConfigOp::Set),
        APPEND => value().map(AlterConfigOp::Append),
        SUBTRACT => value().map(AlterConfigOp::Subtract),
        unknown => Err(ResourceError::invalid(format!(
            "unknown config operation {unknown}"
        ))),
    }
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

impl<C: AdminContext> ErrorResponse<C> for IncrementalAlterConfigsRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<IncrementalAlterConfigsResponse> {
        let entry = |resource| resource_response(resource, Err(ResourceError { code, message: None }));
        Some(IncrementalAlterConfigsResponse {
            responses: self.resources.iter().map(entry).collect(),
            ..Default::default()
        })
    }
}
