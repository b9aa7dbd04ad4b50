//! `millrace topic traffic`, and the sizes in `topic list`.
#![cfg(feature = "ci")]

use anyhow::Result;
use harness::cluster::Cluster;
use harness::raw::Batch;
use harness::session::run;
use harness::{TIMEOUT, queries, wait};
use serde_json::{Value, json};

use super::fixture::create_topic;
use crate::authentication::fixture as sasl;

#[test]
fn a_topic_names_its_clients_and_its_hot_partition_to_those_who_may_read_it() -> Result<()> {
    let cluster = sasl::builder(1).start()?;
    create_topic(&cluster, "audit", &[1]);
    run(&cluster, "topic create orders --partitions 4").success();
    run(&cluster, "acl create --allow User:ann --to write --topic orders").success();
    run(&cluster, "acl create --allow User:bob --to read --topic orders").success();
    queries::leader(&cluster.bootstrap(), "orders", 2)?;
    let batch = Batch::new(&[b"0123456789".as_slice(); 10]).bytes();
    let mut shop = sasl::connect(&cluster, "ann").with_client_id("shop");
    wait::until_equal("a write", TIMEOUT, 0, || {
        Ok(shop.produce("orders", 2, 1, &batch)?.error)
    })?;
    shop.produce("orders", 2, 1, &batch)?;
    let mut intruder = sasl::connect(&cluster, "eve").with_client_id("old-shop");
    intruder.produce("orders", 0, 1, &batch)?;
    sasl::run_as(&cluster, "bob", "consume orders --from-beginning --exit-at-end").success();

    let traffic: Value =
        serde_json::from_str(&sasl::run_as(&cluster, "bob", "topic traffic orders --json").success())?;

    let summary = |client: &Value| {
        json!([
            client["client_id"],
            client["principal"],
            client["bytes"],
            client["connected"]
        ])
    };
    let producers = traffic["producers"].as_array().into_iter().flatten();
    let mut producers = Vec::from_iter(producers.map(summary));
    producers.sort_by_key(Value::to_string);
    assert_eq!(
        producers,
        [
            json!(["old-shop", "User:eve", 0, true]),
            json!(["shop", "User:ann", 2 * batch.len(), true])
        ]
    );
    let consumer = &traffic["consumers"][0];
    assert_eq!(
        (&consumer["principal"], &consumer["bytes"]),
        (&json!("User:bob"), &json!(2 * batch.len()))
    );
    assert_eq!(traffic["partitions"][2]["size_bytes"], 2 * batch.len());
    assert_eq!(
        traffic["size_skew"],
        json!({ "partition": 2, "share": 1.0, "ratio": 4.0 })
    );
    let text = run(&cluster, "topic traffic orders").success();
    assert!(
        text.contains("TOPIC_AUTHORIZATION_FAILED") && text.contains("topic analyze orders --partition 2"),
        "{text}"
    );

    check_permissions(&cluster)?;
    check_sizes(&cluster, 2 * batch.len())
}

fn check_permissions(cluster: &Cluster) -> Result<()> {
    let text = sasl::run_as(cluster, "ann", "topic traffic orders").success();
    assert!(
        text.contains("you need Read on the topic") && !text.contains("bob"),
        "{text}"
    );
    sasl::run_as(cluster, "eve", "topic traffic orders").expect_exit(1, "orders");
    let request = wire::messages::DescribeTrafficRequest {
        topic: "orders".to_owned(),
    };
    assert_eq!(
        sasl::connect(cluster, "eve").call(0, &request)?.error_code,
        wire::ErrorCode::TOPIC_AUTHORIZATION_FAILED
    );
    Ok(())
}

fn check_sizes(cluster: &Cluster, bytes: usize) -> Result<()> {
    let topics: Value = serde_json::from_str(&run(cluster, "topic ls --sort-by size -o json").success())?;
    assert_eq!(
        (&topics[0]["topic"], &topics[0]["size_bytes"]),
        (&json!("orders"), &json!(bytes))
    );
    let topics: Value = serde_json::from_str(&sasl::run_as(cluster, "bob", "topic list --json").success())?;
    assert_eq!(
        topics[0]["size_bytes"],
        Value::Null,
        "sizes need Describe on the cluster"
    );
    Ok(())
}

#[test]
fn a_client_file_with_the_keys_of_librdkafka_connects() -> Result<()> {
    let cluster = sasl::builder(1).start()?;
    run(&cluster, "topic create orders").success();
    run(
        &cluster,
        "acl create --allow User:ann --to describe --topic orders",
    )
    .success();
    let file = cluster.dir().join("kcat.conf");
    let keys = "security.protocol=sasl_plaintext\nsasl.mechanisms=PLAIN\nsasl.username=ann";
    std::fs::write(&file, format!("{keys}\nsasl.password={}\n", sasl::PASSWORD))?;

    let line = format!("topic list -F {}", file.display());
    assert!(harness::clients::millrace(&sasl::addresses(&cluster)[0], &line)?.contains("orders"));
    Ok(())
}
