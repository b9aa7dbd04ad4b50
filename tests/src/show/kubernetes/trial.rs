//! A drill under the eyes of a client inside of the cluster, on a topic of its own.

use std::io::{BufRead, BufReader, Read};
use std::process::{Child, ChildStdout, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use anyhow::{Context, Result, ensure};

use super::in_pod::BEGUN;
use super::release::{Pod, Release};

/// A client that has begun.
pub struct Client {
    process: Child,
    says: BufReader<ChildStdout>,
}

impl Client {
    /// Starts `load` or `ballast` on another machine than `not_on`.
    pub fn start(release: &Release, kind: &str, not_on: &str) -> Result<Client> {
        static TOPICS: AtomicUsize = AtomicUsize::new(0);
        let (number, namespace) = (TOPICS.fetch_add(1, Ordering::Relaxed), &release.home.0);
        let there = release.client_on(|machine| machine != not_on)?;
        let mut command = release.clients.command(&format!(
            "{there} {kind} millrace.{namespace}.svc:9092 {kind}-{number}"
        ))?;
        let mut process = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()?;
        let says = BufReader::new(process.stdout.take().context("its output is piped")?);
        let (mut client, mut line) = (Client { process, says }, String::new());
        client.says.read_line(&mut line)?;
        ensure!(line.trim() == BEGUN, "the client does not begin: {line}");
        Ok(client)
    }

    /// Has it read everything back.
    pub fn verdict(mut self) -> Result<String> {
        drop(self.process.stdin.take());
        let mut said = String::new();
        self.says.read_to_string(&mut said)?;
        ensure!(self.process.wait()?.success(), "the client: {said}");
        Ok(said.trim().to_owned())
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        // It has ended already, unless the drill failed.
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}

/// Plays a drill on the pods as they are, until all are ready again. The load runs on another machine than `not_on`.
pub fn under_load(
    release: &Release,
    not_on: &str,
    drill: impl FnOnce(&[Pod]) -> Result<String>,
) -> Result<String> {
    let before = release.settled()?;
    let client = Client::start(release, "load", not_on)?;
    let began = Instant::now();
    let seen = drill(&before)?;
    release.settled()?;
    let took = began.elapsed().as_secs();
    Ok(format!("{seen}; all ready after {took} s\n{}", client.verdict()?))
}
