//! Transaction metrics.
#![cfg(feature = "ci")]

use anyhow::{Result, ensure};
use harness::cluster::broker;
use harness::load::transactional::{TxnProducer, TxnVersion};
use harness::orders::{ORDERS, brokers, expect, start_with_topic};
use harness::raw::transactions::TxnResult;
use harness::raw::{Batch, Connection};
use harness::{TIMEOUT, http_probe, wait};
use wire::ErrorCode;

const LAG: &str = r#"kafka_cluster_partition_laststableoffsetlag{topic="orders",partition="0"}"#;
const PRODUCERS: &str = "kafka_server_replicamanager_produceridcount";
const LATE: &str = "kafka_server_replicamanager_partitionswithlatetransactionscount";
const NOT_VERIFIED: &str = "kafka_server_addpartitionstotxnmanager_verificationfailurerate_total";

/// Each outcome is counted, and a recent transaction with old record timestamps does not count as late.
#[test]
fn metrics_count_transaction_outcomes() -> Result<()> {
    let builder = brokers(1).set("transaction.abort.timed.out.transaction.cleanup.interval.ms", 50);
    let (cluster, bootstrap) = start_with_topic(builder)?;
    let metrics_address = cluster.metrics_address(broker(1))?;
    let expect_metric = |series: &str, expected: f64| {
        wait::until(series, TIMEOUT, || {
            let value = http_probe::value(&http_probe::scrape(&metrics_address)?.body, series)?;
            ensure!((value - expected).abs() < 0.5, "{value} instead of {expected}");
            Ok(())
        })
    };

    let mut producer = TxnProducer::start(&bootstrap, "replaying", TxnVersion::First)?;
    let unannounced = producer.send(ORDERS, &["refused"])?;
    expect(
        "without its partition",
        unannounced,
        &[ErrorCode::TRANSACTION_ABORTABLE],
    )?;
    expect_metric(NOT_VERIFIED, 1.0)?;

    producer.add_partition(ORDERS)?;
    let mut old = Batch::new(&[b"of", b"1970"]);
    (old.base_timestamp, old.max_timestamp) = (1, 1);
    let version = TxnVersion::First.produce_version();
    let code =
        Connection::open(&bootstrap)?.produce_txn_batch(version, &producer.identity, ORDERS, (0, old))?;
    expect("old records", code, &[ErrorCode::NONE])?;
    expect_metric(LAG, 2.0)?;
    expect_metric(PRODUCERS, 1.0)?;
    expect_metric(LATE, 0.0)?;
    producer.complete(TxnResult::Commit)?;
    expect_metric(LAG, 0.0)?;

    producer.add_partition(ORDERS)?;
    producer.complete(TxnResult::Abort)?;
    let slow = TxnProducer::with_timeout(&bootstrap, "slow", TxnVersion::First, 1)?;
    slow.add_partition(ORDERS)?;
    slow.wait_for_state("CompleteAbort")?;
    expect_metric("millrace_transactions_committed_total", 1.0)?;
    expect_metric("millrace_transactions_aborted_total", 2.0)?;
    expect_metric("millrace_transactions_timed_out_total", 1.0)
}
