//! Runs short and long-running CLI commands as a user would.
#![allow(
    clippy::unwrap_used,
    reason = "these functions are parts of tests, and fail as tests do"
)]

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::ops::Range;
use std::process::{Child, ChildStdout, Command, Stdio};

use crate::binaries::binary;
use crate::clients::{self, millrace, millrace_command};
use crate::cluster::{Cluster, ClusterBuilder};
use crate::raw::requests::NewTopic;
use crate::{TIMEOUT, queries, wait};

/// Returns a builder for `count` brokers with no initial rebalance delay.
pub fn brokers(count: u32) -> ClusterBuilder {
    (Cluster::builder().brokers(count))
        .set("offsets.topic.replication.factor", count)
        .set("offsets.topic.num.partitions", 1)
        .set("group.initial.rebalance.delay.ms", 0)
}

/// Starts one broker with a topic `t`. Partition `i` holds the numbers below `counts[i]`.
pub fn cluster_with_records(counts: &[u32]) -> Cluster {
    let cluster = brokers(1).start().unwrap();
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new("t", counts.len().try_into().unwrap(), 1),
    )
    .unwrap();
    for (partition, count) in counts.iter().enumerate() {
        run_with_input(
            &cluster,
            &format!("produce t --partition {partition}"),
            numbers(0..*count),
        )
        .success();
    }
    cluster
}

/// Returns these numbers, a line each.
pub fn numbers(range: Range<u32>) -> String {
    range.map(|number| number.to_string() + "\n").collect()
}

/// The exit code and output of a command.
#[derive(Debug)]
pub struct CommandOutput {
    pub code: Option<i32>,
    out: String,
    pub err: String,
}

impl CommandOutput {
    /// Asserts success and returns stdout.
    #[track_caller]
    pub fn success(self) -> String {
        self.expect_exit(0, "")
    }

    /// Asserts the exit code and that stderr contains `message`, and returns stdout.
    #[track_caller]
    pub fn expect_exit(self, code: i32, message: &str) -> String {
        assert!(
            self.code == Some(code) && self.err.contains(message),
            "{:?}: {}",
            self.code,
            self.err
        );
        self.out
    }
}

/// Runs `millrace` with a line of arguments.
pub fn run(cluster: &Cluster, line: &str) -> CommandOutput {
    run_with_input(cluster, line, "")
}

/// Like `run`, with this standard input.
pub fn run_with_input(cluster: &Cluster, line: &str, input: impl AsRef<[u8]>) -> CommandOutput {
    let mut running = RunningCommand::spawn(&cluster.bootstrap(), line);
    running.write_stdin(input);
    running.finish()
}

/// A command that is still running.
pub struct RunningCommand {
    child: Child,
    out: BufReader<ChildStdout>,
}

impl RunningCommand {
    pub fn spawn(bootstrap: &str, line: &str) -> Self {
        let mut command = millrace_command(bootstrap, line).unwrap();
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let out = BufReader::new(child.stdout.take().unwrap());
        Self { child, out }
    }

    pub fn write_stdin(&mut self, input: impl AsRef<[u8]>) {
        // If the command has exited, its stderr explains why.
        let _ = self.child.stdin.as_mut().unwrap().write_all(input.as_ref());
    }

    /// Reads the next `count` lines of stdout.
    #[track_caller]
    pub fn lines(&mut self, count: usize) -> String {
        let mut text = String::new();
        for _ in 0..count {
            assert!(self.out.read_line(&mut text).unwrap() > 0, "{:?}", self.finish());
        }
        text
    }

    /// Sends SIGINT, as Ctrl-C does.
    pub fn interrupt(&self) {
        let status = Command::new("kill")
            .args(["-INT", &self.child.id().to_string()])
            .status();
        assert!(status.unwrap().success());
    }

    /// Closes stdin and waits for the exit.
    pub fn finish(&mut self) -> CommandOutput {
        drop(self.child.stdin.take());
        let (mut out, mut err) = (Vec::new(), String::new());
        self.out.read_to_end(&mut out).unwrap();
        self.child
            .stderr
            .take()
            .unwrap()
            .read_to_string(&mut err)
            .unwrap();
        CommandOutput {
            code: self.child.wait().unwrap().code(),
            out: String::from_utf8_lossy(&out).into(),
            err,
        }
    }
}

impl Drop for RunningCommand {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Waits until `millrace consume` reads exactly these committed values from `orders`, a line each.
#[track_caller]
pub fn wait_for_values(cluster: &Cluster, expected: &str) {
    let line = "consume orders --from-beginning --exit-at-end --isolation read_committed";
    let read = || millrace(&cluster.bootstrap(), line);
    wait::until_equal("the values of orders", TIMEOUT, expected.to_owned(), read).unwrap();
}

/// Runs a command whose arguments may have spaces. Asserts success and returns stdout.
#[track_caller]
pub fn millrace_with_input(bootstrap: &str, arguments: &[&str], input: &[u8]) -> String {
    let mut command = Command::new(binary("millrace").unwrap());
    command.args(arguments).env("MILLRACE_BOOTSTRAP", bootstrap);
    String::from_utf8(clients::run(command, input).unwrap()).unwrap()
}

/// Repeats a command until its stdout or stderr has `part`, whatever its exit code. Returns both.
#[track_caller]
pub fn wait_for_output(cluster: &Cluster, line: &str, part: &str) -> String {
    let poll = || {
        let output = millrace_command(&cluster.bootstrap(), line)?.output()?;
        let text = String::from_utf8([output.stdout, output.stderr].concat())?;
        anyhow::ensure!(text.contains(part), "no {part:?} in:\n{text}");
        Ok(text)
    };
    wait::until(line, TIMEOUT, poll).unwrap()
}
