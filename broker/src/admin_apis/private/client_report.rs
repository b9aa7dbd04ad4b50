//! The parts of the broker's report that are about its clients.

use broker_requests::connected_clients::ClientRegistry;
use broker_requests::context::RequestContext;
use broker_telemetry::{ClientMetrics, SeriesKey, Telemetry};
use grpc::v1;
use ids::Moment;
use metadata::security::{Operation, ResourceType};
use server::Authorize as _;

/// Lists the open connections.
pub fn connections(ctx: &RequestContext, registry: &ClientRegistry) -> v1::ConnectedClients {
    let connections = registry
        .list()
        .into_iter()
        .map(|connection| v1::ClientConnection {
            client_id: connection.client_id.clone(),
            host: connection.host.to_string(),
            principal: connection.principal.clone(),
            listener: connection.listener.to_string(),
            software_name: connection.software.name.clone(),
            software_version: connection.software.version.clone(),
            apis: connection
                .apis
                .iter()
                .map(|(api, version)| v1::UsedApi {
                    key: api.code().into(),
                    version: version.0.into(),
                })
                .collect(),
            age_ms: age_ms(ctx, connection.connected_at),
        });
    v1::ConnectedClients {
        connections: connections.collect(),
    }
}

/// Lists the producers that their own settings slow down, for the topics that the caller may describe.
pub fn slow_producers(
    ctx: &RequestContext,
    registry: &ClientRegistry,
) -> impl Iterator<Item = v1::SlowProducer> {
    let connections = match ctx.image.diskless_topics().next() {
        Some(_) => registry.list(),
        None => Vec::new(),
    };
    let producers = connections.into_iter().filter_map(|connection| {
        let limited = connection.produce_window.limited(ctx.node.now())?;
        Some(v1::SlowProducer {
            client_id: connection.client_id.clone(),
            host: connection.host.to_string(),
            topic: ctx.image.topics.get(&limited.topic)?.name.clone(),
            batch_bytes: limited.batch_bytes.try_into().unwrap_or(u32::MAX),
        })
    });
    producers
        .filter(|producer| ctx.authorize_quietly(Operation::Describe, ResourceType::Topic, &producer.topic))
}

/// Lists the lags that running consumers have pushed, for the topics that the caller may describe.
pub fn position_lags(ctx: &RequestContext, telemetry: &Telemetry) -> Vec<v1::PositionLag> {
    let clients = telemetry.store.lock().metrics(ctx.node.now());
    let running = clients.iter().filter(|client| !client.is_terminated);
    let lags = running.flat_map(|client| {
        client
            .series
            .iter()
            .filter_map(move |(key, value)| position_lag(ctx, client, key, *value))
    });
    lags.filter(|lag| ctx.authorize_quietly(Operation::Describe, ResourceType::Topic, &lag.topic))
        .collect()
}

#[allow(
    clippy::cast_possible_truncation,
    reason = "a lag is a whole number, and the cast saturates"
)]
fn position_lag(
    ctx: &RequestContext,
    metrics: &ClientMetrics,
    key: &SeriesKey,
    value: f64,
) -> Option<v1::PositionLag> {
    if !key.is_position_lag() {
        return None;
    }
    let label = |name| {
        key.labels()
            .find(|(label, _)| *label == name)
            .map(|(_, value)| value)
    };
    Some(v1::PositionLag {
        topic: label("topic")?.to_owned(),
        partition: label("partition")?.parse().ok()?,
        client_id: metrics.client.client_id.to_string(),
        host: net::format_like_java(metrics.client.host),
        client_instance_id: metrics.client.instance.to_string(),
        lag: value as i64,
        age_ms: age_ms(ctx, metrics.pushed_at),
    })
}

fn age_ms(ctx: &RequestContext, since: Moment) -> u64 {
    u64::try_from(ctx.node.now().since(since).as_millis()).unwrap_or(u64::MAX)
}
