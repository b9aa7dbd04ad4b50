//! Runs a drill while a client writes, and checks that the client sees no error.

use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use oracle::{History, Reader, check};
use tests::client_config::ConnectionConfig;
use tests::wait;

use super::read::read_all;
use super::write::{Load, LoadConfig, SendHistory};
use crate::librdkafka;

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

/// Reads everything back, and fails unless it is all there and the client saw no error.
pub fn verify(
    client_config: &ConnectionConfig,
    topic: &str,
    partitions: i32,
    history: SendHistory,
) -> Result<String> {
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
    Ok(format!(
        "{} acknowledged, all there once and in order, no error",
        verdict.acknowledged
    ))
}
