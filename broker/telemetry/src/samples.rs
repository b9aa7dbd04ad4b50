//! Turns a pushed payload into samples whose names and labels are valid in Prometheus, whatever the client sent. One
//! invalid or repeated series would make Prometheus reject the broker's whole scrape.

use std::collections::BTreeMap;

use grpc::Message as _;
use grpc::otlp::{DELTA, DataPoint, KeyValue, MetricsData, Points};

/// The prefix of every exported name. It keeps clients from imitating the broker's own metrics.
const NAME_PREFIX: &str = "kafka_client_";
/// The labels that the broker adds to every series.
const RESERVED_LABELS: [&str; 3] = ["client_id", "client_instance_id", "principal"];
const LABELS_MAX: usize = 12;
/// The limit for a name together with its labels. It is large enough for the longest topic name.
const KEY_BYTES_MAX: usize = 640;
/// The metric in which the Java consumer reports its lag in a partition.
const POSITION_LAG: &str = "kafka_client_consumer_fetch_manager_records_lag";

/// The name and the labels of a series, in one allocation and separated by NUL.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SeriesKey(Box<str>);

impl SeriesKey {
    /// Returns the name. It ends with `_total` if the series is a counter.
    pub fn name(&self) -> &str {
        self.0.split('\0').next().unwrap_or_default()
    }

    /// Returns the labels, sorted by name.
    pub fn labels(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0
            .split('\0')
            .skip(1)
            .filter_map(|label| label.split_once('='))
    }

    /// Returns true if the series is a consumer's lag in a partition.
    pub fn is_position_lag(&self) -> bool {
        self.name() == POSITION_LAG
    }
}

/// A pushed value.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Sample {
    Value(f64),
    /// The increase since the previous push.
    Delta(f64),
}

/// The samples of one push.
#[derive(Debug, Default)]
pub struct Samples {
    pub by_key: BTreeMap<SeriesKey, Sample>,
    /// The number of samples that exceed a limit.
    pub dropped: usize,
}

/// Decodes the metrics that the subscription requests, up to `count_max` samples. Returns `None` if the payload is
/// malformed.
pub fn decode_samples(
    payload: &[u8],
    is_subscribed: impl Fn(&str) -> bool,
    count_max: usize,
) -> Option<Samples> {
    let mut samples = Samples::default();
    // Repeated and oversized series count too, because building their keys takes time.
    let mut attempts = 0..count_max.saturating_mul(2);
    for resource in MetricsData::decode(payload).ok()?.resource_metrics {
        let shared = resource.resource.unwrap_or_default().attributes;
        let metrics = resource.scope_metrics.iter().flat_map(|scope| &scope.metrics);
        for metric in metrics.filter(|metric| is_subscribed(&metric.name)) {
            let Some(points) = metric.sum.as_ref().or(metric.gauge.as_ref()) else {
                continue;
            };
            let name = exported_name(&metric.name, points.is_monotonic);
            for (point, sample) in points
                .data_points
                .iter()
                .filter_map(|point| Some((point, sample(points, point)?)))
            {
                let has_room = samples.by_key.len() < count_max && attempts.next().is_some();
                match has_room
                    .then(|| series_key(&name, &shared, &point.attributes))
                    .flatten()
                {
                    Some(key) => {
                        samples.by_key.insert(key, sample);
                    }
                    None => samples.dropped += 1,
                }
            }
        }
    }
    Some(samples)
}

/// Java clients report NaN for a metric that has no measurement yet. It is left out.
fn sample(points: &Points, point: &DataPoint) -> Option<Sample> {
    let value = point
        .as_double
        .or(point.as_int.map(|value| value as f64))
        .filter(|value| value.is_finite())?;
    Some(match points.aggregation_temporality {
        DELTA => Sample::Delta(value),
        _ => Sample::Value(value),
    })
}

fn exported_name(name: &str, is_counter: bool) -> String {
    let name = sanitize(name.strip_prefix("org.apache.kafka.").unwrap_or(name));
    let suffix = if is_counter && !name.ends_with("_total") {
        "_total"
    } else {
        ""
    };
    format!("{NAME_PREFIX}{name}{suffix}")
}

/// Returns `None` if the series exceeds a limit.
fn series_key(name: &str, shared: &[KeyValue], own: &[KeyValue]) -> Option<SeriesKey> {
    if shared.len() + own.len() > LABELS_MAX || name.len() > KEY_BYTES_MAX {
        return None;
    }
    let mut labels = BTreeMap::new();
    let mut size = name.len();
    for KeyValue { key, value } in shared.iter().chain(own) {
        let text = value.as_ref().and_then(|value| value.string_value.as_deref());
        size += 2 + key.len() + text.map_or(20, str::len);
        if size > KEY_BYTES_MAX {
            return None;
        }
        let number = || Some(value.as_ref()?.int_value?.to_string());
        let key = sanitize(key);
        let value = text.map(|text| text.replace('\0', " ")).or_else(number);
        // Prometheus treats an empty value as a missing label.
        if key.starts_with(|first: char| first.is_ascii_alphabetic())
            && !RESERVED_LABELS.contains(&key.as_str())
        {
            labels.extend(value.filter(|value| !value.is_empty()).map(|value| (key, value)));
        }
    }
    let key = labels.iter().fold(name.to_owned(), |key, (name, value)| {
        key + "\0" + name + "=" + value
    });
    Some(SeriesKey(key.into()))
}

fn sanitize(name: &str) -> String {
    name.replace(|character: char| !character.is_ascii_alphanumeric(), "_")
}
