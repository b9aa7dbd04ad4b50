//! Runs the manual's examples with the real modules of Testcontainers, against a podman service of their own.
#![cfg(feature = "nightly")]

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::binaries::{binary, workspace};
use harness::process::Process;
use harness::{apache_kafka, clients, wait};

use super::podman::Image;

/// Runs while an example's container is up, with its address as `$1`.
const ROUND_TRIP: &str = r#"
    export MILLRACE_BOOTSTRAP="$1"
    "$MILLRACE" topic create trip && "$MILLRACE" produce trip --value returned &&
        "$MILLRACE" consume trip --group trip --from-beginning --max-messages 1 --timeout 30"#;

pub fn java(image: &Image) -> Result<String> {
    let jars = apache_kafka::cache()?.join("testcontainers/java");
    apache_kafka::fetch_project("tests/process/pom.xml", &jars, &["-Ptestcontainers"])?;
    let source = jars.join("Example.java");
    let round_trip = "try { new ProcessBuilder(\"sh\", \"-c\", System.getenv(\"ROUND_TRIP\"), \"sh\", ADDRESS)\
        .inheritIO().start().waitFor(); } catch (Exception error) { throw new RuntimeException(error); }";
    write_example(image, "java", "System.out.println(", round_trip, &source)?;
    run(apache_kafka::java(&jars, &source.to_string_lossy(), "256m"))
}

pub fn python(image: &Image) -> Result<String> {
    let dir = apache_kafka::cache()?.join("testcontainers/python");
    let mut install = Command::new("sh");
    install.args([
        "-c",
        r#"python3 -m venv "$0" && "$0/bin/pip" install -q testcontainers==4.15.0 packaging"#,
    ]);
    install.arg(&dir);
    clients::run(install, b"")?;
    let source = dir.join("example.py");
    let round_trip =
        "import os, subprocess; subprocess.run(['sh', '-c', os.environ['ROUND_TRIP'], 'sh', ADDRESS])";
    write_example(image, "python", "print(", round_trip, &source)?;
    let mut python = Command::new(dir.join("bin/python"));
    python.arg(source);
    run(python)
}

pub fn node(image: &Image) -> Result<String> {
    let dir = apache_kafka::cache()?.join("testcontainers/node");
    let mut install = Command::new("npm");
    install.args([
        "install",
        "--silent",
        "--no-audit",
        "--no-fund",
        "@testcontainers/kafka@11",
        "--prefix",
    ]);
    install.arg(&dir);
    clients::run(install, b"")?;
    let source = dir.join("example.mjs");
    let round_trip = "(await import('node:child_process'))\
        .spawnSync('sh', ['-c', process.env.ROUND_TRIP, 'sh', ADDRESS], { stdio: 'inherit' });";
    write_example(image, "js", "console.log(", round_trip, &source)?;
    let mut node = Command::new("node");
    node.arg(source);
    run(node)
}

/// Replaces the line that prints the address with `round_trip`, where `ADDRESS` stands for the printed expression.
fn write_example(image: &Image, language: &str, print: &str, round_trip: &str, path: &Path) -> Result<()> {
    let page = std::fs::read_to_string(workspace().join("deploy/docs/start/containers.md"))?;
    let example = page
        .split("```")
        .find_map(|block| block.strip_prefix(&format!("{language}\n")));
    let (before, rest) = example
        .and_then(|text| text.split_once(print))
        .context("the manual has no such example")?;
    let (arguments, after) = rest.split_once('\n').unwrap_or((rest, ""));
    let address = arguments
        .trim_end_matches(';')
        .strip_suffix(')')
        .context("the call has several lines")?;
    let source = format!("{before}{}\n{after}", round_trip.replace("ADDRESS", address));
    let manual_image = concat!("localhost/millrace-dev:", env!("CARGO_PKG_VERSION"));
    ensure!(
        source.contains(manual_image),
        "the example does not use {manual_image}"
    );
    Ok(std::fs::write(path, source.replace(manual_image, &image.name))?)
}

fn run(mut example: Command) -> Result<String> {
    let dir = tempfile::tempdir()?;
    let socket = dir.path().join("podman.sock");
    let url = format!("unix://{}", socket.display());
    let mut service = Command::new("podman");
    service.args(["system", "service", "--time=0", &url]);
    let _service = Process::start(service, &dir.path().join("log"))?;
    wait::until_equal("podman's socket exists", Duration::from_secs(30), true, || {
        Ok(socket.exists())
    })?;
    example
        .env("DOCKER_HOST", url)
        // The modules would pull the image that removes leftover containers.
        .env("TESTCONTAINERS_RYUK_DISABLED", "true")
        .env("TESTCONTAINERS_CHECKS_DISABLE", "true")
        .env("TESTCONTAINERS_HOST_OVERRIDE", "127.0.0.1")
        .env("TESTCONTAINERS_CONNECTION_MODE", "docker_host")
        .env("ROUND_TRIP", ROUND_TRIP)
        .env("MILLRACE", binary("millrace")?);
    let output = example.output()?;
    let text = apache_kafka::combined_output(&output);
    ensure!(
        output.status.success() && text.lines().any(|line| line == "returned"),
        "{text}"
    );
    Ok("the module has started the image, and a consumer group has read a record".to_owned())
}
