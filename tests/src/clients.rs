//! Stock clients as their users run them: kcat, an old librdkafka.

use std::io::Write;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::client_config::ConnectionConfig;

/// Runs a client with `input` and returns its stdout. On failure the error includes its stderr.
pub fn run(mut command: Command, input: &[u8]) -> Result<Vec<u8>> {
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command.spawn().with_context(|| format!("start {command:?}"))?;
    let mut stdin = child.stdin.take().context("its input is piped")?;
    let input = input.to_vec();
    let writer = std::thread::spawn(move || stdin.write_all(&input));
    let output = child.wait_with_output()?;
    writer
        .join()
        .map_err(|_| anyhow::anyhow!("the writer panicked"))??;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "{command:?}: {}\n{stderr}",
        output.status
    );
    Ok(output.stdout)
}

/// Builds a `millrace` command from a line of arguments.
pub fn millrace_command(bootstrap: &str, line: &str) -> Result<Command> {
    let mut command = Command::new(crate::binaries::binary("millrace")?);
    command.args(line.split(' ')).env("MILLRACE_BOOTSTRAP", bootstrap);
    Ok(command)
}

/// Runs `millrace` and returns its stdout.
pub fn millrace(bootstrap: &str, line: &str) -> Result<String> {
    Ok(String::from_utf8(run(millrace_command(bootstrap, line)?, &[])?)?)
}

/// Builds a kcat command with these connection settings and a one-minute timeout.
pub fn kcat(client_config: &ConnectionConfig) -> Command {
    let mut command = Command::new("timeout");
    command.args(["60", "kcat"]);
    for (key, value) in client_config.librdkafka_settings() {
        command.args(["-X", &format!("{key}={value}")]);
    }
    command
}

/// Produces one record for each line of `lines`, compressed with `codec`, acks=all.
pub fn kcat_produce(
    client_config: impl Into<ConnectionConfig>,
    topic: &str,
    codec: &str,
    lines: &[u8],
) -> Result<()> {
    let mut command = kcat(&client_config.into());
    command.args(["-P", "-t", topic, "-p", "0", "-z", codec, "-X", "acks=all"]);
    command.args(["-X", "message.timeout.ms=30000"]);
    run(command, lines).map(drop)
}

/// Reads `count` records from `offset` of partition 0, a line each.
pub fn kcat_consume(
    client_config: impl Into<ConnectionConfig>,
    topic: &str,
    offset: i64,
    count: usize,
) -> Result<Vec<u8>> {
    let mut command = kcat(&client_config.into());
    command.args(["-C", "-q", "-t", topic, "-p", "0", "-o", &offset.to_string()]);
    command.args(["-c", &count.to_string(), "-X", "check.crcs=true"]);
    run(command, &[])
}
