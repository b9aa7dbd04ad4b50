//! Subscriptions, the decoding of pushes, and the bounds of the store.

use std::collections::BTreeSet;
use std::time::Duration;

use grpc::Message as _;
use grpc::otlp::*;
use ids::{Moment, Uuid};
use metadata::image::Image;
use metadata::record::{ConfigResource, Record};
use proptest::prelude::*;

use super::*;

const LAG: &str = "org.apache.kafka.consumer.fetch.manager.records.lag";

fn subscription(prefix: &str) -> Subscription {
    Subscription {
        metrics: [prefix.to_owned()].into(),
        interval: Duration::from_secs(20),
    }
}

fn at(seconds: u64) -> Moment {
    Moment::START.after(Duration::from_secs(seconds))
}

fn client(number: u128) -> ClientIdentity {
    ClientIdentity {
        instance: Uuid(number),
        principal: "User:a".into(),
        client_id: "c".into(),
        host: [127, 0, 0, 1].into(),
    }
}

/// Returns a metric with the value 2. It is a delta sum if its name contains `sum`.
fn metric(name: &str, labels: &[(String, String)]) -> Metric {
    let label = |(key, value): &(String, String)| KeyValue {
        key: key.clone(),
        value: Some(AnyValue {
            string_value: Some(value.clone()),
            int_value: None,
        }),
    };
    let is_sum = name.contains("sum.");
    let points = Box::new(Points {
        data_points: vec![DataPoint {
            as_double: None,
            as_int: Some(2),
            attributes: labels.iter().map(label).collect(),
        }],
        aggregation_temporality: i32::from(is_sum),
        is_monotonic: is_sum,
    });
    Metric {
        name: name.to_owned(),
        sum: is_sum.then(|| points.clone()),
        gauge: (!is_sum).then_some(points),
    }
}

fn payload(metrics: Vec<Metric>) -> Vec<u8> {
    let resource = ResourceMetrics {
        resource: None,
        scope_metrics: vec![ScopeMetrics { metrics }],
    };
    MetricsData {
        resource_metrics: vec![resource],
    }
    .encode_to_vec()
}

fn push(store: &mut TelemetryStore, number: u128, names: &[&str], seconds: u64) {
    let all = subscription("*");
    let payload = payload(names.iter().map(|name| metric(name, &[])).collect());
    store
        .admit_push(&client(number), &all, false, at(seconds))
        .unwrap();
    store.put(
        client(number),
        decode_samples(&payload, |name| all.includes(name), 100).unwrap(),
        at(seconds),
    );
}

fn exported(store: &mut TelemetryStore, seconds: u64) -> Vec<String> {
    let clients = store.metrics(at(seconds));
    let series = clients.iter().flat_map(|client| &client.series);
    series
        .map(|(key, value)| format!("{} {value}", key.name().trim_start_matches("kafka_client_")))
        .collect()
}

#[test]
fn deltas_add_up_and_a_silent_client_expires_after_three_intervals() {
    let mut store = TelemetryStore::new(10);
    push(&mut store, 2, &["gauge", "gone", "sum.bytes"], 0);
    push(&mut store, 2, &["gauge", "sum.bytes"], 20);
    assert_eq!(exported(&mut store, 79), ["gauge 2", "sum_bytes_total 4"]);
    assert_eq!(exported(&mut store, 80), [""; 0]);
}

#[test]
fn a_full_store_keeps_lags_and_known_series_and_frees_what_expires() {
    let mut store = TelemetryStore::new(3);
    push(&mut store, 2, &["a"], 0);
    push(&mut store, 3, &["y", "z"], 30);
    push(&mut store, 3, &["b", "y", LAG], 50);
    assert_eq!(
        exported(&mut store, 50),
        ["a 2", "consumer_fetch_manager_records_lag 2", "y 2"]
    );
    assert_eq!(store.metrics(at(50))[1].dropped, 1);
    push(&mut store, 3, &["b", "y", "z"], 70);
    assert_eq!(exported(&mut store, 70), ["b 2", "y 2", "z 2"]);
}

#[test]
fn a_changed_subscription_drops_the_metrics_and_lifts_the_throttle() {
    let mut store = TelemetryStore::new(3);
    push(&mut store, 2, &["a"], 0);
    assert_eq!(
        store.admit_get(&client(2), &subscription("*"), at(1)),
        Err(TelemetryError::Throttled)
    );
    let other_user = ClientIdentity {
        principal: "User:b".into(),
        ..client(2)
    };
    assert_eq!(store.admit_get(&other_user, &subscription("b"), at(1)), Ok(()));
    assert_eq!(exported(&mut store, 1), ["a 2"]);
    assert_eq!(store.admit_get(&client(2), &subscription("b"), at(1)), Ok(()));
    assert_eq!(exported(&mut store, 1), [""; 0]);
}

#[test]
fn matching_subscriptions_are_merged() {
    let mut image = Image::default();
    let cache = SubscriptionCache::default();
    let mut set = |name: &str, key: &str, value: &str| {
        let resource = ConfigResource::ClientMetrics(name.to_owned());
        image
            .replay_all(&[Record::ConfigChanged {
                resource,
                key: key.to_owned(),
                value: Some(value.to_owned()),
            }])
            .unwrap();
        let found = cache.for_client(&image, |name| (name == "client_id").then(|| "app-1".to_owned()));
        (Vec::from_iter(found.metrics).join(" "), found.interval.as_secs())
    };
    assert_eq!(set("one", "metrics", "b, a"), ("a b".to_owned(), 300));
    assert_eq!(set("two", "interval.ms", "5000"), ("a b".to_owned(), 5));
    assert_eq!(set("two", "metrics", "*"), ("*".to_owned(), 5));
    assert_eq!(set("two", "match", "client_id=app"), ("a b".to_owned(), 300));
    assert_eq!(set("two", "match", "client_id = app-\\d").1, 5);
    assert_eq!(
        set("two", "match", "client_id=app.*,client_software_name=.*").1,
        300
    );
}

#[test]
fn a_subscription_id_is_valid_for_one_instance() {
    assert_eq!(subscription("a").id(Uuid(1)), subscription("a").id(Uuid(1)));
    assert_ne!(subscription("a").id(Uuid(1)), subscription("a").id(Uuid(2)));
    assert_ne!(subscription("a").id(Uuid(1)), subscription("b").id(Uuid(1)));
}

#[test]
fn only_requested_metrics_within_the_limits_are_decoded() {
    let long = [("topic".to_owned(), "x".repeat(700))];
    let payload = payload(vec![
        metric("a.1", &[]),
        metric("b", &[]),
        metric("a.2", &long),
        metric("a.3", &[]),
        metric("a.4", &[]),
    ]);
    let samples = decode_samples(&payload, |name| subscription("a.").includes(name), 2).unwrap();
    assert_eq!(
        samples.by_key.keys().map(SeriesKey::name).collect::<Vec<_>>(),
        ["kafka_client_a_1", "kafka_client_a_3"]
    );
    assert_eq!(samples.dropped, 2);
}

proptest! {
    #[test]
    fn any_names_become_valid_and_unique(
        name in "(?s).{0,8}",
        labels in prop::collection::vec(("(?s)client.id|[a_.=\0é0]{0,3}", "[a=\0\n\"]{0,3}"), 0..6),
    ) {
        let is_valid = |name: &str| {
            name.starts_with(|character: char| character.is_ascii_alphabetic()) && name.chars().all(|character| character.is_ascii_alphanumeric() || character == '_')
        };
        let samples = decode_samples(&payload(vec![metric(&name, &labels)]), |_| true, 1).unwrap();
        let key = samples.by_key.keys().next().unwrap();
        let names: BTreeSet<_> = key.labels().map(|(name, _)| name).collect();
        prop_assert!(is_valid(key.name()) && names.iter().all(|name| is_valid(name) && *name != "client_id"), "{key:?}");
        prop_assert_eq!(names.len(), key.labels().count());
    }

    #[test]
    fn a_damaged_payload_is_rejected_or_stays_within_the_limit(index: prop::sample::Index, byte: u8) {
        let mut payload = payload(vec![metric("sum.a", &[("k".to_owned(), "v".to_owned())]), metric("b", &[])]);
        *index.get_mut(&mut payload) = byte;
        prop_assert!(decode_samples(&payload, |_| true, 1).is_none_or(|samples| samples.by_key.len() <= 1));
    }
}
