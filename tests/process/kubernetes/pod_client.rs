//! Runs a drill under load from an in-cluster client with its own topic.
#![cfg(feature = "nightly")]

use std::io::{BufRead, BufReader, Read};
use std::process::{Child, ChildStdout, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use anyhow::{Context, Result, ensure};

use super::in_pod::STARTED;
use super::release::{Pod, Release};

/// A running in-cluster client.
pub struct PodClient {
    process: Child,
    stdout: BufReader<ChildStdout>,
}

impl PodClient {
    /// Starts a client of [`super::in_pod`], such as `load`, on a node other than `not_on`.
    pub fn start(release: &Release, kind: &str, not_on: &str) -> Result<PodClient> {
        static TOPICS: AtomicUsize = AtomicUsize::new(0);
        let (number, namespace) = (TOPICS.fetch_add(1, Ordering::Relaxed), &release.namespace.0);
        let exec_prefix = release.client_on(|node| node != not_on)?;
        let mut command = release.clients.command(&format!(
            "{exec_prefix} {kind} millrace.{namespace}.svc:9092 {kind}-{number}"
        ))?;
        let mut process = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()?;
        let stdout = BufReader::new(process.stdout.take().context("its output is piped")?);
        let (mut client, mut line) = (PodClient { process, stdout }, String::new());
        client.stdout.read_line(&mut line)?;
        ensure!(line.trim() == STARTED, "the client does not begin: {line}");
        Ok(client)
    }

    /// Makes the client read everything back, and returns its verdict.
    pub fn verdict(mut self) -> Result<String> {
        drop(self.process.stdin.take());
        let mut output = String::new();
        self.stdout.read_to_string(&mut output)?;
        ensure!(self.process.wait()?.success(), "the client: {output}");
        Ok(output.trim().to_owned())
    }
}

impl Drop for PodClient {
    fn drop(&mut self) {
        // The client has exited already, unless the drill failed.
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}

/// Runs a drill on the current pods and waits until all are ready again. The load runs on a node other than `not_on`.
pub fn under_load(
    release: &Release,
    not_on: &str,
    drill: impl FnOnce(&[Pod]) -> Result<String>,
) -> Result<String> {
    let before = release.wait_until_ready()?;
    let client = PodClient::start(release, "load", not_on)?;
    let started = Instant::now();
    let seen = drill(&before)?;
    release.wait_until_ready()?;
    let elapsed = started.elapsed().as_secs();
    Ok(format!(
        "{seen}; all ready after {elapsed} s\n{}",
        client.verdict()?
    ))
}
