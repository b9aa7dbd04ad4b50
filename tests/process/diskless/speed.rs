//! Latency, throughput and memory.
#![cfg(feature = "nightly")]

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, broker};
use harness::load::transactional::{TxnProducer, TxnVersion};
use harness::raw::requests::FetchLimits;
use harness::raw::transactions::TxnResult;
use harness::raw::{Connection, code};
use harness::tiered::StoreFault;
use harness::tools::comparison::{median, millis};
use harness::tools::kafka;
use harness::{clients, queries, wait};

use super::goals::{goals, start};
use super::workload::{TOPIC, Workload, wait_until_writable};
use crate::report::at_least;
use crate::transactions::applications::Background;

/// The time at which a consumer received each batch, by partition and base offset.
type Arrivals = BTreeMap<(i32, i64), Instant>;

/// Measures acknowledgement and end-to-end latency over a period that includes a flush.
pub fn produce_latency() -> Result<String> {
    let (tiered, workload) = (
        start(Cluster::builder().brokers(3), 12, &[])?,
        Workload::moderate(12),
    );
    let mut consumers = Vec::new();
    for index in 0..12 {
        let mut leader = queries::leader(&tiered.bootstrap, TOPIC, index)?;
        let (.., end) = leader.list_offset(TOPIC, index, -1)?;
        consumers.push(Background::start(move |stop| {
            consume(leader, (index, end), workload, stop)
        }));
    }
    let load = workload.start(&tiered.bootstrap)?;
    wait::sleep(Duration::from_secs(35));
    let (acks, mut arrivals) = (load.finish()?, Arrivals::new());
    at_least("acknowledged batches", acks.len() as u64, 2_800)?;
    for consumer in consumers {
        arrivals.extend(consumer.finish()??);
    }
    let (mut acknowledged, mut consumed) = (Vec::new(), Vec::new());
    for ack in acks {
        acknowledged.push(ack.acknowledged_at - ack.due_at);
        consumed.push(*arrivals.get(&ack.position).context("a batch was not consumed")? - ack.due_at);
    }
    let ([p50, p99], consumed) = (p50_and_p99(acknowledged), p50_and_p99(consumed));
    goals(&[
        (p50, "ms to the acknowledgement at p50", 280.0),
        (p99, "ms at p99", 600.0),
        (consumed[0] - p50, "ms more end to end at p50", 20.0),
        (consumed[1] - p99, "ms more at p99", 20.0),
    ])
}

fn p50_and_p99(mut samples: Vec<Duration>) -> [f64; 2] {
    samples.sort_unstable();
    [50, 99].map(|percent: usize| millis(samples[samples.len() * percent / 100]))
}

fn consume(
    mut leader: Connection,
    (index, mut next): (i32, i64),
    workload: Workload,
    stop: &AtomicBool,
) -> Result<Arrivals> {
    let (batch_bytes, mut arrivals) = (workload.batch().len(), Arrivals::new());
    loop {
        let is_stopped = stop.load(Ordering::Relaxed);
        let result = leader.fetch(TOPIC, index, next, FetchLimits::default())?;
        ensure!(
            result.error == code::NONE,
            "Fetch failed with error {}",
            result.error
        );
        for _ in 0..result.records.len() / batch_bytes {
            arrivals.insert((index, next), Instant::now());
            next += i64::from(workload.batch_records);
        }
        if is_stopped && result.records.is_empty() {
            return Ok(arrivals);
        }
    }
}

/// Measures consecutive transactions, so that each includes the wait for the markers of the previous one.
pub fn transaction_latency() -> Result<String> {
    let tiered = start(Cluster::builder().brokers(3), 3, &[])?;
    let mut producer = TxnProducer::start(&tiered.bootstrap, "cashier", TxnVersion::Second)?;
    let mut samples = Vec::new();
    for number in 0..20 {
        let started = Instant::now();
        producer.write((TOPIC, number % 3), &["a record"])?;
        producer.end(TxnResult::Commit)?;
        samples.push(started.elapsed().as_secs_f64());
    }
    goals(&[(median(samples.into_iter()), "s at the median", 1.2)])
}

/// Measures a Java producer without settings on one partition, and checks that `millrace clients` names it.
pub fn default_java_producer() -> Result<String> {
    let tiered = start(Cluster::builder(), 1, &[])?;
    let mut perf_test = kafka::tool("kafka-producer-perf-test")?;
    perf_test.args(["--bootstrap-server", &tiered.bootstrap, "--topic", TOPIC]);
    perf_test.args("--num-records 10000 --record-size 1000 --throughput -1".split(' '));
    let producer = Background::start(move |_| clients::run(perf_test, &[]));
    tiered
        .cli
        .wait_for_output("clients", "is slow on the diskless topic events")?;
    let output = String::from_utf8(producer.finish()??)?;
    Ok(output.lines().last().context("no result")?.to_owned())
}

/// Measures one broker at full speed without delays, and then through a store outage.
pub fn throughput() -> Result<String> {
    let (tiered, workload) = (
        start(Cluster::builder(), 12, &[])?,
        Workload::bulk(12, f64::INFINITY),
    );
    let (proxy, window) = (tiered.bucket.proxy(), Duration::from_secs(20));
    proxy.heal();
    let (started, load) = (Instant::now(), workload.start(&tiered.bootstrap)?);
    let busy = peak_rss_mib(&tiered.cluster, window)?;
    proxy.inject(StoreFault::Disconnect, |_| true);
    let in_outage = peak_rss_mib(&tiered.cluster, Duration::from_secs(60))?;
    proxy.heal();
    let rate = workload.mib_within(&load.finish()?, started, window) / window.as_secs_f64();
    wait_until_writable(&tiered.bootstrap, (0..12).collect(), 0)?;
    let unit = format!("MiB peak RSS at {rate:.1} MiB/s");
    let summary = goals(&[
        (busy, unit.as_str(), 200.0),
        (in_outage, "MiB in an outage of 60 s", 200.0),
    ])?;
    ensure!(rate >= 40.0, "below the goal of 40 MiB/s\n{summary}");
    Ok(summary)
}

fn peak_rss_mib(cluster: &Cluster, window: Duration) -> Result<f64> {
    let (started, mut peak) = (Instant::now(), 0_u64);
    while started.elapsed() < window {
        peak = peak.max(cluster.process_stats(broker(1))?.resident_bytes);
        wait::sleep(Duration::from_millis(100));
    }
    Ok(peak as f64 / 1_048_576.0)
}
