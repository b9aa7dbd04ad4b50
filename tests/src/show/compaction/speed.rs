//! How fast a log is cleaned, and what a producer to another topic notices of it: here and in Apache Kafka, by turns.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, ensure};

use crate::cases::compaction::{eager, sizes};
use crate::cluster::{Cluster, Role, broker};
use crate::kafka::AS_IN_PRODUCTION;
use crate::raw::Connection;
use crate::raw::admin::{Operation, resource};
use crate::raw::batch::{Batch, sealed};
use crate::raw::requests::NewTopic;
use crate::show::Board;
use crate::{ask, wait};

const LIMIT: Duration = Duration::from_secs(300);
/// After one that warms up.
const ROUNDS: usize = 3;
const LOG_BYTES: usize = 768 << 20;
const BATCH_BYTES: usize = 64 << 10;
/// Of the producer that watches, which sends 1 KiB at a time.
const PACE: Duration = Duration::from_millis(1);
const QUIET: Duration = Duration::from_secs(3);

/// What the rounds of one system add up to.
#[derive(Default)]
struct Seen {
    megabytes_per_second: Vec<f64>,
    /// Milliseconds to each acknowledgement.
    quiet: Vec<f64>,
    cleaning: Vec<f64>,
}

pub(super) fn rows(board: &mut Board) {
    for value_bytes in [1_024, 100] {
        board.row(&format!("speed, values of {value_bytes} B"), || {
            beside(value_bytes)
        });
    }
}

fn beside(value_bytes: usize) -> Result<String> {
    let kafka = eager().apache_kafka();
    let kafka = kafka.environment(Role::Broker, "_JAVA_OPTIONS", AS_IN_PRODUCTION);
    let both = [eager().start()?, kafka.start()?];
    let mut seen = [Seen::default(), Seen::default()];
    for cluster in &both {
        ask::create(&cluster.bootstrap(), NewTopic::new("watched", 1, 1))?;
        round(cluster, "warming", value_bytes, &mut Seen::default())?;
    }
    for number in 0..ROUNDS {
        for at in [number % 2, 1 - number % 2] {
            round(&both[at], &format!("round-{number}"), value_bytes, &mut seen[at])?;
        }
    }
    let [ours, kafka] = seen.map(|mut seen| {
        let speed = quantile(&mut seen.megabytes_per_second, 0.5);
        (
            speed,
            quantile(&mut seen.quiet, 0.99),
            quantile(&mut seen.cleaning, 0.99),
        )
    });
    let told = |name: &str, (speed, quiet, cleaning): (f64, f64, f64)| {
        let more = 100.0 * (cleaning / quiet - 1.0);
        format!(
            "{name}: {speed:.0} MB/s; producer's p99 {quiet:.2} ms, meanwhile {cleaning:.2} ms ({more:+.0} %)"
        )
    };
    Ok(format!(
        "{:.1} × Apache Kafka's speed (goal 2), {:.2} × its p99 meanwhile (goal: p99 grows by 10 % at most)\n{}\n{}",
        ours.0 / kafka.0,
        ours.2 / kafka.2,
        told("Millrace", ours),
        told("Apache Kafka", kafka)
    ))
}

fn quantile(values: &mut [f64], share: f64) -> f64 {
    values.sort_by(f64::total_cmp);
    values[(values.len() as f64 * share) as usize]
}

/// Fills a log, writes it to the disk, and times its cleaning from the change of its policy to the broker's word.
fn round(cluster: &Cluster, topic: &str, value_bytes: usize, seen: &mut Seen) -> Result<()> {
    let (bootstrap, folder) = (
        cluster.bootstrap(),
        cluster.data(broker(1))?.join(format!("{topic}-0")),
    );
    let mut leader = filled(&bootstrap, topic, value_bytes)?;
    std::process::Command::new("sync").status()?;
    let before_bytes: u64 = sizes(&folder, ".log")?.iter().sum();

    seen.quiet.extend(watched(&bootstrap, || {
        wait::pass(QUIET);
        Ok(())
    })?);
    let words = [
        format!("partition={topic}-0 upto="),
        format!("cleaned log {topic}-0 "),
    ];
    let began = Instant::now();
    seen.cleaning.extend(watched(&bootstrap, || {
        leader.alter_config(
            resource::TOPIC,
            topic,
            &[("cleanup.policy", Operation::Set("compact"))],
        )?;
        wait::until("it is cleaned", LIMIT, || {
            let log = cluster.log(broker(1))?;
            ensure!(words.iter().any(|words| log.contains(words)), "not yet");
            Ok(())
        })
    })?);
    seen.megabytes_per_second
        .push(before_bytes as f64 / 1e6 / began.elapsed().as_secs_f64());

    let after_bytes: u64 = sizes(&folder, ".log")?.iter().sum();
    ensure!(
        after_bytes < before_bytes / 2,
        "{before_bytes} bytes have become {after_bytes}"
    );
    leader.delete_topics(&[topic]).map(drop)
}

/// Keys come four times on average, in no order, so that a part of nearly every batch stays.
fn filled(bootstrap: &str, topic: &str, value_bytes: usize) -> Result<Connection> {
    let new = NewTopic::new(topic, 1, 1).with("segment.bytes", "134217728");
    ask::create(bootstrap, new.with("file.delete.delay.ms", "0"))?;
    let mut leader = ask::leader(bootstrap, topic, 0)?;
    let (value, record_bytes) = (vec![b'v'; value_bytes], value_bytes + 25);
    let mut batch = Batch::of(&vec![value.as_slice(); BATCH_BYTES / record_bytes]);
    for record in &mut batch.records {
        record.key = Some(b"key-000000000000".to_vec());
    }
    let mut bytes = batch.bytes();
    let places: Vec<usize> = (0..bytes.len())
        .filter(|at| bytes[*at..].starts_with(b"key-"))
        .collect();
    let (keys, mut drawn) = ((LOG_BYTES / record_bytes / 4) as u64, 1_u64);
    for _ in 0..LOG_BYTES / BATCH_BYTES {
        for at in &places {
            drawn = drawn.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            bytes[at + 4..at + 12].copy_from_slice(&((drawn >> 33) % keys).to_be_bytes());
        }
        bytes = sealed(bytes);
        let produced = leader.produce(topic, 0, 1, &bytes)?;
        ensure!(produced.error == 0, "{produced:?}");
    }
    Ok(leader)
}

/// How long each acknowledgement took meanwhile, from when its record was due: one that waits behind a slow one counts.
fn watched(bootstrap: &str, meanwhile: impl FnOnce() -> Result<()>) -> Result<Vec<f64>> {
    let mut leader = ask::leader(bootstrap, "watched", 0)?;
    let (batch, is_over) = (Batch::of(&[&[b'w'; 1_024]]).bytes(), AtomicBool::new(false));
    std::thread::scope(|scope| {
        let producer = scope.spawn(|| {
            let (mut due, mut took) = (Instant::now(), Vec::new());
            while !is_over.load(Ordering::Relaxed) {
                ensure!(leader.produce("watched", 0, -1, &batch)?.error == 0, "refused");
                took.push(due.elapsed().as_secs_f64() * 1e3);
                due += PACE;
                wait::pass(due.saturating_duration_since(Instant::now()));
            }
            Ok(took)
        });
        let done = meanwhile();
        is_over.store(true, Ordering::Relaxed);
        done.and(producer.join().map_err(|_| anyhow!("the producer panicked"))?)
    })
}
