//! The requests to the schema registry that come as tagged fields of DescribeQuorum: those of the CLI and the console, which so
//! need no second address and login, and those of other brokers.

use broker_data_path::request::context::RequestContext;
use broker_services::schema_registry::{SchemaClient, log, to_response};
use metadata::security::Operation;
use schema_registry::api::Request;
use schema_registry::{ApiError, ErrorKind};
use wire::messages::describe_quorum::{SchemaRequest, SchemaResponse};
use wire::messages::{DescribeQuorumRequest, DescribeQuorumResponse};

/// Returns `None` if the request is not for the registry.
pub async fn handle(ctx: &RequestContext, request: &DescribeQuorumRequest) -> Option<DescribeQuorumResponse> {
    let mut response = DescribeQuorumResponse::default();
    if !request.schema_request.method.is_empty() {
        response.schema_response = serve(ctx, &request.schema_request)
            .await
            .unwrap_or_else(|error| to_response(Err(error)));
    } else if request.schema_fetch.topic_id == ids::Uuid::default() {
        return None;
    } else if ctx.authorize_inter_broker() {
        response.schema_log = log::read(&ctx.node, ctx.services.remote.as_ref(), &request.schema_fetch).await;
    }
    Some(response)
}

async fn serve(ctx: &RequestContext, call: &SchemaRequest) -> Result<SchemaResponse, ApiError> {
    let request = Request {
        method: call.method.clone(),
        target: call.target.clone(),
        body: call.body.clone(),
    };
    let registry = ctx.services.schemas.as_ref();
    if call.principal.is_empty() {
        // Without a status, the client learns that this broker has no registry, as from an older release.
        let Some(registry) = registry else {
            return Ok(SchemaResponse::default());
        };
        let client = SchemaClient {
            principal: ctx.peer.principal.clone(),
            host: ctx.client_host,
        };
        return Ok(registry.serve(&client, &request).await);
    }
    if !ctx.authorize_inter_broker() {
        return Err(ErrorKind::Forbidden.because(format!(
            "forwarding a request needs the permission {} on the cluster",
            Operation::ClusterAction.name()
        )));
    }
    let registry = registry.ok_or_else(|| {
        ErrorKind::Store.because(format!("broker {} leads the registry's topic, but has no registry; set schema.registry.listener on every broker", ctx.node.id))
    })?;
    let (Ok(principal), Ok(host)) = (call.principal.parse(), call.host.parse()) else {
        return Err(ErrorKind::BadRequest.because("the forwarded client is invalid"));
    };
    Ok(registry.write(SchemaClient { principal, host }, request).await)
}
