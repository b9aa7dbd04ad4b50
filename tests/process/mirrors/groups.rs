//! A Java group and a librdkafka group that read a part of their topic at a time, and commit what they have read.
#![cfg(feature = "nightly")]

use anyhow::{Context, Result, ensure};
use harness::raw::transactions::IsolationLevel;
use harness::tools::kafka;
use rdkafka::consumer::{CommitMode, Consumer};

use super::comparison;
use super::load::{PARTITIONS, PLAIN, TRANSACTIONAL};

/// A record's partition and offset.
type Position = (i32, i64);

/// Everything that the two groups have read, in either cluster.
#[derive(Default)]
pub struct Groups {
    java: Vec<Position>,
    librdkafka: Vec<Position>,
}

impl Groups {
    /// Starts a member of each group, which reads up to `count` records and leaves. Returns the numbers of records.
    pub fn consume(&mut self, bootstrap: &str, count: usize) -> Result<[usize; 2]> {
        let (java, librdkafka) = (
            consume_with_java(bootstrap, count)?,
            consume_with_librdkafka(bootstrap, count)?,
        );
        let counts = [java.len(), librdkafka.len()];
        self.java.extend(java);
        self.librdkafka.extend(librdkafka);
        Ok(counts)
    }

    /// Fails unless each group has read every committed record of the source exactly once.
    pub fn ensure_exact(mut self, source: &str) -> Result<()> {
        for (topic, read) in [(PLAIN, &mut self.java), (TRANSACTIONAL, &mut self.librdkafka)] {
            let records = comparison::read_topic(source, topic, IsolationLevel::Committed)?;
            // The sort is stable, so it keeps the order within each partition.
            read.sort_by_key(|(partition, _)| *partition);
            ensure!(
                read.iter()
                    .copied()
                    .eq(records.iter().map(|record| (record.partition, record.offset))),
                "the group of {topic} has read {} records, which are not the source's {}",
                read.len(),
                records.len()
            );
        }
        Ok(())
    }
}

fn consume_with_java(bootstrap: &str, count: usize) -> Result<Vec<Position>> {
    let line = format!(
        "--bootstrap-server {bootstrap} --topic {PLAIN} --group java --from-beginning --max-messages {count} --timeout-ms 15000 \
         --formatter-property print.partition=true --formatter-property print.offset=true --formatter-property print.value=false"
    );
    let printed = kafka::run("kafka-console-consumer", &Vec::from_iter(line.split(' ')))?;
    let parse = |line: &str| {
        let (partition, offset) = line.strip_prefix("Partition:")?.split_once("\tOffset:")?;
        Some((partition.parse().ok()?, offset.trim().parse().ok()?))
    };
    printed
        .lines()
        .map(|line| parse(line).with_context(|| line.to_owned()))
        .collect()
}

fn consume_with_librdkafka(bootstrap: &str, count: usize) -> Result<Vec<Position>> {
    let consumer = comparison::consumer(bootstrap, "librdkafka", IsolationLevel::Committed)?;
    consumer.subscribe(&[TRANSACTIONAL])?;
    let records = comparison::poll_to_end(&consumer, PARTITIONS as usize, count)?;
    consumer.commit_consumer_state(CommitMode::Sync)?;
    Ok(records
        .iter()
        .map(|record| (record.partition, record.offset))
        .collect())
}
