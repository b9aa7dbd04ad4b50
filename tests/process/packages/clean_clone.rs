//! A clean clone: it builds, `millrace up` serves, also from a package and as installed by cargo, and `.ci/run` passes in time.
#![cfg(feature = "nightly")]

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::binaries::{binary, workspace};
use harness::cluster::ports;
use harness::process::Process;
use harness::raw::requests::NewTopic;
use harness::tools::kcat;
use harness::{queries, wait};

use crate::report::{Report, at_most};

/// Time limit for `.ci/run` with nothing built before, on two cores of a 2 GHz Xeon.
const CI_MAX: Duration = Duration::from_secs(40 * 60);

/// Size limit for the three release binaries together, which catches unnoticed growth. It is a tenth above their size
/// in the profile `release`, whose unoptimised crates trade size for build time.
const PROGRAMS_MAX: u64 = 130_000_000;

/// Runs the clean clone checks.
pub fn checks(report: &mut Report) {
    report.check("size of the programs", || {
        check_size(
            binary("millrace")?
                .parent()
                .context("the program has no folder")?,
        )
    });
    if !report.selects_any("clean") {
        return;
    }
    let dir = match clone() {
        Ok(dir) => dir,
        Err(error) => return report.check("clean clone", || Err(error)),
    };
    report.check("clean ci", || continuous_integration(dir.path()));
    report.check("clean up", || build_and_serve(dir.path()));
    report.check("clean package", || check_package(dir.path()));
    report.check("clean install", || check_install(dir.path()));
}

/// Clones the committed state into a temporary directory.
pub fn clone() -> Result<tempfile::TempDir> {
    let dir = tempfile::tempdir()?;
    let mut git = Command::new("git");
    git.args(["clone", "-q", "--no-hardlinks"])
        .arg(workspace())
        .arg(dir.path());
    ensure!(git.status()?.success(), "git clone failed");
    Ok(dir)
}

/// Builds a command without Cargo's environment variables, so that the clone builds as from a shell.
fn in_clone(program: &str, clone: &Path) -> Command {
    let mut command = Command::new(program);
    command.current_dir(clone);
    for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("CARGO") && name != "CARGO_HOME") {
        command.env_remove(name);
    }
    command
}

/// Runs `.ci/run` in a clone, with nothing built before.
pub fn continuous_integration(clone: &Path) -> Result<String> {
    let started = Instant::now();
    let mut command = in_clone(".ci/run", clone);
    // Use a separate target directory, so that nothing is prebuilt.
    let output = command.env("CARGO_TARGET_DIR", clone.join("target")).output()?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let stages: Vec<&str> = text
        .lines()
        .filter(|line| line.starts_with("── ") && line.ends_with(" s"))
        .collect();
    ensure!(
        output.status.success(),
        "{}\n{text}\n{}",
        output.status,
        String::from_utf8_lossy(&output.stderr)
    );
    let elapsed = started.elapsed();
    ensure!(
        elapsed <= CI_MAX,
        "{} s\n{}",
        elapsed.as_secs(),
        stages.join("\n")
    );
    Ok(format!("{} s\n{}", elapsed.as_secs(), stages.join("\n")))
}

/// Runs the named tests in an already built clone and returns those that passed.
pub fn passed_tests(clone: &Path, names: &[&str]) -> Result<BTreeSet<String>> {
    let output = in_clone(".ci/cargo", clone)
        .args([
            "test",
            "--workspace",
            "--lib",
            "--test=process",
            "--test=it",
            "--no-fail-fast",
            "--",
        ])
        .args(names)
        // Match `.ci/run`, because other values would rebuild everything.
        .env("RUSTC_WORKSPACE_WRAPPER", clone.join(".ci/clippy"))
        .env("MILLRACE_TEST_BINARIES", clone.join("target/debug"))
        .env("CARGO_TARGET_DIR", clone.join("target"))
        .output()?;
    let text = String::from_utf8_lossy(&output.stdout);
    let passed = text.lines().filter_map(|line| {
        let path = line.strip_prefix("test ")?.strip_suffix(" ... ok")?;
        path.rsplit("::").next().map(str::to_owned)
    });
    let passed: BTreeSet<String> = passed.collect();
    ensure!(output.status.success(), "{}\n{text}", output.status);
    Ok(passed)
}

fn build_and_serve(clone: &Path) -> Result<String> {
    let started = Instant::now();
    let built = in_clone("cargo", clone)
        .args(["build", "--release", "--quiet", "--package", "millrace"])
        .status()?;
    ensure!(built.success(), "cargo build --release failed");
    let built = started.elapsed().as_secs();
    let used = smoke_test("target/release/millrace", clone)?;
    Ok(format!("built in {built} s, {used}"))
}

fn check_size(dir: &Path) -> Result<String> {
    let mut size_bytes = 0;
    for name in ["millrace", "millrace-broker", "millrace-controller"] {
        size_bytes += dir.join(name).metadata()?.len();
    }
    at_most("bytes of programs", size_bytes, &PROGRAMS_MAX)?;
    Ok(format!("programs of {} MB", size_bytes / 1_000_000))
}

/// Checks that the archive from `deploy/package/make` works without the checkout.
fn check_package(clone: &Path) -> Result<String> {
    let elsewhere = tempfile::tempdir()?;
    let dir = elsewhere.path();
    let created = in_clone("deploy/package/make", clone).arg(dir).output()?;
    let output = String::from_utf8_lossy(&created.stdout).into_owned();
    ensure!(
        created.status.success(),
        "{output}{}",
        String::from_utf8_lossy(&created.stderr)
    );
    let archive = output.lines().find(|line| line.ends_with(".tar.gz"));
    let mut unpack = in_clone("tar", dir);
    unpack.args(["--strip-components=1", "-xzf", archive.context("no archive")?]);
    ensure!(unpack.status()?.success(), "the archive is broken");
    let size = check_size(&dir.join("bin"))?;
    let used = smoke_test("bin/millrace", dir)?;
    Ok(format!("{size}, {used}"))
}

/// `cargo install` without the name of a package.
fn check_install(clone: &Path) -> Result<String> {
    let elsewhere = tempfile::tempdir()?;
    let mut install = in_clone("cargo", elsewhere.path());
    // Reuse the clone's build.
    install.env("CARGO_TARGET_DIR", clone.join("target"));
    install.args(["install", "--quiet", "--locked", "--root", ".", "--git"]);
    let address = format!("file://{}", clone.display());
    ensure!(install.arg(address).status()?.success(), "cargo install failed");
    check_size(&elsewhere.path().join("bin"))?;
    smoke_test("bin/millrace", elsewhere.path())
}

/// Serves Kafka clients with `millrace up`, and has the same data after a restart.
fn smoke_test(program: &str, dir: &Path) -> Result<String> {
    let port = ports::consecutive(6)?;
    let up = |log: &str| {
        let mut command = in_clone(program, dir);
        command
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
