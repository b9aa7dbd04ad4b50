//! Hanging transactions and Apache Kafka's tool for them: BC-160.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use anyhow::{Result, ensure};
use harness::load::transactional::{TxnProducer, TxnVersion, stable_offset};
use harness::orders::{OFFSETS_TOPIC, ORDERS, TOPIC, brokers, expect, start_with_topic};
use harness::raw::batch::now_ms;
use harness::raw::transactions::TxnResult;
use harness::tools::kafka;
use harness::{TIMEOUT, needs, wait};

use super::fixture::expect_read;

/// Runs `kafka-transactions` and returns the sorted rows of its table, split into words.
fn tool(bootstrap: &str, line: &str) -> Result<Vec<Vec<String>>> {
    let line = format!("--bootstrap-server {bootstrap} {line}");
    let printed = kafka::run("kafka-transactions", &line.split(' ').collect::<Vec<_>>())?;
    let rows = printed
        .lines()
        .skip(1)
        .map(|row| row.split_whitespace().map(str::to_owned).collect());
    let mut rows: Vec<Vec<String>> = rows.collect();
    rows.sort();
    Ok(rows)
}

/// BC-160: writes that bypassed the coordinator, whose transactional id has since expired, are found in a topic and in
/// the offsets topic, and aborted. A healthy open transaction is unaffected.
pub fn found_and_aborted() -> Result<String> {
    let builder = brokers(1)
        .set("transaction.partition.verification.enable", false)
        .set("transactional.id.expiration.ms", 3_000)
        .set("transaction.remove.expired.transaction.cleanup.interval.ms", 100);
    let (_cluster, bootstrap) = start_with_topic(builder)?;
    let started_ms = now_ms();
    stable_offset(&bootstrap, "readers", ORDERS)?;
    let mut healthy = TxnProducer::start(&bootstrap, "healthy", TxnVersion::First)?;
    healthy.write(ORDERS, &["healthy"])?;
    let mut lost = TxnProducer::start(&bootstrap, "lost", TxnVersion::First)?;
    expect(
        "a batch that nobody verifies",
        lost.send(ORDERS, &["hanging"])?,
        &[wire::ErrorCode::NONE],
    )?;
    lost.send_offset("readers", ORDERS, 7)?;
    wait::until_equal("the ids", TIMEOUT, vec!["healthy".to_owned()], || {
        healthy.coordinator()?.list_transactions()
    })?;

    let find = |scope: &str| {
        tool(
            &bootstrap,
            &format!("find-hanging --max-transaction-timeout 0 {scope}"),
        )
    };
    let found = find("--broker-id 1")?;
    ensure!(found.len() == 2, "{found:?}");
    for (row, (topic, start)) in found.iter().zip([(OFFSETS_TOPIC, 0), (TOPIC, 1)]) {
        // The coordinator epoch is −1 because the partition has no marker yet.
        let expected = format!(
            "{topic} 0 {} {} -1 {start}",
            lost.identity.producer_id, lost.identity.epoch
        );
        ensure!(
            row.len() == 8 && row[..6].join(" ") == expected,
            "{row:?} instead of {expected}"
        );
        ensure!(
            (started_ms..=now_ms()).contains(&row[6].parse()?),
            "the time of {row:?}"
        );
    }
    let by_topic = find(&format!("--topic {OFFSETS_TOPIC}"))?;
    ensure!(
        by_topic.len() == 1 && by_topic[0][..7] == found[0][..7],
        "{by_topic:?}"
    );

    for row in &found {
        tool(
            &bootstrap,
            &format!("abort --topic {} --partition 0 --start-offset {}", row[0], row[5]),
        )?;
    }
    ensure!(
        stable_offset(&bootstrap, "readers", ORDERS)? == -1,
        "the aborted offset counts"
    );
    healthy.write(ORDERS, &["behind it"])?;
    healthy.end(TxnResult::Commit)?;
    expect_read(&bootstrap, 1, &["healthy", "behind it"])?;
    Ok("2 found by broker, 1 by topic, the healthy one not; readers go on after the aborts".to_owned())
}

#[test]
fn bc_160_hanging_transactions_are_found_and_aborted() {
    needs!(Java);
    found_and_aborted().unwrap();
}
