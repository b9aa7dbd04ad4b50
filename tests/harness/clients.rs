//! Runs a client program, such as `millrace`, and returns its output.

use std::io::Write;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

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
