//! The description of an API that changes something, and the steps that such descriptions share.
#![cfg(feature = "ci")]

use anyhow::Result;
use harness::cluster::{Cluster, broker};
use harness::raw::{Connection, NewTopic};
use harness::{clients, queries};

/// One entry of a request.
#[derive(Clone, Debug)]
pub struct Target {
    pub name: String,
    /// If false, the entry is made so that it fails.
    pub is_valid: bool,
}

impl Target {
    pub fn choose<T>(&self, valid: T, invalid: T) -> T {
        if self.is_valid { valid } else { invalid }
    }

    /// Every topic has one partition.
    pub fn partition(&self) -> i32 {
        self.choose(0, 7)
    }
}

/// The requests of one API.
pub struct Case {
    /// The operation in its events.
    pub api: &'static str,
    /// A valid and an invalid name, for an API whose request succeeds or fails as a whole.
    pub whole: Option<[&'static str; 2]>,
    /// Creates what a request for this name changes.
    pub prepare: fn(&mut Cluster, &str) -> Result<()>,
    pub send: fn(&Cluster, &mut Connection, &[Target]) -> Result<()>,
    /// Describes the part of the cluster that a request for this name changes.
    pub state: fn(&Cluster, &str) -> Result<String>,
}

impl Case {
    /// Returns the user and the entries of each request.
    pub fn requests(&self, number: usize) -> [(&'static str, Vec<Target>); 3] {
        let target = |name: &str, is_valid| Target {
            name: name.to_owned(),
            is_valid,
        };
        let named = |word: &str| target(&format!("{word}-{number:02}"), word != "invalid");
        match self.whole {
            Some([valid, invalid]) => [
                ("eve", vec![target(valid, true)]),
                ("ann", vec![target(invalid, false)]),
                ("ann", vec![target(valid, true)]),
            ],
            None => [
                ("eve", vec![named("denied")]),
                ("ann", vec![named("invalid"), named("partly")]),
                ("ann", vec![named("allowed")]),
            ],
        }
    }
}

/// Connects to the first broker as a super user.
pub fn admin(cluster: &Cluster) -> Result<Connection> {
    Connection::open(&cluster.address(broker(1))?)
}

/// Runs `millrace` as a super user, on the first broker.
pub fn millrace(cluster: &Cluster, line: &str) -> Result<String> {
    clients::millrace(&cluster.address(broker(1))?, line)
}

/// Returns the lines with `name` in the output of a command.
pub fn lines_with(cluster: &Cluster, line: &str, name: &str) -> Result<String> {
    let output = millrace(cluster, line)?;
    let lines = output.lines().filter(|line| line.contains(name));
    Ok(Vec::from_iter(lines.flat_map(str::split_whitespace)).join(" "))
}

/// Creates a topic on the first broker.
pub fn create_topic(cluster: &mut Cluster, name: &str) -> Result<()> {
    queries::create_topic(
        &cluster.address(broker(1))?,
        NewTopic::new(name, -1, -1).assigned(&[(0, &[1])]),
    )
}

pub fn nothing(_: &mut Cluster, _: &str) -> Result<()> {
    Ok(())
}
