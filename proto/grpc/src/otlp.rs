//! The fields of OpenTelemetry's `MetricsData` message that Kafka clients use. The decoder skips all others, such as
//! histograms, which no Kafka client sends.

use prost::Message;

/// The value of `aggregation_temporality` for a sum that counts from the previous push.
pub const DELTA: i32 = 1;

/// The payload of a PushTelemetry request.
#[derive(Clone, Message)]
pub struct MetricsData {
    #[prost(message, repeated, tag = 1)]
    pub resource_metrics: Vec<ResourceMetrics>,
}

/// The metrics of one resource.
#[derive(Clone, Message)]
pub struct ResourceMetrics {
    #[prost(message, optional, tag = 1)]
    pub resource: Option<Resource>,
    #[prost(message, repeated, tag = 2)]
    pub scope_metrics: Vec<ScopeMetrics>,
}

/// Labels for all metrics of a resource, such as the client's group.
#[derive(Clone, Message)]
pub struct Resource {
    #[prost(message, repeated, tag = 1)]
    pub attributes: Vec<KeyValue>,
}

/// The metrics of one library.
#[derive(Clone, Message)]
pub struct ScopeMetrics {
    #[prost(message, repeated, tag = 2)]
    pub metrics: Vec<Metric>,
}

/// A gauge or a sum.
#[derive(Clone, Message)]
pub struct Metric {
    #[prost(string, tag = 1)]
    pub name: String,
    #[prost(message, optional, boxed, tag = 5)]
    pub gauge: Option<Box<Points>>,
    #[prost(message, optional, boxed, tag = 7)]
    pub sum: Option<Box<Points>>,
}

/// The values of a metric. A gauge has only the first field.
#[derive(Clone, Message)]
pub struct Points {
    #[prost(message, repeated, tag = 1)]
    pub data_points: Vec<DataPoint>,
    #[prost(int32, tag = 2)]
    pub aggregation_temporality: i32,
    #[prost(bool, tag = 3)]
    pub is_monotonic: bool,
}

/// One value with its labels.
#[derive(Clone, Message)]
pub struct DataPoint {
    #[prost(double, optional, tag = 4)]
    pub as_double: Option<f64>,
    #[prost(sfixed64, optional, tag = 6)]
    pub as_int: Option<i64>,
    #[prost(message, repeated, tag = 7)]
    pub attributes: Vec<KeyValue>,
}

/// A label.
#[derive(Clone, Message)]
pub struct KeyValue {
    #[prost(string, tag = 1)]
    pub key: String,
    #[prost(message, optional, tag = 2)]
    pub value: Option<AnyValue>,
}

/// The value of a label.
#[derive(Clone, Message)]
pub struct AnyValue {
    #[prost(string, optional, tag = 1)]
    pub string_value: Option<String>,
    #[prost(int64, optional, tag = 3)]
    pub int_value: Option<i64>,
}
