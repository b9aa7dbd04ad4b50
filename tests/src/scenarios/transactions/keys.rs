//! Checks that each transaction setting takes effect.

use anyhow::{Result, ensure};
use wire::ErrorCode;

use super::{
    ORDERS, TIMEOUT, TOPIC, TXN_STATE_TOPIC, brokers, create_partition_per_broker, expect, start_with_topic,
};
use crate::cluster::broker;
use crate::load::transactional::{TxnProducer, TxnVersion, coordinator};
use crate::raw::Connection;
use crate::raw::admin::{ConfigOp, resource};
use crate::raw::transactions::TxnResult;
use crate::scenarios::compaction::file_sizes;
use crate::{queries, wait};

/// Changes `transaction.partition.verification.enable` dynamically for all brokers.
pub fn verification() -> Result<String> {
    let cluster = brokers(2).start()?;
    let bootstrap = cluster.bootstrap();
    create_partition_per_broker(&cluster, TOPIC)?;
    let mut strays = 0;
    let mut wait_for_stray_code = |expected| {
        (0..2).try_for_each(|partition| {
            wait::until_equal("a batch that was not added", TIMEOUT, expected, || {
                strays += 1;
                TxnProducer::start(&bootstrap, &format!("stray-{strays}"), TxnVersion::First)?
                    .send((TOPIC, partition), &["stray"])
            })
        })
    };
    let change = |operation| {
        let changes = [("transaction.partition.verification.enable", operation)];
        let code =
            Connection::open(&cluster.address(broker(1))?)?.alter_config(resource::BROKER, "", &changes)?;
        expect("the change", ErrorCode(code), &[ErrorCode::NONE])
    };
    wait_for_stray_code(ErrorCode::TRANSACTION_ABORTABLE)?;
    change(ConfigOp::Set("false"))?;
    wait_for_stray_code(ErrorCode::NONE)?;
    let mut second = TxnProducer::start(&bootstrap, "second", TxnVersion::Second)?;
    second.write(ORDERS, &["added"])?;
    ensure!(
        second.state()? == "Ongoing",
        "a leader must add its partition all the same"
    );
    change(ConfigOp::Delete)?;
    wait_for_stray_code(ErrorCode::TRANSACTION_ABORTABLE)?;
    Ok("refused, taken, refused again, at both brokers".to_owned())
}

/// The `transaction.state.log.*` settings define the topic. With a minimum ISR of one, a coordinator keeps working
/// alone.
pub fn state_log() -> Result<String> {
    let builder = brokers(2).set("transaction.state.log.num.partitions", 3);
    let (mut cluster, bootstrap) =
        start_with_topic(builder.set("transaction.state.log.segment.bytes", 1 << 20))?;
    // Each start writes the name once, 1.2 MB in total.
    let name = "n".repeat(30_000);
    (0..40).try_for_each(|_| TxnProducer::start(&bootstrap, &name, TxnVersion::Second).map(drop))?;
    queries::wait_for_full_isr(&bootstrap, TXN_STATE_TOPIC, TIMEOUT)?;
    let replicas: Vec<usize> = queries::partitions(&bootstrap, TXN_STATE_TOPIC)?
        .iter()
        .map(|partition| partition.replicas.len())
        .collect();
    ensure!(replicas == [2; 3], "replicas by partition: {replicas:?}");
    let (survivor, _) = coordinator(&bootstrap, &name)?;
    let dir = cluster.data_dir(survivor)?;
    let segments =
        (0..3).map(|index| Ok(file_sizes(&dir.join(format!("{TXN_STATE_TOPIC}-{index}")), ".log")?.len()));
    let segments: usize = segments.sum::<Result<_>>()?;
    ensure!(segments == 4, "{segments} segments in three partitions");

    cluster.terminate(broker(3 - survivor.0))?;
    let mut producer = TxnProducer::start(&bootstrap, "alone", TxnVersion::Second)?;
    producer.write(ORDERS, &["committed"])?;
    producer.complete(TxnResult::Commit)?;
    Ok("3 partitions with 2 replicas, a new segment after 1 MiB, a commit with 1 in sync".to_owned())
}
