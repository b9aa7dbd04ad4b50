//! Compaction throughput and its effect on a producer to another topic, measured alternately on Millrace and Apache
//! Kafka.
#![cfg(feature = "nightly")]

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, ensure};
use harness::cluster::{Cluster, Role, broker};
use harness::raw::admin::{ConfigOp, resource};
use harness::raw::batch::with_length_and_crc;
use harness::raw::{Batch, Connection, NewTopic};
use harness::tools::kafka::PRODUCTION_JVM_OPTIONS;
use harness::{queries, wait};

use super::fixture::{fast_cleaner, file_sizes};
use crate::report::Report;

const TIMEOUT: Duration = Duration::from_secs(300);
/// Measured rounds, after the warm-up.
const ROUNDS: usize = 3;
const LOG_BYTES: usize = 768 << 20;
const BATCH_BYTES: usize = 64 << 10;
/// Send interval of the latency probe, which produces 1 KiB at a time.
const SEND_INTERVAL: Duration = Duration::from_millis(1);
const BASELINE_DURATION: Duration = Duration::from_secs(3);

/// The measurements of all rounds on one system.
#[derive(Default)]
struct Measurements {
    megabytes_per_second: Vec<f64>,
    /// Milliseconds to each acknowledgement.
    baseline: Vec<f64>,
    cleaning: Vec<f64>,
}

pub fn checks(report: &mut Report) {
    for value_bytes in [1_024, 100] {
        report.check(&format!("speed, values of {value_bytes} B"), || {
            compare_with_kafka(value_bytes)
        });
    }
}

fn compare_with_kafka(value_bytes: usize) -> Result<String> {
    let kafka = fast_cleaner().apache_kafka();
    let kafka = kafka.environment(Role::Broker, "_JAVA_OPTIONS", PRODUCTION_JVM_OPTIONS);
    let both = [fast_cleaner().start()?, kafka.start()?];
    let mut measurements = [Measurements::default(), Measurements::default()];
    let mut warm_ups = Vec::new();
    for cluster in &both {
        queries::create_topic(&cluster.bootstrap(), NewTopic::new("watched", 1, 1))?;
        warm_ups.push(warm_up(cluster, value_bytes)?);
    }
    for number in 0..ROUNDS {
        for at in [number % 2, 1 - number % 2] {
            round(
                &both[at],
                &format!("round-{number}"),
                value_bytes,
                &mut measurements[at],
            )?;
        }
    }
    let [ours, kafka] = measurements.map(|mut measurements| {
        let speed = quantile(&mut measurements.megabytes_per_second, 0.5);
        (
            speed,
            quantile(&mut measurements.baseline, 0.99),
            quantile(&mut measurements.cleaning, 0.99),
        )
    });
    let format_line = |name: &str, (speed, baseline, cleaning): (f64, f64, f64)| {
        let more = 100.0 * (cleaning / baseline - 1.0);
        format!(
            "{name}: {speed:.0} MB/s; producer's p99 {baseline:.2} ms, meanwhile {cleaning:.2} ms ({more:+.0} %)"
        )
    };
    Ok(format!(
        "{:.1} × Apache Kafka's speed (goal 2), {:.2} × its p99 meanwhile (goal: p99 grows by 10 % at most)\n{}\n{}\n\
         warm-up, MB/s: Millrace {:.0?}, Apache Kafka {:.0?}",
        ours.0 / kafka.0,
        ours.2 / kafka.2,
        format_line("Millrace", ours),
        format_line("Apache Kafka", kafka),
        warm_ups[0],
        warm_ups[1],
    ))
}

/// Repeats the round until it is less than 5 % faster than the one before. Returns the speed of each.
fn warm_up(cluster: &Cluster, value_bytes: usize) -> Result<Vec<f64>> {
    let mut runs = Measurements::default();
    while !matches!(runs.megabytes_per_second[..], [.., before, last] if last < 1.05 * before) {
        let topic = format!("warming-{}", runs.megabytes_per_second.len());
        round(cluster, &topic, value_bytes, &mut runs)?;
    }
    Ok(runs.megabytes_per_second)
}

fn quantile(values: &mut [f64], share: f64) -> f64 {
    values.sort_by(f64::total_cmp);
    values[(values.len() as f64 * share) as usize]
}

/// Fills and syncs a log, and times its compaction from the policy change to the broker's log line.
fn round(cluster: &Cluster, topic: &str, value_bytes: usize, measurements: &mut Measurements) -> Result<()> {
    let (bootstrap, dir) = (
        cluster.bootstrap(),
        cluster.data_dir(broker(1))?.join(format!("{topic}-0")),
    );
    let mut leader = fill_topic(&bootstrap, topic, value_bytes)?;
    std::process::Command::new("sync").status()?;
    let before_bytes: u64 = file_sizes(&dir, ".log")?.iter().sum();

    measurements.baseline.extend(measure_latencies(&bootstrap, || {
        wait::sleep(BASELINE_DURATION);
        Ok(())
    })?);
    let words = [
        format!("partition={topic}-0 upto="),
        format!("cleaned log {topic}-0 "),
    ];
    let started = Instant::now();
    measurements.cleaning.extend(measure_latencies(&bootstrap, || {
        leader.alter_config(
            resource::TOPIC,
            topic,
            &[("cleanup.policy", ConfigOp::Set("compact"))],
        )?;
        wait::until("it is cleaned", TIMEOUT, || {
            let log = cluster.log(broker(1))?;
            ensure!(words.iter().any(|words| log.contains(words)), "not yet");
            Ok(())
        })
    })?);
    measurements
        .megabytes_per_second
        .push(before_bytes as f64 / 1e6 / started.elapsed().as_secs_f64());

    let after_bytes: u64 = file_sizes(&dir, ".log")?.iter().sum();
    ensure!(
        after_bytes < before_bytes / 2,
        "{before_bytes} bytes have become {after_bytes}"
    );
    leader.delete_topics(&[topic]).map(drop)
}

/// Fills a topic with keys that occur four times on average in random order, so nearly every batch is partly retained.
fn fill_topic(bootstrap: &str, topic: &str, value_bytes: usize) -> Result<Connection> {
    let new = NewTopic::new(topic, 1, 1).with("segment.bytes", "134217728");
    queries::create_topic(bootstrap, new.with("file.delete.delay.ms", "0"))?;
    let mut leader = queries::leader(bootstrap, topic, 0)?;
    let (value, record_bytes) = (vec![b'v'; value_bytes], value_bytes + 25);
    let mut batch = Batch::new(&vec![value.as_slice(); BATCH_BYTES / record_bytes]);
    for record in &mut batch.records {
        record.key = Some(b"key-000000000000".to_vec());
    }
    let mut bytes = batch.bytes();
    let positions: Vec<usize> = (0..bytes.len())
        .filter(|at| bytes[*at..].starts_with(b"key-"))
        .collect();
    let (keys, mut random) = ((LOG_BYTES / record_bytes / 4) as u64, 1_u64);
    for _ in 0..LOG_BYTES / BATCH_BYTES {
        for at in &positions {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            bytes[at + 4..at + 12].copy_from_slice(&((random >> 33) % keys).to_be_bytes());
        }
        bytes = with_length_and_crc(bytes);
        let produced = leader.produce(topic, 0, 1, &bytes)?;
        ensure!(produced.error == 0, "{produced:?}");
    }
    Ok(leader)
}

/// Measures acknowledgement latencies during `meanwhile`, from each record's due time, so queueing behind a slow
/// request counts.
fn measure_latencies(bootstrap: &str, meanwhile: impl FnOnce() -> Result<()>) -> Result<Vec<f64>> {
    let mut leader = queries::leader(bootstrap, "watched", 0)?;
    let (batch, stop) = (Batch::new(&[&[b'w'; 1_024]]).bytes(), AtomicBool::new(false));
    std::thread::scope(|scope| {
        let producer = scope.spawn(|| {
            let (mut due, mut elapsed) = (Instant::now(), Vec::new());
            while !stop.load(Ordering::Relaxed) {
                ensure!(leader.produce("watched", 0, -1, &batch)?.error == 0, "rejected");
                elapsed.push(due.elapsed().as_secs_f64() * 1e3);
                due += SEND_INTERVAL;
                wait::sleep(due.saturating_duration_since(Instant::now()));
            }
            Ok(elapsed)
        });
        let done = meanwhile();
        stop.store(true, Ordering::Relaxed);
        done.and(producer.join().map_err(|_| anyhow!("the producer panicked"))?)
    })
}
