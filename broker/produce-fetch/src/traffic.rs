//! DescribeTraffic, and the task that moves the window of its rates.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use broker_metrics::client_traffic::{ClientActivity, PartitionAmounts, Role, TICK};
use broker_partitions::partition_handle::PartitionHandle;
use broker_requests::context::RequestContext;
use broker_requests::private_apis;
use broker_state::Node;
use ids::PartitionId;
use metadata::security::{CLUSTER_NAME, Operation, ResourceType};
use server::Authorize as _;
use wire::ErrorCode;
use wire::messages::describe_traffic::{
    DescribeTrafficRequest, DescribeTrafficResponse, PartitionTraffic, TopicClient,
};

/// Moves the window until the task is dropped.
pub async fn run(node: Arc<Node>) {
    loop {
        let mut partitions = Vec::new();
        node.partitions
            .for_each(|handle| partitions.push((handle.id, totals(handle))));
        partitions.retain(|(_, totals)| *totals != PartitionAmounts::default());
        let image = Arc::clone(&node.published.load().image);
        let exists = |topic| image.topics.contains_key(&topic);
        node.metrics.traffic.advance(partitions, exists, node.now());
        drop(image);
        task::sleep(TICK).await;
    }
}

/// Handles the request.
pub(crate) fn handle(ctx: &RequestContext, request: &DescribeTrafficRequest) -> DescribeTrafficResponse {
    if !ctx.authorize(Operation::Describe, ResourceType::Topic, &request.topic) {
        return private_apis::fail(ctx, request, ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    }
    let Some(topic) = ctx.image.topic_by_name(&request.topic) else {
        return private_apis::fail(ctx, request, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
    };
    let traffic = &ctx.node.metrics.traffic;
    let now = ctx.node.now();
    let mut response = DescribeTrafficResponse {
        window_ms: millis(traffic.window(now)),
        // Every producer may describe its topic, and should not learn who else uses it.
        has_clients: ctx.authorize_quietly(Operation::Read, ResourceType::Topic, &topic.name)
            || ctx.authorize_quietly(Operation::Describe, ResourceType::Cluster, CLUSTER_NAME),
        ..Default::default()
    };
    if response.has_clients {
        response.clients = traffic
            .clients(topic.id, now)
            .into_iter()
            .map(to_client)
            .collect();
    }
    for index in topic.partitions.keys() {
        let id = PartitionId {
            topic: topic.id,
            index: *index,
        };
        if let Some(handle) = ctx.node.partitions.get(id) {
            let recent = traffic.recent(id, totals(&handle));
            response.partitions.push(PartitionTraffic {
                partition_index: index.0,
                is_leader: handle.is_leader(),
                size_bytes: signed(handle.log.size_bytes()),
                recent_records_in: signed(recent.records_in),
                recent_bytes_in: signed(recent.bytes_in),
                recent_bytes_out: signed(recent.bytes_out),
            });
        }
    }
    response
}

fn totals(handle: &PartitionHandle) -> PartitionAmounts {
    PartitionAmounts {
        records_in: handle.produced_records.load(Ordering::Relaxed),
        bytes_in: handle.produced_bytes.load(Ordering::Relaxed),
        bytes_out: handle.consumed_bytes.load(Ordering::Relaxed),
    }
}

fn to_client(activity: ClientActivity) -> TopicClient {
    let mut row = TopicClient {
        is_producer: activity.role == Role::Producer,
        is_connected: activity.is_connected,
        idle_ms: millis(activity.idle),
        recent_records: signed(activity.recent.records),
        recent_bytes: signed(activity.recent.bytes),
        recent_errors: signed(activity.recent.errors),
        total_records: signed(activity.total.records),
        total_bytes: signed(activity.total.bytes),
        total_errors: signed(activity.total.errors),
        last_error: activity.last_error.0,
        ..TopicClient::default()
    };
    if let Some(client) = activity.client {
        row.client_id = Some(client.client_id.into());
        row.principal = client.principal.into();
        row.host = client.host.to_string();
    }
    row
}

fn signed(count: u64) -> i64 {
    count.try_into().unwrap_or(i64::MAX)
}

fn millis(duration: Duration) -> i64 {
    duration.as_millis().try_into().unwrap_or(i64::MAX)
}
