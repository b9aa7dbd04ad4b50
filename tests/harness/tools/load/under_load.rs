//! Runs a drill while a client writes, and checks that the client sees no error.

use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use oracle::{History, Reader, check};

use super::read::read_all;
use super::write::{Load, LoadConfig, SendHistory};
use crate::client_config::ConnectionConfig;
use crate::tools::librdkafka;
use crate::wait;

const TIMEOUT: Duration = Duration::from_secs(240);

/// Writes to a new topic throughout a drill, with default settings plus idempotence. Returns the verdict.
pub fn run(
    client_config: &ConnectionConfig,
    topic: &str,
    partitions: i32,
    drill: impl FnOnce() -> Result<()>,
) -> Result<String> {
    librdkafka::create_topic(client_config, topic, partitions)?;
    let load = Load::start(LoadConfig {
        records_per_second: 500,
        ..LoadConfig::new(&client_config.bootstrap, topic, partitions)
            .with_defaults()
            .with_connection(client_config)
    })?;
    load.wait_for_more(500, TIMEOUT)?;
    let from = Instant::now();
    drill()?;
    let to = Instant::now();
    wait::until_equal(
        "partitions that take writes",
        TIMEOUT,
        partitions.try_into()?,
        || Ok(load.acknowledgements().partitions_since(to)),
    )?;
    let history = load.finish()?;
    let gap = history.acknowledgements.longest_gap(from, to).as_secs_f64();
    Ok(format!(
        "{}, longest gap {gap:.2} s",
        verify(client_config, topic, partitions, history)?
    ))
}

/// The latencies of a load.
pub struct Latencies {
    /// The longest time from a send to its acknowledgement in the ten seconds before the drill.
    pub before: Duration,
    /// The same during the drill.
    pub during: Duration,
    /// The log has each of these records once.
    pub acknowledged: usize,
}

/// Like [`run`], with 5 MB/s to 100 partitions, and without idempotence: with it, librdkafka has only five batches in flight.
pub fn measure_latency(
    client_config: &ConnectionConfig,
    topic: &str,
    drill: impl FnOnce() -> Result<()>,
) -> Result<Latencies> {
    let partitions = 100;
    librdkafka::create_topic(client_config, topic, partitions)?;
    let mut config = LoadConfig::new(&client_config.bootstrap, topic, partitions)
        .with_defaults()
        .with_connection(client_config);
    config.records_per_second = 500;
    config.payload_bytes = 10_000;
    config
        .settings
        .push(("enable.idempotence".to_owned(), "false".to_owned()));
    let load = Load::start(config)?;
    // The first records also wait for connections and a producer ID.
    load.wait_for_more(1_500, TIMEOUT)?;
    load.take_longest_latency();
    load.wait_for_more(5_000, TIMEOUT)?;
    let before = load.take_longest_latency();
    drill()?;
    load.wait_for_more(1_000, TIMEOUT)?;
    let mut history = load.finish()?;
    // Such a producer may reorder its retries, so each record counts as that of another producer.
    for (producer, send) in (0..).zip(&mut history.sends) {
        send.producer = producer;
    }
    let during = history.longest_latency;
    let acknowledged = count_verified(client_config, topic, partitions, history)?;
    Ok(Latencies {
        before,
        during,
        acknowledged,
    })
}

/// Reads everything back, and fails unless it is all there and the client saw no error.
pub fn verify(
    client_config: &ConnectionConfig,
    topic: &str,
    partitions: i32,
    history: SendHistory,
) -> Result<String> {
    let acknowledged = count_verified(client_config, topic, partitions, history)?;
    Ok(format!(
        "{acknowledged} acknowledged, all there once and in order, no error"
    ))
}

fn count_verified(
    client_config: &ConnectionConfig,
    topic: &str,
    partitions: i32,
    history: SendHistory,
) -> Result<usize> {
    if let Some(first) = history.errors.first() {
        bail!("{} errors at the client, first: {first}", history.errors.len());
    }
    let verdict = check(&History {
        sends: history.sends,
        reads: read_all(client_config.clone(), topic, partitions, Reader(1), TIMEOUT)?,
        complete: [Reader(1)].into(),
        ..History::default()
    });
    ensure!(verdict.is_valid() && verdict.unknown == 0, "{verdict}");
    Ok(verdict.acknowledged)
}
