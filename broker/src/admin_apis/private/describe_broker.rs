//! DescribeBroker: the broker's report for `millrace status` and other commands.

use std::sync::Arc;

use broker_mirrors::report::Detail;
use broker_remote_log::problems::check_store;
use broker_requests::context::RequestContext;
use broker_requests::private_apis;
use broker_status::outages;
use grpc::{Message as _, v1};
use metadata::security::Operation;
use server::{AdminContext as _, Authorize as _};
use wire::messages::{DescribeBrokerRequest, DescribeBrokerResponse};

use super::client_report;
use super::problem_report::{self, LISTED_MAX};
use crate::components::Components;

/// Handles the request.
pub async fn handle(
    ctx: RequestContext,
    components: Arc<Components>,
    request: DescribeBrokerRequest,
) -> DescribeBrokerResponse {
    if !ctx.authorize_cluster(Operation::Describe) {
        return private_apis::deny(&ctx, &request);
    }
    DescribeBrokerResponse {
        report: broker_report(&ctx, &components, &request)
            .await
            .encode_to_vec()
            .into(),
        ..Default::default()
    }
}

/// Builds the report for `millrace status`. It does not wait for an active controller.
pub async fn broker_report(
    ctx: &RequestContext,
    components: &Components,
    request: &DescribeBrokerRequest,
) -> v1::BrokerReport {
    let controllers = &ctx.node.controllers;
    let detail = if request.include_mirror_partitions {
        Detail::All
    } else {
        Detail::Examples
    };
    let is_visible = |kind, name: &str| ctx.authorize_quietly(Operation::Describe, kind, name);
    let mut report = v1::BrokerReport {
        client_errors: outages::clients::other_failures(&components.listeners()).await,
        unusable_replicas: ctx.node.unusable_replicas().into_iter().map(Into::into).collect(),
        losses: grpc::convert::losses(&ctx.image).take(LISTED_MAX).collect(),
        loss_count: ctx.image.losses.len().try_into().unwrap_or(u32::MAX),
        slow_producers: client_report::slow_producers(ctx, &components.clients.registry)
            .take(LISTED_MAX)
            .collect(),
        schema_registry_url: components
            .schemas
            .as_ref()
            .and_then(|registry| registry.url.get().cloned()),
        cluster_id: ctx.cluster_id().to_owned(),
        founding: controllers.followed_founding_id(),
        release: grpc::RELEASE.to_owned(),
        security_settings: Some(server::security::settings_report(&ctx.node.config)),
        paused_retention: paused_retention(ctx),
        clients: request
            .include_clients
            .then(|| client_report::connections(ctx, &components.clients.registry)),
        traffic: Some(traffic_totals(ctx)),
        controller_addresses: controllers.known_addresses(),
        ..problem_report::build(components, detail, is_visible)
    };
    if let Some(remote) = ctx.storage.remote.as_deref()
        && report
            .tiering_problems
            .iter()
            .all(|problem| problem.partition.is_some())
    {
        report
            .tiering_problems
            .splice(0..0, check_store(remote, &ctx.image).await);
    }
    if request.include_position_lags {
        report.position_lags = client_report::position_lags(ctx, &components.telemetry);
    }
    if request.include_controller_statuses {
        report.controllers = controllers.relay_statuses(ctx.cluster_id()).await;
    }
    report
}

fn traffic_totals(ctx: &RequestContext) -> v1::TrafficTotals {
    let metrics = &ctx.node.metrics;
    let [records_in, bytes_in, bytes_out] = metrics.storage.traffic.client_totals();
    v1::TrafficTotals {
        records_in,
        bytes_in,
        bytes_out,
        produce_latency_buckets: metrics.requests.produce_latency_buckets(),
        errors: metrics.traffic.errors(),
    }
}

fn paused_retention(ctx: &RequestContext) -> Option<v1::PausedRetention> {
    let image = &ctx.image;
    image.rollback.is_retention_paused().then(|| {
        let paused = image
            .topics
            .values()
            .filter(|topic| image.is_retention_paused(topic.id));
        v1::PausedRetention {
            topics: paused.map(|topic| topic.name.clone()).collect(),
        }
    })
}
