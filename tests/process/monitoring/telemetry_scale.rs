//! The memory and the series of a broker to which 5,000 connected clients push their metrics.
#![cfg(feature = "nightly")]

use anyhow::{Result, ensure};
use harness::clients::millrace;
use harness::cluster::broker;
use harness::http_probe;
use harness::orders::brokers;
use harness::raw::Connection;
use wire::codec::Codec;

use super::telemetry_client::{gauges, push_as_new_instance};
use crate::report::at_most;

const CLIENTS: usize = 5_000;
/// About as many as a Java consumer with a few partitions has.
const METRICS_PER_CLIENT: usize = 200;
/// The default of `telemetry.max.series`.
const SERIES_MAX: usize = 20_000;
/// The bound that the manual states for that many clients and series, including a scrape.
const MEMORY_MIB_MAX: u64 = 64;

pub fn run() -> Result<String> {
    host::raise_fd_limit()?;
    let cluster = brokers(1).start()?;
    let (address, metrics) = (cluster.address(broker(1))?, cluster.metrics_address(broker(1))?);
    millrace(&address, "config set client-metrics:all metrics=*")?;
    let mut connections = Vec::new();
    for number in 0..CLIENTS {
        let mut connection =
            Connection::open(&address)?.with_client_id(&format!("application-consumer-{number}"));
        connection.api_versions()?;
        connections.push(connection);
    }
    let memory_mib = || anyhow::Ok(cluster.process_stats(broker(1))?.anonymous_bytes >> 20);
    let before = memory_mib()?;
    let payload = gauges(
        (0..METRICS_PER_CLIENT)
            .map(|number| format!("org.apache.kafka.consumer.fetch.manager.metric.number.{number}")),
    );
    for connection in &mut connections {
        let code = push_as_new_instance(connection, Codec::Zstd, &payload)?;
        ensure!(!code.is_error(), "{code}");
    }
    let (stored, scrape) = (
        memory_mib()?.saturating_sub(before),
        http_probe::scrape(&metrics)?,
    );
    let grown = at_most(
        "MiB of memory",
        memory_mib()?.saturating_sub(before),
        &MEMORY_MIB_MAX,
    )?;
    let series = scrape
        .body
        .lines()
        .filter(|line| line.starts_with("kafka_client_"))
        .count();
    let value = |name: &str| http_probe::value(&scrape.body, &format!("millrace_client_telemetry_{name}"));
    let (clients, dropped) = (value("clients")?, value("series_dropped")?);
    ensure!(
        series == SERIES_MAX && clients == CLIENTS as f64,
        "{series} series of {clients} clients"
    );
    let listed = millrace(&address, "clients")?.lines().count() - 1;
    ensure!(listed == CLIENTS, "`millrace clients` lists {listed} clients");
    Ok(format!(
        "{CLIENTS} clients push {METRICS_PER_CLIENT} metrics each: {series} series exported and {dropped} dropped\n\
         {stored} MiB more memory, and {grown} MiB after a scrape of {} ms",
        scrape.elapsed.as_millis()
    ))
}
