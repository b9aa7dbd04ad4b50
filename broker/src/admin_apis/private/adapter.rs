//! Serves the tagged fields in which earlier releases send the private requests. It is the reverse of [`wire::Fallback`].
//!
//! This module must not gain a field: a new call gets a private API.

use std::sync::Arc;

use broker_mirrors::handlers::{alter_mirror, sync_mirror};
use broker_requests::context::RequestContext;
use broker_schema_registry::handlers as schemas;
use grpc::Message as _;
use grpc::v1::BrokerReport;
use metadata::security::Operation;
use server::Authorize as _;
use server::cluster::describe_quorum;
use server::configs::incremental_alter_configs::{self, single_result};
use wire::messages::describe_quorum::{SchemaFetch, SchemaLog, SchemaRequest, SchemaResponse};
use wire::messages::{
    AlterMirrorRequest, CallSchemaRegistryRequest, DescribeBrokerRequest, DescribePoliciesRequest,
    DescribeQuorumRequest, DescribeQuorumResponse, FetchSchemasRequest, ForwardSchemaWriteRequest,
    IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, SyncMirrorRequest,
};

use super::{describe_broker, describe_policies};
use crate::components::Components;

/// Handles IncrementalAlterConfigs. The handler that controllers share converts the fields of a policy.
pub async fn incremental_alter_configs(
    ctx: RequestContext,
    components: Arc<Components>,
    request: IncrementalAlterConfigsRequest,
) -> IncrementalAlterConfigsResponse {
    if request.mirror_command.is_empty() {
        return incremental_alter_configs::handle(ctx, request).await;
    }
    let command = request.mirror_command;
    let response = alter_mirror::handle(
        ctx,
        Arc::clone(&components.mirrors),
        AlterMirrorRequest { command },
    )
    .await;
    single_result(response.error_code, response.error_message)
}

/// Handles DescribeQuorum.
pub async fn describe_quorum(
    ctx: RequestContext,
    components: Arc<Components>,
    request: DescribeQuorumRequest,
) -> DescribeQuorumResponse {
    let mut response = DescribeQuorumResponse::default();
    if !request.schema_request.method.is_empty() {
        response.schema_response = call_registry(ctx, &components, request.schema_request).await;
    } else if request.schema_fetch.topic_id != ids::Uuid::default() {
        response.schema_log = fetch_schemas(ctx, &request.schema_fetch).await;
    } else if request.include_broker_report && request.include_policies {
        let proposed_policy = request.proposed_policy;
        let request = DescribePoliciesRequest { proposed_policy };
        response.broker_report = describe_policies::handle(ctx, request).await.report;
    } else if request.include_broker_report && ctx.authorize_cluster_quietly(Operation::Describe) {
        response.broker_report = report(ctx, &components, request).await.encode_to_vec().into();
    } else {
        return describe_quorum::handle(ctx, request).await;
    }
    response
}

async fn report(
    ctx: RequestContext,
    components: &Components,
    request: DescribeQuorumRequest,
) -> BrokerReport {
    let describe = DescribeBrokerRequest {
        include_controller_statuses: request.include_controller_statuses,
        include_mirror_partitions: request.include_mirror_partitions,
        include_clients: request.include_clients,
        include_position_lags: request.include_position_lags,
    };
    let mut report = describe_broker::broker_report(&ctx, components, &describe).await;
    let mirror = request.sync_mirror;
    if !mirror.is_empty() {
        let response =
            sync_mirror::handle(ctx, Arc::clone(&components.mirrors), SyncMirrorRequest { mirror }).await;
        if !response.error_code.is_error()
            && let Ok(synced) = BrokerReport::decode(response.report)
        {
            report.mirrors = synced.mirrors;
        }
    }
    report
}

async fn call_registry(
    ctx: RequestContext,
    components: &Components,
    request: SchemaRequest,
) -> SchemaResponse {
    let SchemaRequest {
        method,
        target,
        body,
        principal,
        host,
    } = request;
    let (status, code, body) = if principal.is_empty() {
        let response = schemas::call(
            ctx,
            components.schemas.clone(),
            CallSchemaRegistryRequest { method, target, body },
        )
        .await;
        (response.status, response.code, response.body)
    } else {
        let request = ForwardSchemaWriteRequest {
            method,
            target,
            body,
            principal,
            host,
        };
        let response = schemas::write(ctx, components.schemas.clone(), request).await;
        (response.status, response.code, response.body)
    };
    SchemaResponse { status, code, body }
}

async fn fetch_schemas(ctx: RequestContext, fetch: &SchemaFetch) -> SchemaLog {
    let request = FetchSchemasRequest {
        topic_id: fetch.topic_id,
        offset: fetch.offset,
        leader_epoch: fetch.leader_epoch,
        batch_epoch: fetch.batch_epoch,
    };
    let response = schemas::fetch(ctx, request).await;
    SchemaLog {
        is_served: !response.error_code.is_error(),
        has_diverged: response.has_diverged,
        leader_epoch: response.leader_epoch,
        next_offset: response.next_offset,
        high_watermark: response.high_watermark,
        batches: response.batches,
    }
}
