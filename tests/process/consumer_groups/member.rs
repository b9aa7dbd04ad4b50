//! Group members as processes, one program for each client library.
//!
//! Every program takes the arguments `BOOTSTRAP TOPIC GROUP classic|consumer NAME DIR`. It uses `NAME` as its client id,
//! appends to the event file in `DIR`, and leaves the group when the file `DIR/NAME.leave` appears. With the classic
//! protocol all of them use the range assignor, because the members of a classic group need one in common.
#![cfg(feature = "nightly")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, bail};
use harness::process::Process;
use harness::raw::consumer_groups::{CLASSIC_MEMBER, CONSUMER_MEMBER};
use harness::tools::{kafka, toolchains};

use super::events::EventWriter;
use super::librdkafka_member;

pub const TOPIC: &str = "orders";
pub const GROUP: &str = "readers";

/// Lines of a client's log that a failure shows.
const TAIL_LINES: usize = 8;

/// A client library.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Client {
    Java,
    Librdkafka,
    FranzGo,
}

impl Client {
    pub const ALL: [Client; 3] = [Client::Java, Client::Librdkafka, Client::FranzGo];

    /// Returns the command of the member program, which it builds if needed.
    pub fn command(self) -> Result<Command> {
        Ok(match self {
            Client::Java => java_program("Member.java")?,
            Client::Librdkafka => {
                let mut command = Command::new(std::env::current_exe()?);
                command.arg(librdkafka_member::NAME);
                command
            }
            Client::FranzGo => Command::new(toolchains::go_program("go-member")?),
        })
    }
}

/// `group.protocol`
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    Classic,
    Consumer,
}

impl Protocol {
    /// Returns the config value, which is also the name of the group type.
    pub fn name(self) -> &'static str {
        match self {
            Protocol::Classic => "classic",
            Protocol::Consumer => "consumer",
        }
    }

    /// Returns the `member_type` in ConsumerGroupDescribe.
    pub fn member_type(self) -> i8 {
        match self {
            Protocol::Classic => CLASSIC_MEMBER,
            Protocol::Consumer => CONSUMER_MEMBER,
        }
    }
}

/// A running member. Dropping it kills the process.
pub struct MemberProcess {
    pub name: String,
    pub protocol: Protocol,
    pub is_paused: bool,
    process: Process,
    dir: PathBuf,
}

impl MemberProcess {
    pub fn start(
        client: Client,
        protocol: Protocol,
        name: &str,
        bootstrap: &str,
        dir: &Path,
    ) -> Result<MemberProcess> {
        let mut command = client.command()?;
        command
            .args([bootstrap, TOPIC, GROUP, protocol.name(), name])
            .arg(dir);
        Ok(MemberProcess {
            name: name.to_owned(),
            protocol,
            is_paused: false,
            process: Process::start(command, &dir.join(format!("{name}.log")))?,
            dir: dir.to_owned(),
        })
    }

    pub fn kill(mut self) -> Result<()> {
        self.process.kill()?;
        self.report_stop()
    }

    pub fn pause(&mut self) -> Result<()> {
        self.process.pause()?;
        self.is_paused = true;
        self.report_stop()
    }

    pub fn resume(&mut self) -> Result<()> {
        self.is_paused = false;
        self.process.resume()
    }

    /// Tells the member to close its consumer and exit.
    pub fn request_leave(&self) -> Result<()> {
        Ok(fs::write(self.dir.join(format!("{}.leave", self.name)), "")?)
    }

    /// Fails unless the process has ended with success.
    pub fn expect_clean_exit(&mut self) -> Result<()> {
        match self.process.exit_status() {
            Some(status) if status.success() => Ok(()),
            Some(status) => bail!("it ended with {status}\n{}", self.log_tail()),
            None => bail!("it is still running\n{}", self.log_tail()),
        }
    }

    pub fn expect_running(&mut self) -> Result<()> {
        match self.process.exit_status() {
            Some(status) => bail!("{} ended with {status}", self.name),
            None => Ok(()),
        }
    }

    pub fn log_tail(&self) -> String {
        log_tail(&self.dir.join(format!("{}.log", self.name)))
    }

    /// The process has stopped by now, so none of its earlier events can follow this one.
    fn report_stop(&self) -> Result<()> {
        EventWriter::open(&self.dir, &self.name)?.write("stopped", 0)
    }
}

/// Returns the command of a Java program in this module's directory.
pub fn java_program(file: &str) -> Result<Command> {
    let mut command = kafka::application(&format!("process/consumer_groups/{file}"), &[])?;
    // In a run this short, the optimizing JIT costs more than it gains.
    command.env("JDK_JAVA_OPTIONS", "-XX:TieredStopAtLevel=1");
    Ok(command)
}

/// Returns the last lines of a client's log, without stack frames.
pub fn log_tail(log: &Path) -> String {
    let text = fs::read_to_string(log).unwrap_or_default();
    let lines: Vec<&str> = text.lines().filter(|line| !line.starts_with('\t')).collect();
    let tail = &lines[lines.len().saturating_sub(TAIL_LINES)..];
    format!("--- {}\n{}", log.display(), tail.join("\n"))
}
