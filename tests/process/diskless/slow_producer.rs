//! Producers whose requests in flight limit their throughput.
#![cfg(feature = "ci")]

use harness::cluster::broker;
use harness::orders::brokers;
use harness::raw::Batch;
use harness::{TIMEOUT, wait};

use super::fixture::{leader, start, write};

const WAITING_REQUESTS: &str =
    r#"kafka_server_delayedoperationpurgatory_purgatorysize{delayedOperation="Produce"}"#;

#[test]
fn a_producer_that_waits_with_five_small_batches_is_named_with_the_settings_that_help() {
    let tiered = start(brokers(1), &[("diskless.wal.interval.ms", "250")]);
    tiered
        .cli
        .run("topic create clicks --config diskless.enable=true")
        .unwrap();
    let mut producer = leader(&tiered).1.with_client_id("untuned");
    let batch = Batch::new(&[&[0; 16_000]]).bytes();

    let listed = wait::until("the advice", TIMEOUT, || {
        for _ in 0..4 {
            producer.send_produce_requests("clicks", 0, &[batch.as_slice(); 5])?;
            (0..5).try_for_each(|_| producer.receive().map(drop))?;
        }
        let listed = tiered.cli.run("clients")?;
        anyhow::ensure!(listed.contains("batch.size"), "{listed}");
        Ok(listed)
    });

    let listed = listed.unwrap();
    assert!(
        listed.contains("producer untuned on 127.0.0.1 is slow on the diskless topic clicks"),
        "{listed}"
    );
}

/// librdkafka sends one request for each partition.
#[test]
fn hundreds_of_requests_of_one_connection_wait_for_the_same_wal_object() {
    let tiered = start(brokers(1), &[("diskless.wal.interval.ms", "3600000")]);
    write(&tiered.bootstrap, 0..10);
    let batch = Batch::new(&[b"small"]).bytes();

    let mut producer = leader(&tiered).1;
    producer
        .send_produce_requests("orders", 0, &[batch.as_slice(); 300])
        .unwrap();

    wait::until_equal("the requests that wait", TIMEOUT, 300.0, || {
        tiered.cluster.metric(broker(1), WAITING_REQUESTS)
    })
    .unwrap();
}
