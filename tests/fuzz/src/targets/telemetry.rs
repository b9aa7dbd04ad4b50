//! The payload of a PushTelemetry request.

use grpc::Message as _;
use grpc::otlp::{
    AnyValue, DataPoint, KeyValue, Metric, MetricsData, Points, Resource, ResourceMetrics, ScopeMetrics,
};

use crate::telemetry_samples::decode_samples;

pub(super) fn seeds() -> Vec<Vec<u8>> {
    vec![
        payload("a.b", 1),
        payload("org.apache.kafka.x", 20),
        payload(&"n".repeat(600), 200),
    ]
}

fn payload(name: &str, point_count: i64) -> Vec<u8> {
    let label = |key: &str, number| KeyValue {
        key: key.to_owned(),
        value: Some(AnyValue {
            string_value: (number % 2 == 0).then(|| format!("v{number}")),
            int_value: Some(number),
        }),
    };
    let point = |number| DataPoint {
        as_double: (number % 2 == 0).then_some(0.5),
        as_int: Some(number),
        attributes: vec![label("partition", number)],
    };
    let points = Box::new(Points {
        data_points: (0..point_count).map(point).collect(),
        aggregation_temporality: 1,
        is_monotonic: true,
    });
    let metrics = [(Some(points.clone()), None), (None, Some(points))].map(|(gauge, sum)| Metric {
        name: name.to_owned(),
        gauge,
        sum,
    });
    let resource = ResourceMetrics {
        resource: Some(Resource {
            attributes: vec![label("group_id", 0)],
        }),
        scope_metrics: vec![ScopeMetrics {
            metrics: metrics.into(),
        }],
    };
    MetricsData {
        resource_metrics: vec![resource],
    }
    .encode_to_vec()
}

pub(super) fn parse(input: &[u8]) -> bool {
    let Some(samples) = decode_samples(input, |_| true, 5_000) else {
        return false;
    };
    for key in samples.by_key.keys() {
        let labels: Vec<&str> = key.labels().map(|(name, _)| name).collect();
        assert!(is_prometheus_name(key.name()), "{key:?}");
        assert!(labels.iter().all(|name| is_prometheus_name(name)), "{key:?}");
        assert!(labels.is_sorted_by(|before, after| before < after), "{key:?}");
    }
    true
}

fn is_prometheus_name(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}
