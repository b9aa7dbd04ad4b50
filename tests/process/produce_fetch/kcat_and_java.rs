//! Stock clients against the smallest cluster.
#![cfg(feature = "ci")]

use harness::cluster::Cluster;
use harness::raw::NewTopic;
use harness::tools::{kafka, kcat};
use harness::{clients, needs, queries};

/// Covers three TLS libraries: OpenSSL in kcat, Java's, and the nodes' own.
#[test]
fn kcat_and_java_exchange_records_over_tls() {
    needs!(Java, Kcat);
    let builder = Cluster::builder().set("offsets.topic.replication.factor", 1);
    let cluster = builder.tls().start().unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 1, 1)).unwrap();
    let client_config = cluster.tls_config();

    kcat::produce(client_config.clone(), "orders", "none", b"one\ntwo\n").unwrap();
    let (mut producer, _settings) = kafka::tool_with(&client_config, "kafka-console-producer").unwrap();
    producer.args(["--topic", "orders"]);
    clients::run(producer, b"three\n").unwrap();

    let read = ["--topic", "orders", "--from-beginning", "--max-messages", "3"];
    let read = kafka::run_with(&client_config, "kafka-console-consumer", &read).unwrap();
    assert_eq!(read, "one\ntwo\nthree\n");
    let plain = kcat::consume(&cluster.bootstrap(), "orders", 0, 3).unwrap();
    assert_eq!(plain, read.as_bytes());
}
