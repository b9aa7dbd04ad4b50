//! A client that pushes fake metrics (KIP-714), and the search for pushed metrics in a scrape.
#![cfg(feature = "ci")]

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::cluster::Cluster;
use harness::raw::Connection;
use harness::wait;
use wire::ErrorCode;
use wire::codec::{self, Codec};
use wire::messages::{GetTelemetrySubscriptionsRequest, PushTelemetryRequest};

const TIMEOUT: Duration = Duration::from_secs(90);

/// Returns an OTLP `MetricsData` message with one gauge of value 1 for each name.
pub fn gauges(names: impl IntoIterator<Item = String>) -> Vec<u8> {
    const AS_INT_1: [u8; 9] = [6 << 3 | 1, 1, 0, 0, 0, 0, 0, 0, 0];
    let metric = |name: String| {
        field(
            2,
            &[field(1, name.as_bytes()), field(5, &field(1, &AS_INT_1))].concat(),
        )
    };
    field(
        1,
        &field(2, &names.into_iter().flat_map(metric).collect::<Vec<_>>()),
    )
}

/// Encodes a length-delimited protobuf field.
fn field(number: u8, content: &[u8]) -> Vec<u8> {
    let (mut bytes, mut length) = (vec![number << 3 | 2], content.len());
    while length >= 0x80 {
        bytes.push(length.to_le_bytes()[0] | 0x80);
        length >>= 7;
    }
    bytes.push(length.to_le_bytes()[0]);
    [&bytes, content].concat()
}

/// Asks for the subscription as a new client instance, and pushes a payload. Returns the error code of the push.
pub fn push_as_new_instance(connection: &mut Connection, codec: Codec, payload: &[u8]) -> Result<ErrorCode> {
    let subscription = connection.call(0, &GetTelemetrySubscriptionsRequest::default())?;
    ensure!(!subscription.requested_metrics.is_empty(), "{subscription:?}");
    let request = PushTelemetryRequest {
        client_instance_id: subscription.client_instance_id,
        subscription_id: subscription.subscription_id,
        terminating: false,
        compression_type: codec.id().cast_signed(),
        metrics: codec::compress(codec, None, payload).into(),
    };
    Ok(connection.call(0, &request)?.error_code)
}

/// Waits until a broker exports a series whose line has all these parts, and returns that line.
pub fn wait_for_series(cluster: &Cluster, parts: &[&str]) -> Result<String> {
    wait::until(parts[0], TIMEOUT, || {
        let mut scrapes = String::new();
        for id in cluster.brokers() {
            scrapes += &cluster.scrape(id)?;
        }
        let mut series = scrapes.lines().filter(|line| !line.starts_with('#'));
        let found = series.find(|line| parts.iter().all(|part| line.contains(part)));
        found
            .map(str::to_owned)
            .with_context(|| format!("no series has {parts:?}"))
    })
}
