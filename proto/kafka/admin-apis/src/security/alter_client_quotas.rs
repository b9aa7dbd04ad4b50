//! AlterClientQuotas: forwarded (R4.30 to R4.32).
//!
//! This module must not validate an entity or quota. The controller validates entities and quotas.

use grpc::v1;
use wire::ErrorCode;
use wire::messages::alter_client_quotas::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, EntityData, OpData, RequestEntryData,
    ResponseEntryData,
};

use super::{ApiError, forward_and_wait, to_api_error};
use crate::context::{AdminContext, ErrorResponse};

/// Handles the request.
pub async fn handle(ctx: impl AdminContext, request: AlterClientQuotasRequest) -> AlterClientQuotasResponse {
    let command = v1::AlterClientQuotasRequest {
        caller: Some(ctx.caller()),
        entries: request.entries.iter().map(to_alteration).collect(),
        validate_only: request.validate_only,
    };
    match forward_and_wait(&ctx, command, |reply| reply.visible_at).await {
        Ok(reply) => AlterClientQuotasResponse {
            entries: reply.entries.into_iter().map(to_result).collect(),
            ..Default::default()
        },
        Err(error) => error_response(&request, &error),
    }
}

fn to_alteration(entry: &RequestEntryData) -> v1::QuotaAlteration {
    let part = |part: &EntityData| v1::QuotaEntityPart {
        kind: part.entity_type.clone(),
        name: part.entity_name.clone(),
    };
    let operation = |operation: &OpData| v1::QuotaOperation {
        key: operation.key.clone(),
        value: (!operation.remove).then_some(operation.value),
    };
    v1::QuotaAlteration {
        entity: entry.entity.iter().map(part).collect(),
        operations: entry.ops.iter().map(operation).collect(),
    }
}

fn to_result(result: v1::QuotaResult) -> ResponseEntryData {
    let (error_code, error_message) = to_api_error(result.refused.as_ref());
    let part = |part: v1::QuotaEntityPart| EntityData {
        entity_type: part.kind,
        entity_name: part.name,
    };
    ResponseEntryData {
        error_code,
        error_message,
        entity: result.entity.into_iter().map(part).collect(),
    }
}

fn error_response(
    request: &AlterClientQuotasRequest,
    (code, message): &ApiError,
) -> AlterClientQuotasResponse {
    let entries = request.entries.iter().map(|entry| ResponseEntryData {
        error_code: *code,
        error_message: message.clone(),
        entity: entry.entity.clone(),
    });
    AlterClientQuotasResponse {
        entries: entries.collect(),
        ..Default::default()
    }
}

impl<C: AdminContext> ErrorResponse<C> for AlterClientQuotasRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<AlterClientQuotasResponse> {
        Some(error_response(self, &(code, None)))
    }
}
