//! Runs the exercises in `tests/process/packages/exercise_scripts`, and compares their output with that of Apache Kafka.
#![cfg(feature = "ci")]

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::binaries::workspace;
use harness::clients;
use harness::cluster::ports;
use harness::process::Process;

/// The tools that the exercises use, with their classes in the package `org.apache.kafka.tools`.
pub const TOOLS: [(&str, &str); 10] = [
    ("kafka-broker-api-versions", "BrokerApiVersionsCommand"),
    ("kafka-configs", "ConfigCommand"),
    ("kafka-console-consumer", "consumer.ConsoleConsumer"),
    ("kafka-console-producer", "ConsoleProducer"),
    ("kafka-consumer-groups", "consumer.group.ConsumerGroupCommand"),
    ("kafka-features", "FeatureCommand"),
    ("kafka-get-offsets", "GetOffsetShell"),
    ("kafka-leader-election", "LeaderElectionCommand"),
    ("kafka-metadata-quorum", "MetadataQuorumCommand"),
    ("kafka-topics", "TopicCommand"),
];

/// The keys of a `server.properties`.
pub type Keys = Vec<(&'static str, String)>;

/// A system on which the exercises run.
pub trait System {
    /// Returns the command of a node, which may keep its files in `dir`.
    fn node(&self, keys: Keys, dir: &Path) -> Result<Command>;

    /// Returns a command that runs a script in a bash that has the tools. The caller adds the script's arguments.
    fn shell(&self, script: &str) -> Result<Command>;
}

/// Returns the variables with which a Kafka image gets these keys.
pub fn variables(keys: &Keys) -> Vec<(String, String)> {
    let variable = |(key, value): &(&str, String)| {
        (
            format!("KAFKA_{}", key.replace('.', "_").to_uppercase()),
            value.clone(),
        )
    };
    keys.iter().map(variable).collect()
}

/// Returns a bash in which each tool is a function. `launch` returns the command of a tool, given its name and class.
pub fn shell_with_tools(script: &str, launch: impl Fn(&str, &str) -> String) -> Command {
    let functions = TOOLS.map(|(name, class)| format!("{name}() {{ {} \"$@\"; }}\n", launch(name, class)));
    let mut bash = Command::new("bash");
    bash.arg("-c").arg(functions.concat() + script).arg("exercises");
    bash
}

/// Runs all stages, and returns the number of commands whose output was compared.
pub fn check(system: &dyn System) -> Result<usize> {
    let folder = workspace().join("tests/process/packages/exercise_scripts");
    let script = std::fs::read_to_string(folder.join("run.sh"))?;
    let dir = tempfile::tempdir()?;
    let port = ports::consecutive(3)?;
    let start = |id: u16| {
        let own = dir.path().join(id.to_string());
        std::fs::create_dir(&own)?;
        Process::start(system.node(node_keys(id, port), &own)?, &own.join("log"))
    };
    let mut output = String::new();
    let mut run_stage = |stage: &str| {
        let mut shell = system.shell(&script)?;
        shell.arg(stage).arg(format!("127.0.0.1:{}", port + 1));
        output += &String::from_utf8(clients::run(shell, b"")?)?;
        anyhow::Ok(())
    };
    let mut first = start(1)?;
    run_stage("one-broker")?;
    let mut second = start(2)?;
    run_stage("two-brokers")?;
    second.terminate(Duration::from_secs(60))?;
    run_stage("second-broker-stopped")?;
    first.terminate(Duration::from_secs(60))?;

    let expected = std::fs::read_to_string(folder.join("kafka-4.4.0.out"))?;
    let same = output
        .lines()
        .zip(expected.lines())
        .take_while(|(ours, kafkas)| ours == kafkas);
    ensure!(
        output == expected,
        "line {} differs from kafka-4.4.0.out:\n{output}",
        same.count() + 1
    );
    Ok(output.lines().filter(|line| line.starts_with('$')).count())
}

/// Node 1 is also the controller, which listens on `port`.
fn node_keys(id: u16, port: u16) -> Keys {
    let mut listeners = format!("PLAINTEXT://127.0.0.1:{}", port + id);
    let mut roles = "broker".to_owned();
    if id == 1 {
        listeners += &format!(",CONTROLLER://127.0.0.1:{port}");
        roles += ",controller";
    }
    let mut keys = vec![
        ("node.id", id.to_string()),
        ("process.roles", roles),
        ("listeners", listeners),
        ("controller.quorum.voters", format!("1@127.0.0.1:{port}")),
    ];
    let fixed = [
        ("controller.listener.names", "CONTROLLER"),
        (
            "listener.security.protocol.map",
            "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
        ),
        ("offsets.topic.replication.factor", "1"),
        ("offsets.topic.num.partitions", "1"),
        ("group.initial.rebalance.delay.ms", "0"),
        ("log.retention.check.interval.ms", "200"),
        ("log.cleaner.backoff.ms", "200"),
        ("log.initial.task.delay.ms", "0"),
    ];
    keys.extend(fixed.map(|(key, value)| (key, value.to_owned())));
    keys
}
