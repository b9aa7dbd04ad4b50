//! The part of this program that runs in a pod: it is the client, and it kills and times processes where `kubectl`
//! would be too slow.
#![cfg(feature = "nightly")]

use std::fs;
use std::io::{self, Read};
use std::net::TcpListener;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use config::format_host_port;
use harness::client_config::{ConnectionConfig, SaslCredentials};
use harness::tiered::{StoreFault, StoreProxy};
use harness::tools::librdkafka;
use harness::tools::load::{Load, LoadConfig, under_load};
use harness::{http_probe, wait};
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::{Offset, TopicPartitionList};
use rustix::process::{Pid, Signal, kill_process};

use super::kube_cluster::TIMEOUT;
use crate::diskless::scaling;

/// The first argument that selects this mode.
pub const NAME: &str = "in-pod";
/// The directory with the admin's name and password and the CA certificate.
pub const CREDENTIALS_DIR: &str = "/etc/login";
/// The line after which the drill may begin.
pub const STARTED: &str = "begun";
/// The gauge that is 1 on the active controller once it has committed in its term.
pub const ACTIVE: &str = "kafka_controller_kafkacontroller_activecontrollercount";

/// The ports of MinIO, and of the proxy in front of it.
pub const STORE_PORT: u16 = 9000;
pub const SLOW_STORE_PORT: u16 = 9001;

const PARTITIONS: i32 = 6;

/// Runs the subcommand in `args` and prints its result.
pub fn run(args: &[String]) -> ExitCode {
    let outcome = match args.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["stay"] => loop {
            std::thread::park();
        },
        ["load", bootstrap, topic] => load(bootstrap, topic, PARTITIONS),
        ["wide", bootstrap, topic] => load(bootstrap, topic, 300),
        ["latency", bootstrap, topic] => latency(bootstrap, topic),
        ["slow-store"] => slow_store(),
        ["ballast", bootstrap, topic] => ballast(bootstrap, topic),
        ["read-in-rack", bootstrap, topic, rack, count] => read_in_rack(bootstrap, topic, rack, count),
        ["kill", namespace, ref others @ ..] => kill(namespace, others),
        _ => Err(anyhow::anyhow!("{args:?} is nothing that runs in a pod")),
    };
    match outcome {
        Ok(result) => {
            println!("{result}");
            ExitCode::SUCCESS
        }
        Err(error) => {
            // A client's verdict is read from stdout, and a failed `kubectl exec` shows stderr.
            println!("{error:#}");
            eprintln!("{error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Returns a client configuration for the admin user.
fn admin_config(bootstrap: &str) -> Result<ConnectionConfig> {
    let file = |name: &str| Path::new(CREDENTIALS_DIR).join(name);
    Ok(
        ConnectionConfig::tls(bootstrap, &file("ca.crt")).with_sasl(&SaslCredentials::Password {
            mechanism: "SCRAM-SHA-512",
            user: fs::read_to_string(file("username"))?,
            password: fs::read_to_string(file("password"))?,
        }),
    )
}

/// Writes throughout a drill.
fn load(bootstrap: &str, topic: &str, partitions: i32) -> Result<String> {
    under_load::run(&admin_config(bootstrap)?, topic, partitions, wait_for_drill)
}

/// Measures the slowest acknowledgement of a drill on diskless topics. The output starts with its seconds.
fn latency(bootstrap: &str, topic: &str) -> Result<String> {
    let client_config = admin_config(bootstrap)?;
    let latencies = under_load::measure_latency(&client_config, topic, wait_for_drill)?;
    Ok(format!(
        "{} {}",
        latencies.during.as_secs_f64(),
        scaling::describe(&latencies)
    ))
}

/// Reads `count` records of partition 0 as a consumer with this `client.rack`.
fn read_in_rack(bootstrap: &str, topic: &str, rack: &str, count: &str) -> Result<String> {
    let mut config = librdkafka::config(&admin_config(bootstrap)?);
    let consumer: BaseConsumer = config.set("group.id", rack).set("client.rack", rack).create()?;
    let mut partitions = TopicPartitionList::new();
    partitions.add_partition_offset(topic, 0, Offset::Beginning)?;
    consumer.assign(&partitions)?;
    for _ in 0..count.parse::<usize>()? {
        consumer.poll(TIMEOUT).context("no record arrives")??;
    }
    Ok(format!("{count} records"))
}

/// Adds delays like S3's to the MinIO server in the same pod.
fn slow_store() -> Result<String> {
    let proxy = StoreProxy::serve(TcpListener::bind(("0.0.0.0", SLOW_STORE_PORT))?, STORE_PORT, Ok)?;
    proxy.inject(StoreFault::S3Latency, |_| true);
    loop {
        wait::sleep(Duration::from_secs(10));
        proxy.take_requests();
    }
}

/// Waits for the end of the drill, which closes stdin.
fn wait_for_drill() -> Result<()> {
    println!("{STARTED}");
    io::stdin().read_to_end(&mut Vec::new())?;
    Ok(())
}

/// Writes half a gigabyte before a drill, so that a broker on an empty volume has something to copy.
fn ballast(bootstrap: &str, topic: &str) -> Result<String> {
    let client_config = admin_config(bootstrap)?;
    librdkafka::create_topic(&client_config, topic, PARTITIONS)?;
    let load = Load::start(LoadConfig {
        records_per_second: 400,
        payload_bytes: 100_000,
        ..LoadConfig::new(bootstrap, topic, PARTITIONS)
            .with_defaults()
            .with_connection(&client_config)
    })?;
    load.wait_for_more(5_000, TIMEOUT)?;
    let record = load.finish()?;
    wait_for_drill()?;
    Ok(format!(
        "ballast of 100 kB each: {}",
        under_load::verify(&client_config, topic, PARTITIONS, record)?
    ))
}

/// Sends SIGKILL to the namespace's controller on this node, and returns the milliseconds until another is active.
fn kill(namespace: &str, others: &[&str]) -> Result<String> {
    let found = fs::read_dir("/proc")?.flatten().find_map(|entry| {
        let line = fs::read_to_string(entry.path().join("cmdline")).ok()?;
        let variables = fs::read_to_string(entry.path().join("environ")).ok()?;
        let matches =
            line.starts_with("millrace-controller\0") && variables.contains(&format!(".{namespace}.svc."));
        Pid::from_raw(entry.file_name().to_str()?.parse().ok()?).filter(|_| matches)
    });
    let is_active = |host: &&str| {
        let scrape = http_probe::scrape(&format_host_port(host, 9404));
        scrape
            .and_then(|scrape| http_probe::value(&scrape.body, ACTIVE))
            .is_ok_and(|active| active == 1.0)
    };
    ensure!(!others.iter().any(is_active), "another one is active already");
    let started = Instant::now();
    kill_process(found.context("no controller runs on this machine")?, Signal::KILL)?;
    wait::until_equal("another is active", Duration::from_secs(30), true, || {
        Ok(others.iter().any(is_active))
    })?;
    Ok(started.elapsed().as_millis().to_string())
}
