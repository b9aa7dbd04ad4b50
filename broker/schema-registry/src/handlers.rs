//! The APIs of the schema registry. With CallSchemaRegistry, the CLI and the console need no second address and credentials.
//! ForwardSchemaWrite and FetchSchemas come from other brokers.

use std::sync::Arc;

use audit::{AdminRequest, Resource};
use broker_requests::context::RequestContext;
use broker_requests::dispatch::HandlerTable;
use broker_requests::private_apis;
use metadata::security::Operation;
use schema_registry::api::Request;
use schema_registry::{ApiError, ErrorKind};
use server::Authorize as _;
use wire::messages::{
    CallSchemaRegistryRequest, CallSchemaRegistryResponse, FetchSchemasRequest, FetchSchemasResponse,
    ForwardSchemaWriteRequest, ForwardSchemaWriteResponse,
};
use wire::{ApiKey, ErrorCode};

use crate::service::SchemaRegistry;
use crate::{SchemaClient, log, to_response};

/// The APIs of this crate. A broker without `schema.registry.listener` has no registry.
#[rustfmt::skip] // One line each.
pub static HANDLERS: HandlerTable<Option<Arc<SchemaRegistry>>> = &[
    (ApiKey::CallSchemaRegistry, |raw, registry| raw.run_async_with(registry, call)),
    (ApiKey::ForwardSchemaWrite, |raw, registry| raw.run_async_with(registry, write)),
    (ApiKey::FetchSchemas, |raw, _| raw.run_async(fetch)),
];

/// Handles CallSchemaRegistry. The registry authorizes it, as for HTTP.
pub async fn call(
    ctx: RequestContext,
    registry: Option<Arc<SchemaRegistry>>,
    request: CallSchemaRegistryRequest,
) -> CallSchemaRegistryResponse {
    // Commands probe for a registry, so its absence is not an error.
    let Some(registry) = registry else {
        return CallSchemaRegistryResponse::default();
    };
    let client = SchemaClient {
        principal: ctx.peer.principal.clone(),
        host: ctx.client_host,
    };
    let CallSchemaRegistryRequest { method, target, body } = request;
    let operation = format!("{} {method}", ApiKey::CallSchemaRegistry);
    let request = Request { method, target, body };
    let response = registry.serve(&operation, &client, &request).await;
    if response.error_code == ErrorCode::CLUSTER_AUTHORIZATION_FAILED {
        private_apis::audit_denied(&ctx, &operation, Resource::new("PATH", &request.target));
    }
    response
}

/// Handles FetchSchemas.
pub async fn fetch(ctx: RequestContext, request: FetchSchemasRequest) -> FetchSchemasResponse {
    if !ctx.authorize_inter_broker() {
        return private_apis::deny(&ctx, &request);
    }
    let response = log::read(&ctx.node, ctx.storage.remote.as_ref(), &request).await;
    response.unwrap_or_else(|| private_apis::fail(&ctx, &request, ErrorCode::NOT_LEADER_OR_FOLLOWER))
}

/// Handles ForwardSchemaWrite.
pub async fn write(
    ctx: RequestContext,
    registry: Option<Arc<SchemaRegistry>>,
    request: ForwardSchemaWriteRequest,
) -> ForwardSchemaWriteResponse {
    let result = try_write(&ctx, registry, request).await;
    let response = result.unwrap_or_else(|error| to_response(Err(error)));
    ForwardSchemaWriteResponse {
        error_code: response.error_code,
        status: response.status,
        code: response.code,
        body: response.body,
    }
}

async fn try_write(
    ctx: &RequestContext,
    registry: Option<Arc<SchemaRegistry>>,
    call: ForwardSchemaWriteRequest,
) -> Result<CallSchemaRegistryResponse, ApiError> {
    let operation = ApiKey::ForwardSchemaWrite.name();
    let path = Resource::new("PATH", &call.target);
    // The call acts in the name of another client, so it is not open to all even without an authorizer.
    let is_allowed = match ctx.authorizer() {
        Some(_) => ctx.authorize_inter_broker(),
        None => ctx.sender.is_broker() || ctx.node.is_node_principal(&ctx.peer),
    };
    if !is_allowed {
        private_apis::audit_denied(ctx, operation, path);
        return Err(ErrorKind::Forbidden.because(format!(
            "only brokers, and principals with the permission {} on the cluster, may forward a request",
            Operation::ClusterAction.name()
        )));
    }
    let registry = registry.ok_or_else(|| {
        ErrorKind::Store.because(format!("broker {} leads the registry's topic, but has no registry; set schema.registry.listener on every broker", ctx.node.id))
    })?;
    let (Ok(principal), Ok(host)) = (call.principal.parse(), call.host.parse()) else {
        return Err(ErrorKind::BadRequest.because("the forwarded client is invalid"));
    };
    let change = format!("{} for {}", call.method, call.principal);
    let (log, sender) = ctx.audit();
    let audited = AdminRequest::new(log, sender, operation, vec![path.with_change(&change)]);
    let request = Request {
        method: call.method,
        target: call.target,
        body: call.body,
    };
    let response = registry.write(SchemaClient { principal, host }, request).await;
    audited.finish_with_code(response.error_code);
    Ok(response)
}
