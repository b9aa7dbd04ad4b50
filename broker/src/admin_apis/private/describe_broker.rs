//! DescribeBroker: the broker's report for `millrace status` and other commands.

use std::sync::Arc;

use broker_mirrors::report::{self, Detail};
use broker_remote_log::problems::{check_store, partition_problem, store_problem};
use broker_requests::context::RequestContext;
use broker_requests::private_apis;
use broker_status::outages;
use broker_topics::internal_topics;
use grpc::{Message as _, v1};
use metadata::security::Operation;
use server::{AdminContext as _, Authorize as _};
use wire::messages::{DescribeBrokerRequest, DescribeBrokerResponse};

use super::client_report;
use crate::components::Components;

/// A lost bucket affects every partition, and a few examples show that.
const TIERING_PROBLEMS_MAX: usize = 100;

/// Keeps the lists of outages and losses to about a megabyte each.
const LISTED_MAX: usize = 5000;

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
    let mut outages = outages::report::outages(&ctx.node, ctx.storage.remote.as_deref());
    let outage_count = outages.len().try_into().unwrap_or(u32::MAX);
    let client_failures = outages::clients::cluster_faults(&components.listeners(), &outages);
    outages.truncate(LISTED_MAX);
    v1::BrokerReport {
        outages,
        outage_count,
        client_failures,
        client_errors: outages::clients::other_failures(&components.listeners()).await,
        policies: Vec::new(),
        stalls: broker_status::stalls::describe(&ctx.node, ctx.storage.remote.as_deref()),
        unusable_replicas: ctx.node.unusable_replicas().into_iter().map(Into::into).collect(),
        shortfall: ctx.node.health.shortfall(),
        losses: grpc::convert::losses(&ctx.image).take(LISTED_MAX).collect(),
        loss_count: ctx.image.losses.len().try_into().unwrap_or(u32::MAX),
        slow_producers: client_report::slow_producers(ctx, &components.clients.registry)
            .take(LISTED_MAX)
            .collect(),
        schema_registry_problems: broker_schema_registry::problems::describe(
            &ctx.node,
            components.schemas.as_deref(),
        ),
        schema_registry_url: components
            .schemas
            .as_ref()
            .and_then(|registry| registry.url.get().cloned()),
        node: Some(super::node_report::build(&ctx.node, &ctx.image)),
        cluster_id: ctx.cluster_id().to_owned(),
        founding: controllers.followed_founding_id(),
        release: grpc::RELEASE.to_owned(),
        not_serving: ctx.node.health.not_serving_reason(ctx.node.now()),
        security_problem: ctx.node.health.security_problem(),
        audit_problem: ctx.node.audit.problem(),
        security_settings: Some(server::security::settings_report(&ctx.node.config)),
        internal_topic_problems: internal_topics::problems(&ctx.node, &ctx.image),
        tiering_problems: tiering_problems(ctx).await,
        paused_retention: paused_retention(ctx),
        coordinator_problems: ctx.node.health.damaged_records.problems(),
        mirrors: mirrors(ctx, components, request),
        clients: request
            .include_clients
            .then(|| client_report::connections(ctx, &components.clients.registry)),
        position_lags: if request.include_position_lags {
            client_report::position_lags(ctx, &components.telemetry)
        } else {
            Vec::new()
        },
        traffic: Some(traffic_totals(ctx)),
        controller_addresses: controllers.known_addresses(),
        controllers: if request.include_controller_statuses {
            controllers.relay_statuses(ctx.cluster_id()).await
        } else {
            Vec::new()
        },
    }
}

fn mirrors(
    ctx: &RequestContext,
    components: &Components,
    request: &DescribeBrokerRequest,
) -> Vec<v1::MirrorReport> {
    let detail = if request.include_mirror_partitions {
        Detail::All
    } else {
        Detail::Examples
    };
    report::describe_all(&ctx.node, &components.mirrors, &ctx.latest_image(), detail)
}

fn traffic_totals(ctx: &RequestContext) -> v1::TrafficTotals {
    let metrics = &ctx.node.metrics;
    let [records_in, bytes_in, bytes_out] = metrics.storage.traffic.client_totals();
    v1::TrafficTotals {
        records_in,
        bytes_in,
        bytes_out,
        produce_latency_buckets: metrics.requests.produce_latency_buckets(),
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

async fn tiering_problems(ctx: &RequestContext) -> Vec<v1::TieringProblem> {
    let remote = ctx.storage.remote.as_deref();
    let mut problems = Vec::from_iter(store_problem(&ctx.node, remote, &ctx.image));
    if let Some(remote) = remote
        && problems.is_empty()
    {
        problems.extend(check_store(remote, &ctx.image).await);
    }
    ctx.node
        .partitions
        .for_each(|handle| problems.extend(partition_problem(&ctx.node, &ctx.image, handle)));
    problems.sort_by(|one, other| one.partition.cmp(&other.partition));
    problems.truncate(TIERING_PROBLEMS_MAX);
    problems
}
