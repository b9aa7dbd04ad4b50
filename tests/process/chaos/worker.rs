//! A worker: a process that uses one client library in one role, and decides nothing itself.
//!
//! Its arguments are `BOOTSTRAP ROLE NAME TOPIC…`. The name is its client ID. It is also a producer's topic and transactional
//! ID, and a consumer's group. A producer reads commands from its standard input:
//!
//! | Command | Lines that the producer prints |
//! |---|---|
//! | none yet | `done` once it has started |
//! | `send PARTITION VALUE…` | for each record, at any later time: `acked VALUE OFFSET` or `failed VALUE KIND` |
//! | `begin`, `commit`, `abort` | `done` or `refused KIND` |
//!
//! A consumer prints `read TOPIC PARTITION OFFSET VALUE` before it commits that record, and `committed TOPIC PARTITION OFFSET`
//! afterwards. Any worker prints `error KIND` for other errors that reach the application, and exits if it cannot go on.
#![cfg(feature = "nightly")]

use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, bail};
use chrono::{DateTime, Utc};
use harness::tools::toolchains::{clients, go_program, node_program, python};
use harness::{apache_kafka, clients};

/// A client library.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Client {
    Java,
    Librdkafka,
    FranzGo,
    Sarama,
    KafkaJs,
    Aiokafka,
}

impl Client {
    pub const ALL: [Client; 6] = [
        Client::Java,
        Client::Librdkafka,
        Client::FranzGo,
        Client::Sarama,
        Client::KafkaJs,
        Client::Aiokafka,
    ];

    /// Returns the name in checks, topics and files.
    pub fn name(self) -> &'static str {
        match self {
            Client::Java => "java",
            Client::Librdkafka => "librdkafka",
            Client::FranzGo => "franz-go",
            Client::Sarama => "sarama",
            Client::KafkaJs => "kafkajs",
            Client::Aiokafka => "aiokafka",
        }
    }

    /// Installs or builds the worker, and returns the command that runs it.
    pub fn program(self) -> Result<Command> {
        let (program, argument) = match self {
            Client::Java => return java_program(),
            Client::KafkaJs => return node_program("worker.js"),
            Client::FranzGo | Client::Sarama => (go_program("go-workers")?, self.name().into()),
            Client::Librdkafka | Client::Aiokafka => {
                let script = format!("python/{}_worker.py", self.name());
                (python("workers")?, clients().join(script))
            }
        };
        let mut command = Command::new(program);
        command.arg(argument);
        Ok(command)
    }
}

/// Compiles the worker once, because it is started many times.
fn java_program() -> Result<Command> {
    let classes = apache_kafka::cache()?.join("java-worker");
    let class_path = format!("{}:{}/*", classes.display(), apache_kafka::jars()?.display());
    let mut javac = Command::new("javac");
    javac.args(["-proc:none", "-cp", &class_path, "-d"]).arg(&classes);
    javac.arg(clients().join("java/Worker.java"));
    clients::run(javac, &[])?;
    let mut java = Command::new("java");
    java.args(["-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]);
    java.args([
        "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
        "-cp",
        &class_path,
        "Worker",
    ]);
    Ok(java)
}

/// A log file whose lines start with the time, as those of the nodes do.
pub struct Log(File);

impl Log {
    /// Opens the file for appending.
    pub fn open(path: &Path) -> Result<Log> {
        Ok(Log(File::options().create(true).append(true).open(path)?))
    }

    /// Appends a line.
    pub fn write(&mut self, line: &str) -> Result<()> {
        let now = DateTime::<Utc>::from(SystemTime::now());
        Ok(self.0.write_all(format!("{now:?} {line}\n").as_bytes())?)
    }
}

/// A running worker, which is killed when this is dropped.
pub struct Worker {
    child: Child,
    commands: ChildStdin,
    lines: Receiver<String>,
    /// Has the commands, the lines and the client's own log.
    log: Log,
}

impl Worker {
    /// Starts `program` with more arguments.
    pub fn start(program: &Command, arguments: &[&str], log: &Path) -> Result<Worker> {
        let mut log = Log::open(log)?;
        log.write("start")?;
        let mut command = Command::new(program.get_program());
        command.args(program.get_args()).args(arguments);
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.stderr(log.0.try_clone()?).spawn()?;
        let output = BufReader::new(child.stdout.take().context("a piped output")?);
        let (sender, lines) = mpsc::channel();
        std::thread::spawn(move || {
            let mut printed = output.lines().map_while(Result::ok);
            printed.try_for_each(|line| sender.send(line).ok())
        });
        Ok(Worker {
            commands: child.stdin.take().context("a piped input")?,
            child,
            lines,
            log,
        })
    }

    /// Sends a command.
    pub fn command(&mut self, line: &str) -> Result<()> {
        // If the worker has exited, `next_line` fails after its last lines.
        let _ = self.commands.write_all(format!("{line}\n").as_bytes());
        self.log.write(&format!("> {line}"))
    }

    /// Returns the next line, if one comes in time. Fails after the last line of a worker that has exited.
    pub fn next_line(&mut self, timeout: Duration) -> Result<Option<String>> {
        match self.lines.recv_timeout(timeout) {
            Ok(line) => self.log.write(&format!("< {line}")).map(|()| Some(line)),
            Err(RecvTimeoutError::Timeout) => Ok(None),
            Err(RecvTimeoutError::Disconnected) => bail!("the worker has exited"),
        }
    }

    /// Sends SIGKILL.
    pub fn kill(&mut self) {
        // An error means that it has exited already.
        let _ = self.child.kill();
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.kill();
        let _ = self.child.wait();
    }
}
