//! A standby cluster takes over from a Millrace cluster that is killed under load.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::clients::millrace;
use harness::load::transactional::{TxnProducer, TxnVersion};
use harness::raw::transactions::IsolationLevel::{Committed, Uncommitted};
use harness::raw::transactions::TxnResult;
use harness::wait;
use serde_json::Value;

use super::comparison::read_topic;
use super::from_kafka::cluster;
use super::load::{Load, PLAIN, TRANSACTIONAL};
use crate::report::at_least;

pub fn force_promotion() -> Result<String> {
    let (mut source, standby) = (cluster(3).start()?, cluster(3).start()?);
    let (from, to) = (source.bootstrap(), standby.bootstrap());
    let load = Load::start(&from, 3)?;
    millrace(
        &to,
        &format!("mirror create standby --source {from} --include .*"),
    )?;
    wait::sleep(Duration::from_secs(15));

    source.kill_all(&[source.brokers(), source.controllers()].concat())?;
    let started = Instant::now();
    let promotion: Value = serde_json::from_str(&millrace(&to, "mirror promote standby --force --json")?)?;
    let elapsed = started.elapsed();

    let missing = promotion["may_be_missing"]
        .as_array()
        .context("no list of losses")?;
    let aborted = promotion["aborted_transactions_in"]
        .as_array()
        .context("no list of transactions")?;
    at_least("partitions with open transactions", aborted.len() as u64, 1)?;
    source.start_all()?;
    load.finish()?;
    let mut mirrored = 0;
    for topic in [PLAIN, TRANSACTIONAL] {
        let (theirs, ours) = (
            read_topic(&from, topic, Uncommitted)?,
            read_topic(&to, topic, Uncommitted)?,
        );
        for partition in promotion["partitions"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|partition| partition["topic"] == topic)
        {
            let (index, end) = (
                &partition["partition"],
                partition["high_watermark"].as_i64().context("no end")?,
            );
            let expected = theirs
                .iter()
                .filter(|record| *index == record.partition && record.offset < end);
            ensure!(
                expected.eq(ours.iter().filter(|record| *index == record.partition)),
                "{partition} is no prefix"
            );
            let warning = format!("{topic}-{index}: records from offset {end} on");
            ensure!(
                missing.iter().any(|entry| entry.to_string().contains(&warning)),
                "{warning} is not in {missing:?}"
            );
        }
        mirrored += ours.len();
    }
    ensure_only_committed_records(&from, &to)?;
    Ok(format!(
        "{} records are the source's, up to the reported offsets; transactions were aborted in {} partitions; the promotion took {elapsed:.1?}",
        at_least("records", mirrored as u64, 5000)?,
        aborted.len()
    ))
}

/// A new transaction must be readable, and the standby must have committed nothing else that the source has not.
fn ensure_only_committed_records(from: &str, to: &str) -> Result<()> {
    let mut producer = TxnProducer::start(to, "new", TxnVersion::Second)?;
    producer.write((TRANSACTIONAL, 0), &["new"])?;
    producer.complete(TxnResult::Commit)?;
    let (theirs, mut ours) = (
        read_topic(from, TRANSACTIONAL, Committed)?,
        read_topic(to, TRANSACTIONAL, Committed)?,
    );
    ours.retain(|record| theirs.binary_search(record).is_err());
    ensure!(
        ours.len() == 1,
        "besides the source's committed records, the standby has {ours:?}"
    );
    Ok(())
}
