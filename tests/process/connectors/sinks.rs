//! Flink and the Iceberg sink read the outbox's topic, which has aborted records, while a broker is down.
#![cfg(feature = "nightly")]

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::cluster::broker;
use harness::process::Process;
use harness::{apache_kafka, wait};
use serde_json::Value;

use super::pipeline::{Pipeline, TIMEOUT, jars};

pub fn flink(pipeline: &mut Pipeline) -> Result<String> {
    let source = pipeline.cluster.dir().join("Sql.java");
    std::fs::write(&source, include_str!("Sql.java"))?;
    let mut java = apache_kafka::java(&jars("flink", &[])?, &source.to_string_lossy(), "1g");
    java.arg(pipeline.example("orders_of_ann")?);
    let _job = Process::start(java, &pipeline.cluster.dir().join("flink.log"))?;
    let mut rows = pipeline.rows()?;
    rows.retain(|order| order.customer == "ann");
    ensure!(!rows.is_empty(), "ann has no orders");
    wait::until("the job has a transaction", TIMEOUT, || {
        wait::sleep(Duration::from_millis(200));
        ensure!(
            pipeline.millrace("transaction list")?.contains("orders-of-ann"),
            "it has none"
        );
        Ok(())
    })?;
    pipeline.kill_and_restart(broker(1), |pipeline| {
        pipeline.wait_for_events("orders-of-ann", rows.len()).map(drop)
    })?;
    // The job reads several partitions, and writes without keys.
    let mut events = pipeline.events("orders-of-ann", "read_committed")?;
    events.sort();
    ensure!(events == rows, "{} events for {} rows", events.len(), rows.len());
    Ok(format!(
        "{} rows, each once, while a broker was killed",
        rows.len()
    ))
}

pub fn iceberg(pipeline: &mut Pipeline) -> Result<String> {
    pipeline.postgres.query("postgres", "create database iceberg")?;
    pipeline.install_plugin("iceberg")?;
    let worker = pipeline.start_worker(&jars("iceberg-worker", &[])?)?;
    worker.request(
        "PUT",
        "/iceberg/config",
        &pipeline.example("IcebergSinkConnector")?.parse()?,
    )?;
    let rows = pipeline.rows()?.len();
    pipeline.kill_and_restart(broker(2), |pipeline| {
        wait::until_equal("the rows of the table", TIMEOUT, rows, || {
            wait::sleep(Duration::from_secs(1));
            table_rows(pipeline)
        })
    })?;
    Ok(format!(
        "the table has as many rows as the database, {rows}, while a broker was killed"
    ))
}

/// Reads the row count of the table's newest snapshot.
fn table_rows(pipeline: &Pipeline) -> Result<usize> {
    let location = pipeline
        .postgres
        .query("iceberg", "select metadata_location from iceberg_tables")?;
    let metadata: Value = std::fs::read_to_string(location.trim_start_matches("file:"))?.parse()?;
    let snapshot = metadata["snapshots"]
        .as_array()
        .and_then(|snapshots| snapshots.last());
    let count = snapshot.and_then(|snapshot| snapshot["summary"]["total-records"].as_str());
    Ok(count.context("the table has no snapshot")?.parse()?)
}
