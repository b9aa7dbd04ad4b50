//! Schema validation of produced records.
#![cfg(feature = "ci")]

use harness::clients::millrace;
use harness::cluster::{Cluster, broker};
use harness::queries;
use harness::raw::{Batch, NewTopic};
use serde_json::Value;

use super::fixture::RegistryCluster;

const INVALID_RECORD: i16 = 87;

fn framed(id: i64) -> Vec<u8> {
    [&[0], &(id as i32).to_be_bytes()[..], &[2]].concat()
}

/// Returns the error code, and the indexes of the invalid records.
fn produce(cluster: &Cluster, topic: &str, batch: &Batch) -> (i16, Vec<i32>) {
    let produced = queries::leader(&cluster.bootstrap(), topic, 0)
        .unwrap()
        .produce(topic, 0, -1, &batch.bytes())
        .unwrap();
    (
        produced.error,
        produced.record_errors.iter().map(|(index, _)| *index).collect(),
    )
}

#[test]
fn a_value_needs_the_id_of_a_live_version_of_its_subject() {
    let registry = RegistryCluster::with_brokers(1).unwrap();
    let cluster = &registry.cluster;
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 1, 1)).unwrap();
    assert_eq!(produce(cluster, "orders", &Batch::new(&[b"text"])).0, 0);
    registry
        .millrace("config set topic:orders confluent.value.schema.validation=true")
        .unwrap();
    let mut connection = registry.connect(broker(1)).unwrap();
    let other = framed(connection.register("payments-value", "Payment").unwrap());
    let own = framed(connection.register("orders-value", "Order").unwrap());

    let mut valid = Batch::new(&[&own, b"tombstone"]);
    valid.records[1].value = None;
    assert_eq!(produce(cluster, "orders", &valid), (0, vec![]));
    let mixed = Batch::new(&[&own, b"text", &other, &framed(99), b""]);
    assert_eq!(
        produce(cluster, "orders", &mixed),
        (INVALID_RECORD, vec![1, 2, 3, 4])
    );
    registry
        .millrace(r#"produce orders --compression zstd --encode --value {"id":1}"#)
        .unwrap();
    let error = registry
        .millrace("produce orders --compression zstd --value text")
        .unwrap_err()
        .to_string();
    assert!(
        error.contains("lacks the ID of a schema in the subject orders-value"),
        "{error}"
    );

    connection
        .call("DELETE /subjects/orders-value", &Value::Null)
        .unwrap();
    connection.get("/subjects").unwrap();
    assert_eq!(produce(cluster, "orders", &valid), (INVALID_RECORD, vec![0]));
    assert_eq!(
        registry
            .millrace("consume orders --from-beginning --exit-at-end --format %o,")
            .unwrap(),
        "0,1,2,3,"
    );
}

#[test]
fn the_name_strategies_choose_the_subjects_of_keys_and_values() {
    let registry = RegistryCluster::with_brokers(1).unwrap();
    let cluster = &registry.cluster;
    let mut connection = registry.connect(broker(1)).unwrap();
    let ids = [
        ("t-key", "K"),
        ("t-value", "V"),
        ("shop.A", "A"),
        ("t-shop.B", "B"),
    ]
    .map(|(subject, name)| framed(connection.register(subject, name).unwrap()));
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("t", 1, 1)).unwrap();
    for (part, strategy, accepted) in [
        ("key", "Topic", 0),
        ("key", "Record", 2),
        ("value", "Topic", 1),
        ("value", "TopicRecord", 3),
    ] {
        let class = format!("io.confluent.kafka.serializers.subject.{strategy}NameStrategy");
        registry.millrace(&format!("config set topic:t confluent.{part}.schema.validation=true confluent.{part}.subject.name.strategy={class}")).unwrap();
        let mut batch = Batch::new(&ids.each_ref().map(Vec::as_slice));
        if part == "key" {
            for record in &mut batch.records {
                record.key = record.value.take();
            }
        }
        let rejected = (0..4).filter(|index| *index != accepted).collect();
        assert_eq!(
            produce(cluster, "t", &batch),
            (INVALID_RECORD, rejected),
            "{part} {strategy}"
        );
    }
}

#[test]
fn a_broker_without_a_registry_rejects_the_records_of_a_validated_topic() {
    let cluster = Cluster::builder().start().unwrap();
    let topic = NewTopic::new("orders", 1, 1).with("confluent.value.schema.validation", "true");
    queries::create_topic(&cluster.bootstrap(), topic).unwrap();

    assert_eq!(
        produce(&cluster, "orders", &Batch::new(&[&framed(1)])).0,
        INVALID_RECORD
    );
    assert!(
        millrace(&cluster.bootstrap(), "status")
            .unwrap()
            .contains("it rejects the records for orders")
    );
    assert!(
        millrace(&cluster.bootstrap(), "schema list")
            .unwrap_err()
            .to_string()
            .contains("set schema.registry.listener")
    );
}
