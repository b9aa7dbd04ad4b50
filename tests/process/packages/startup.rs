//! The time from the start of a combined node to its first acknowledged record, and its memory then.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use harness::cluster::ports;
use harness::process::Process;
use harness::{apache_kafka, clients, wait};

use super::exercises::{self, System as _};
use super::image_exercises::ApacheKafka;
use super::podman::{Image, podman};
use crate::report::at_most;

const TIMEOUT: Duration = Duration::from_secs(120);
const ROUNDS: usize = 3;
const MIB: f64 = (1 << 20) as f64;

struct Startup {
    seconds: f64,
    /// What `docker stats` shows. Kafka runs without a container, so its figure is its anonymous memory.
    used_mib: f64,
    /// The proportional set size, which also counts the pages of the programs that the page cache holds.
    mapped_mib: f64,
}

pub fn compare(image: &Image) -> Result<String> {
    let ours = median(|| start_container(image))?;
    let kafka = median(start_kafka)?;
    let line = |what: &str, figure: fn(&Startup) -> f64| {
        let ratio = figure(&kafka) / figure(&ours);
        format!(
            "{:.2} {what}; Kafka: {:.2}, which is {ratio:.1} times as much",
            figure(&ours),
            figure(&kafka)
        )
    };
    let summary = [
        line("s to the first record", |startup| startup.seconds),
        line("MiB used", |startup| startup.used_mib),
        line("MiB with the programs' pages", |startup| startup.mapped_mib),
    ]
    .join("\n");
    at_most("seconds", ours.seconds, &1.0).with_context(|| summary.clone())?;
    at_most("MiB", ours.used_mib, &40.0).with_context(|| summary.clone())?;
    Ok(summary)
}

/// The first start only fills the page cache.
fn median(start: impl Fn() -> Result<Startup>) -> Result<Startup> {
    start()?;
    let mut rounds = (0..ROUNDS).map(|_| start()).collect::<Result<Vec<_>>>()?;
    rounds.sort_by(|one, other| one.seconds.total_cmp(&other.seconds));
    Ok(rounds.swap_remove(ROUNDS / 2))
}

/// Returns the clients' address, and the keys that both systems get.
fn configuration() -> Result<(String, Vec<(&'static str, String)>)> {
    let clients = format!("127.0.0.1:{}", ports::free()?);
    let controller = format!("127.0.0.1:{}", ports::free()?);
    let keys = vec![
        ("node.id", "1".to_owned()),
        ("process.roles", "broker,controller".to_owned()),
        (
            "listeners",
            format!("PLAINTEXT://{clients},CONTROLLER://{controller}"),
        ),
        ("controller.listener.names", "CONTROLLER".to_owned()),
        ("controller.quorum.voters", format!("1@{controller}")),
    ];
    Ok((clients, keys))
}

fn start_container(image: &Image) -> Result<Startup> {
    let (address, keys) = configuration()?;
    let variables = Vec::from_iter(
        exercises::variables(&keys)
            .iter()
            .map(|(name, value)| format!("--env={name}={value}")),
    );
    let mut create = vec!["create", "--network=host"];
    create.extend(variables.iter().map(String::as_str));
    create.push(&image.name);
    let container = podman(&create)?;

    let started = Instant::now();
    podman(&["start", &container])?;
    let seconds = first_record(&address, started)?;

    let pids = podman(&["top", &container, "hpid"])?;
    let pids: Vec<u32> = pids.lines().filter_map(|line| line.trim().parse().ok()).collect();
    let mapped_mib = mapped_mib(&pids)?;
    let used_bytes: f64 = podman(&[
        "stats",
        "--no-stream",
        "--format={{.ContainerStats.MemUsage}}",
        &container,
    ])?
    .parse()?;
    podman(&["rm", "--force", &container])?;
    Ok(Startup {
        seconds,
        used_mib: used_bytes / MIB,
        mapped_mib,
    })
}

/// Formats the directory first, as Kafka's image does.
fn start_kafka() -> Result<Startup> {
    let (address, keys) = configuration()?;
    let dir = tempfile::tempdir()?;
    apache_kafka::jars()?;

    let started = Instant::now();
    let node = Process::start(ApacheKafka.node(keys, dir.path())?, &dir.path().join("log"))?;
    Ok(Startup {
        seconds: first_record(&address, started)?,
        used_mib: node.stats()?.anonymous_bytes as f64 / MIB,
        mapped_mib: mapped_mib(&[node.id()])?,
    })
}

fn first_record(address: &str, started: Instant) -> Result<f64> {
    wait::until("the broker listens", TIMEOUT, || {
        Ok(std::net::TcpStream::connect(address)?)
    })?;
    for line in [
        "topic create first --if-not-exists",
        "produce first --value hello",
    ] {
        wait::until(line, TIMEOUT, || clients::millrace(address, line))?;
    }
    Ok(started.elapsed().as_secs_f64())
}

fn mapped_mib(pids: &[u32]) -> Result<f64> {
    let sizes = pids.iter().map(|pid| host::Process::from_pid(*pid).pss_bytes());
    let bytes = sizes
        .sum::<Option<u64>>()
        .filter(|bytes| *bytes > 0)
        .context("a process has exited")?;
    Ok(bytes as f64 / MIB)
}
