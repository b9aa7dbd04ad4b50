//! Coordinators with a low `message.max.bytes`, and with verification turned off.
#![cfg(feature = "ci")]

use anyhow::{Result, ensure};
use harness::load::transactional::{TxnProducer, TxnVersion, coordinator, group_coordinator, stable_offset};
use harness::orders::{ORDERS, brokers, expect, restart_with, start_with_topic};
use harness::raw::transactions::TxnResult;
use harness::{TIMEOUT, wait};
use wire::ErrorCode;

const ABORT_INTERVAL: &str = "transaction.abort.timed.out.transaction.cleanup.interval.ms";

/// Many transactions time out in one check, and their IDs expire in another. Neither fits into one batch.
#[test]
fn small_batches_abort_and_expire_every_transaction() -> Result<()> {
    let builder = brokers(1)
        .set("message.max.bytes", 2_000)
        .set(ABORT_INTERVAL, 3_600_000);
    let (mut cluster, bootstrap) = start_with_topic(builder)?;
    let mut producers = Vec::new();
    for number in 0..30 {
        let name = format!("{}-{number}", "task".repeat(40));
        let producer = TxnProducer::with_timeout(&bootstrap, &name, TxnVersion::First, 1)?;
        producer.add_partition(ORDERS)?;
        producers.push(producer);
    }

    restart_with(&mut cluster, &[(ABORT_INTERVAL, "50")])?;
    producers
        .iter()
        .try_for_each(|producer| producer.wait_for_state("CompleteAbort"))?;
    let expiry = [
        ("transactional.id.expiration.ms", "1"),
        ("transaction.remove.expired.transaction.cleanup.interval.ms", "50"),
    ];
    restart_with(&mut cluster, &expiry)?;
    wait::until_equal("the IDs", TIMEOUT, Vec::new(), || {
        coordinator(&bootstrap, "any")?.1.list_transactions()
    })?;
    Ok(())
}

/// The abort marker tells `__consumer_offsets` the new epoch, so the old one is rejected without verification.
#[test]
fn a_fenced_producer_commits_no_offset_without_verification() -> Result<()> {
    let (_cluster, bootstrap) =
        start_with_topic(brokers(1).set("transaction.partition.verification.enable", false))?;
    let fenced = TxnProducer::start(&bootstrap, "copier", TxnVersion::First)?;
    fenced.commit_offset("readers", ORDERS, 10)?;
    let mut successor = TxnProducer::start(&bootstrap, "copier", TxnVersion::First)?;

    let code = group_coordinator(&bootstrap, "readers")?.txn_offset_commit(
        3,
        &fenced.identity,
        "readers",
        (ORDERS, 500),
    )?;

    expect("TxnOffsetCommit", code, &[ErrorCode::INVALID_PRODUCER_EPOCH])?;
    successor.add_offsets("readers")?;
    successor.complete(TxnResult::Commit)?;
    let offset = stable_offset(&bootstrap, "readers", ORDERS)?;
    ensure!(offset == -1, "the group has offset {offset}");
    Ok(())
}
