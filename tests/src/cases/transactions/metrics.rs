//! What an operator's scrape says of transactions.

use anyhow::{Result, ensure};
use wire::ErrorCode;

use super::{LIMIT, ORDERS, brokers, expect, with_orders};
use crate::cluster::broker;
use crate::load::transactional::{Producer, Protocol};
use crate::raw::Connection;
use crate::raw::batch::Batch;
use crate::raw::transactions::End;
use crate::{wait, watch};

const LAG: &str = r#"kafka_cluster_partition_laststableoffsetlag{topic="orders",partition="0"}"#;
const PRODUCERS: &str = "kafka_server_replicamanager_produceridcount";
const LATE: &str = "kafka_server_replicamanager_partitionswithlatetransactionscount";
const NOT_VERIFIED: &str = "kafka_server_addpartitionstotxnmanager_verificationfailurerate_total";

/// Each outcome is counted, and a young transaction with records of long ago is not late.
pub fn tell_what_happens() -> Result<()> {
    let builder = brokers(1).set("transaction.abort.timed.out.transaction.cleanup.interval.ms", 50);
    let (cluster, bootstrap) = with_orders(builder)?;
    let watched = cluster.watched_at(broker(1))?;
    let shows = |series: &str, wanted: f64| {
        wait::until(series, LIMIT, || {
            let value = watch::value(&watch::scrape(&watched)?.body, series)?;
            ensure!((value - wanted).abs() < 0.5, "{value} instead of {wanted}");
            Ok(())
        })
    };

    let mut producer = Producer::start(&bootstrap, "replaying", Protocol::First)?;
    let unannounced = producer.send(ORDERS, &["refused"])?;
    expect(
        "without its partition",
        unannounced,
        &[ErrorCode::TRANSACTION_ABORTABLE],
    )?;
    shows(NOT_VERIFIED, 1.0)?;

    producer.add(ORDERS)?;
    let mut old = Batch::of(&[b"of", b"1970"]);
    (old.base_timestamp, old.max_timestamp) = (1, 1);
    let version = Protocol::First.produce_version();
    let code = Connection::open(&bootstrap)?.produce_batch_as(version, &producer.who, ORDERS, (0, old))?;
    expect("old records", code, &[ErrorCode::NONE])?;
    shows(LAG, 2.0)?;
    shows(PRODUCERS, 1.0)?;
    shows(LATE, 0.0)?;
    producer.complete(End::Commit)?;
    shows(LAG, 0.0)?;

    producer.add(ORDERS)?;
    producer.complete(End::Abort)?;
    let slow = Producer::with_timeout(&bootstrap, "slow", Protocol::First, 1)?;
    slow.add(ORDERS)?;
    slow.until_it_is("CompleteAbort")?;
    shows("millrace_transactions_committed_total", 1.0)?;
    shows("millrace_transactions_aborted_total", 2.0)?;
    shows("millrace_transactions_timed_out_total", 1.0)
}
