//! The size of the programs and of their image, and `millrace up` outside the checkout. `.ci/nightly` also runs these checks
//! on the programs of `cargo install` and of the archive.
#![cfg(feature = "nightly")]

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::binaries::{binary, programs, workspace};
use harness::cluster::ports;
use harness::process::Process;
use harness::raw::requests::NewTopic;
use harness::tools::kcat;
use harness::{clients, queries, wait};
use tempfile::NamedTempFile;

use crate::measurement::Measurement;
use crate::report::Report;

/// Runs all checks.
pub fn checks(report: &mut Report) {
    report.measure("programs: size", sizes);
    report.check("programs: up", serve_and_restart);
}

fn sizes() -> Result<Measurement> {
    let mut programs_bytes = 0;
    for program in programs()? {
        programs_bytes += program.metadata()?.len();
    }
    let image_bytes = make_image("localhost/millrace:size", &programs()?)?
        .path()
        .metadata()?
        .len();
    Ok(Measurement::new("")
        .with("MB of the programs", programs_bytes as f64 / 1e6)
        .with("MB of the compressed image", image_bytes as f64 / 1e6))
}

/// Builds the archive of an image with these programs.
pub fn make_image(name: &str, programs: &[PathBuf]) -> Result<NamedTempFile> {
    let archive = NamedTempFile::new()?;
    let mut make = Command::new(workspace().join("deploy/image/make"));
    make.args(["--name", name, "--to"]).arg(archive.path());
    for program in programs {
        make.arg("--program").arg(program);
    }
    clients::run(make, &[])?;
    Ok(archive)
}

/// Serves Kafka clients with `millrace up`, and has the same data after a restart.
fn serve_and_restart() -> Result<String> {
    let home = tempfile::tempdir()?;
    let dir = home.path();
    let port = ports::consecutive(6)?;
    let up = |log: &str| {
        let mut command = Command::new(binary("millrace")?);
        command
            .current_dir(dir)
            .args(["up", "--port", &port.to_string()])
            .env("NO_COLOR", "1");
        Process::start(command, &dir.join(log))
    };
    let started = Instant::now();
    let mut process = up("first.log")?;
    let bootstrap = wait_for_bootstrap(&dir.join("first.log"), &mut process)?;
    let serving = started.elapsed().as_millis();
    queries::create_topic(&bootstrap, NewTopic::new("hello", 1, 3))?;
    kcat::produce(&bootstrap, "hello", "none", b"one\ntwo\n")?;
    ensure!(
        kcat::consume(&bootstrap, "hello", 0, 2)? == b"one\ntwo\n",
        "kcat read something else"
    );
    let status = process.interrupt(Duration::from_secs(40))?;
    ensure!(status.success(), "after Ctrl-C it ended with {status}");
    let mut again = up("second.log")?;
    let bootstrap = wait_for_bootstrap(&dir.join("second.log"), &mut again)?;
    queries::wait_for_full_isr(&bootstrap, "hello", Duration::from_secs(30))?;
    ensure!(
        kcat::consume(&bootstrap, "hello", 0, 2)? == b"one\ntwo\n",
        "the data is gone"
    );
    ensure!(
        again.interrupt(Duration::from_secs(40))?.success(),
        "the second end was not clean"
    );
    Ok(format!(
        "serving after {serving} ms, the same data after a restart"
    ))
}

/// The bootstrap address that `millrace up` prints once everything serves.
fn wait_for_bootstrap(log: &Path, process: &mut Process) -> Result<String> {
    wait::until("the bootstrap address", Duration::from_secs(60), || {
        if let Some(status) = process.exit_status() {
            anyhow::bail!("it ended: {status}\n{}", std::fs::read_to_string(log)?);
        }
        let text = std::fs::read_to_string(log)?;
        let words = text.split(|c: char| c.is_whitespace() || c == '`' || c == '\'');
        // The schema registry's addresses are such a list too, but they are URLs.
        let word = words
            .rev()
            .find(|word| word.starts_with("127.0.0.1:") && word.matches(',').count() >= 2);
        let word = word
            .with_context(|| format!("not yet in:\n{text}"))?
            .trim_end_matches(['.', ')']);
        queries::brokers(word.split(',').next().context("an address")?)?;
        Ok(word.to_owned())
    })
}
