//! What this program does inside of the cluster: it is the client, and it kills and times where `kubectl` would be too slow.

use std::fs;
use std::io::{self, Read};
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use metadata::config::format_host_port;
use rustix::process::{Pid, Signal, kill_process};

use super::site::LIMIT;
use crate::access::{Access, Login};
use crate::load::{Load, Plan, trial};
use crate::{told, wait, watch};

/// The first argument that asks for it.
pub const NAME: &str = "in-pod";
/// Where the admin's name and password are, and whom to trust.
pub const LOGIN: &str = "/etc/login";
/// The line after which the drill may begin.
pub const BEGUN: &str = "begun";
/// 1 at the active controller, which has committed in its term.
pub const ACTIVE: &str = "kafka_controller_kafkacontroller_activecontrollercount";

const PARTITIONS: i32 = 6;

/// Does what the words say, and prints what came of it.
pub fn run(words: &[String]) -> ExitCode {
    let outcome = match words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["stay"] => loop {
            std::thread::park();
        },
        ["load", bootstrap, topic] => load(bootstrap, topic, PARTITIONS),
        ["wide", bootstrap, topic] => load(bootstrap, topic, 300),
        ["ballast", bootstrap, topic] => ballast(bootstrap, topic),
        ["kill", namespace, ref others @ ..] => kill(namespace, others),
        _ => Err(anyhow::anyhow!("{words:?} is nothing that runs in a pod")),
    };
    let code = ExitCode::from(u8::from(outcome.is_err()));
    println!("{}", outcome.unwrap_or_else(|error| format!("{error:#}")));
    code
}

/// As the admin.
fn access(bootstrap: &str) -> Result<Access> {
    let file = |name: &str| Path::new(LOGIN).join(name);
    Ok(
        Access::by_tls(bootstrap, &file("ca.crt")).logging_in(&Login::Password {
            mechanism: "SCRAM-SHA-512",
            user: fs::read_to_string(file("username"))?,
            password: fs::read_to_string(file("password"))?,
        }),
    )
}

/// Writes throughout a drill.
fn load(bootstrap: &str, topic: &str, partitions: i32) -> Result<String> {
    trial::during(&access(bootstrap)?, topic, partitions, during_the_drill)
}

/// The drill is over when the input ends.
fn during_the_drill() -> Result<()> {
    println!("{BEGUN}");
    io::stdin().read_to_end(&mut Vec::new())?;
    Ok(())
}

/// Writes half a gigabyte before a drill, so that a broker on an empty volume has something to copy.
fn ballast(bootstrap: &str, topic: &str) -> Result<String> {
    let access = access(bootstrap)?;
    told::create(&access, topic, PARTITIONS)?;
    let load = Load::start(Plan {
        records_per_second: 400,
        payload_bytes: 100_000,
        ..Plan::new(bootstrap, topic, PARTITIONS)
            .with_defaults()
            .by(&access)
    })?;
    load.wait_for_more(5_000, LIMIT)?;
    let record = load.finish()?;
    during_the_drill()?;
    Ok(format!(
        "ballast of 100 kB each: {}",
        trial::judged(&access, topic, PARTITIONS, record)?
    ))
}

/// SIGKILL for the controller of a namespace on this machine; the milliseconds until one of the others is active.
fn kill(namespace: &str, others: &[&str]) -> Result<String> {
    let found = fs::read_dir("/proc")?.flatten().find_map(|entry| {
        let line = fs::read_to_string(entry.path().join("cmdline")).ok()?;
        let variables = fs::read_to_string(entry.path().join("environ")).ok()?;
        let is_it =
            line.starts_with("millrace-controller\0") && variables.contains(&format!(".{namespace}.svc."));
        Pid::from_raw(entry.file_name().to_str()?.parse().ok()?).filter(|_| is_it)
    });
    let is_active = |host: &&str| {
        let scrape = watch::scrape(&format_host_port(host, 9404));
        scrape
            .and_then(|scrape| watch::value(&scrape.body, ACTIVE))
            .is_ok_and(|active| active == 1.0)
    };
    ensure!(!others.iter().any(is_active), "another one is active already");
    let began = Instant::now();
    kill_process(found.context("no controller runs on this machine")?, Signal::KILL)?;
    wait::until_equal("another is active", Duration::from_secs(30), true, || {
        Ok(others.iter().any(is_active))
    })?;
    Ok(began.elapsed().as_millis().to_string())
}
