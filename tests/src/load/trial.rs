//! Something is done to a cluster while a client writes, and must not be noticed.

use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};

use super::read::read_all;
use super::write::{Load, Plan, Record};
use crate::access::Access;
use crate::oracle::{History, Reader, check};
use crate::{told, wait};

const LIMIT: Duration = Duration::from_secs(240);

/// Writes to a new topic throughout a drill, as a client that was told nothing but to be idempotent. Gives the verdict.
pub fn during(
    access: &Access,
    topic: &str,
    partitions: i32,
    drill: impl FnOnce() -> Result<()>,
) -> Result<String> {
    told::create(access, topic, partitions)?;
    let load = Load::start(Plan {
        records_per_second: 500,
        ..Plan::new(&access.bootstrap, topic, partitions)
            .with_defaults()
            .by(access)
    })?;
    load.wait_for_more(500, LIMIT)?;
    let from = Instant::now();
    drill()?;
    let to = Instant::now();
    wait::until_equal(
        "partitions that take writes",
        LIMIT,
        partitions.try_into()?,
        || Ok(load.acknowledgements().partitions_since(to)),
    )?;
    let record = load.finish()?;
    let gap = record.acknowledgements.longest_gap(from, to).as_secs_f64();
    Ok(format!(
        "{}, longest gap {gap:.2} s",
        judged(access, topic, partitions, record)?
    ))
}

/// Reads everything back, and fails unless it is all there and the client saw no error.
pub fn judged(access: &Access, topic: &str, partitions: i32, record: Record) -> Result<String> {
    if let Some(first) = record.errors.first() {
        bail!("{} errors at the client, first: {first}", record.errors.len());
    }
    let verdict = check(&History {
        sends: record.sends,
        reads: read_all(access.clone(), topic, partitions, Reader(1), LIMIT)?,
        complete: [Reader(1)].into(),
        ..History::default()
    });
    ensure!(verdict.is_valid() && verdict.unknown == 0, "{verdict}");
    Ok(format!(
        "{} acknowledged, all there once and in order, no error",
        verdict.acknowledged
    ))
}
