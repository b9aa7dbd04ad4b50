//! Runs `deploy/docs/production/moving-from-kafka.md` line by line, against Apache Kafka on the same host.
#![cfg(feature = "nightly")]

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::apache_kafka::{self, combined_output};
use harness::binaries::binary;
use harness::certificates::CertificateAuthority;
use harness::cluster::ports;
use harness::process::Process;
use harness::tools::kafka;
use harness::wait;
use tempfile::TempDir;

const PAGE: &str = include_str!("../../../deploy/docs/production/moving-from-kafka.md");
const TIMEOUT: Duration = Duration::from_secs(120);
const ADMIN_PASSWORD: &str = "correct-horse";
const MIRROR_PASSWORD: &str = "battery-staple";
const KAFKA: &str = "--bootstrap localhost:9093 --command-config admin.properties";

const SERVER_PROPERTIES: &str = r#"process.roles=broker,controller
node.id=1
controller.quorum.voters=1@localhost:9094
controller.listener.names=CONTROLLER
listeners=SASL_SSL://localhost:9093,CONTROLLER://localhost:9094
listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT
inter.broker.listener.name=SASL_SSL
log.dirs=kafka-logs
ssl.keystore.type=PEM
ssl.keystore.location=node.pem
ssl.truststore.type=PEM
ssl.truststore.location=kafka-ca.pem
sasl.enabled.mechanisms=SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="correct-horse";
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin;User:ANONYMOUS
offsets.topic.replication.factor=1
offsets.topic.num.partitions=3
group.initial.rebalance.delay.ms=0
"#;

const ADMIN_PROPERTIES: &str = r#"security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location=kafka-ca.pem
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="correct-horse";
"#;

/// The reader's shell. Dropping it stops every process.
struct Shell {
    background: Vec<Process>,
    variables: BTreeMap<String, String>,
    /// The page's addresses, and those of this run.
    addresses: Vec<(String, String)>,
    dir: TempDir,
}

pub fn follow_page() -> Result<String> {
    let mut shell = Shell::new()?;
    let mut kafka = shell.start_kafka()?;
    shell.run(&format!("millrace topic create orders --partitions 1 {KAFKA}"))?;
    shell.run(&format!("seq 1 10 | millrace produce orders {KAFKA}"))?;
    shell.expect_next(KAFKA, "1 2 3 4")?;
    let mut commands = 0;
    let sections = PAGE
        .split("\n## ")
        .take_while(|section| !section.starts_with("Import a Kafka"));
    for section in sections {
        commands += shell.run_section(section)?;
        if section.starts_with("1. ") {
            shell.check_kafka_directory_is_rejected()?;
        } else if section.starts_with("4. ") {
            shell.run("seq 11 15 | millrace produce orders")?;
            shell.expect_next("", "5 6 7 8 9 10 11 12")?;
        }
    }
    kafka.terminate(TIMEOUT)?;
    let _restarted = shell.start_kafka()?;
    shell.expect_next(KAFKA, "13 14 15")?;
    Ok(format!(
        "{commands} commands succeeded; Kafka restarted, and its group continued with the records from Millrace"
    ))
}

impl Shell {
    fn new() -> Result<Self> {
        let dir = tempfile::tempdir()?;
        let mut addresses = Vec::new();
        for port in [9093, 9094, 19093, 19094] {
            addresses.push((
                format!("localhost:{port}"),
                format!("127.0.0.1:{}", ports::free()?),
            ));
        }
        let programs = binary("millrace")?.with_file_name("");
        let path = format!(
            "{}:{}:{}",
            programs.display(),
            dir.path().display(),
            std::env::var("PATH")?
        );
        let variables = [
            ("PATH", path.as_str()),
            ("ADMIN_PASSWORD", ADMIN_PASSWORD),
            ("MIRROR_PASSWORD", MIRROR_PASSWORD),
            // Set from the start, so that no command can reach a cluster on the default port.
            ("MILLRACE_BOOTSTRAP", &addresses[2].1),
        ];
        let variables = variables
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into();
        let shell = Self {
            background: Vec::new(),
            variables,
            addresses,
            dir,
        };
        let authority = CertificateAuthority::new("Authority of the tests")?;
        shell.write("kafka-ca.pem", &authority.certificate)?;
        shell.write("node.pem", &authority.issue("node", &["127.0.0.1"])?)?;
        shell.write("server.properties", SERVER_PROPERTIES)?;
        shell.write("admin.properties", ADMIN_PROPERTIES)?;
        for tool in ["kafka-acls", "kafka-configs", "kafka-storage"] {
            write_script(&shell.dir.path().join(tool), &kafka::tool(tool)?)?;
        }
        shell.run(&format!(
            "kafka-storage format -t bWlsbHJhY2UtdGVzdC1pZA -c server.properties \
             --add-scram 'SCRAM-SHA-512=[name=admin,password={ADMIN_PASSWORD}]'"
        ))?;
        Ok(shell)
    }

    fn with_addresses(&self, text: &str) -> String {
        let pairs = self.addresses.iter();
        pairs.fold(text.to_owned(), |text, (theirs, ours)| text.replace(theirs, ours))
    }

    fn write(&self, name: &str, text: &str) -> Result<()> {
        Ok(fs::write(self.dir.path().join(name), self.with_addresses(text))?)
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new("bash");
        command.args(["-o", "pipefail", "-c", &self.with_addresses(line)]);
        command.current_dir(self.dir.path()).envs(&self.variables);
        command
    }

    fn run(&self, line: &str) -> Result<String> {
        let log = self.dir.path().join("command.log");
        fs::write(&log, "")?;
        let mut process = Process::start(self.command(line), &log)?;
        let status = wait::until(line, TIMEOUT, || process.exit_status().context("it still runs"));
        let output = fs::read_to_string(&log)?;
        let nodes = fs::read_to_string(self.dir.path().join("nodes.log")).unwrap_or_default();
        ensure!(
            status.is_ok_and(|status| status.success()),
            "`{line}` failed:\n{output}\n{nodes}"
        );
        Ok(output)
    }

    fn start_kafka(&self) -> Result<Process> {
        let mut command = apache_kafka::node_command(&apache_kafka::jars()?, Path::new("server.properties"));
        command.current_dir(self.dir.path());
        let process = Process::start(command, &self.dir.path().join("kafka.log"))?;
        self.run(&format!("until millrace topic list {KAFKA}; do sleep 1; done"))?;
        Ok(process)
    }

    /// Returns the number of commands.
    fn run_section(&mut self, section: &str) -> Result<usize> {
        let mut commands = 0;
        for block in section.split("```").skip(1).step_by(2) {
            if let Some(text) = block.strip_prefix("properties\n") {
                self.write("kafka.properties", &text.replace('…', MIRROR_PASSWORD))?;
                continue;
            }
            let script = block
                .strip_prefix("sh\n")
                .context("a block has an unknown language")?;
            for line in script.replace("\\\n", "").lines() {
                self.run_line(line)?;
                commands += 1;
            }
        }
        Ok(commands)
    }

    fn run_line(&mut self, line: &str) -> Result<()> {
        if let Some(assignments) = line.strip_prefix("export ") {
            for assignment in self.with_addresses(assignments).split(' ') {
                let (name, value) = assignment.split_once('=').context("no assignment")?;
                self.variables.insert(name.to_owned(), value.to_owned());
            }
        } else if let Some(program) = line.strip_suffix(" &") {
            let command = self.command(&format!("exec {program}"));
            self.background
                .push(Process::start(command, &self.dir.path().join("nodes.log"))?);
        } else {
            self.run(line)?;
        }
        Ok(())
    }

    /// Checks the next records of the group `billing`.
    fn expect_next(&self, cluster: &str, expected: &str) -> Result<()> {
        let count = expected.split(' ').count();
        let options = format!("--group billing --from-beginning --max-messages {count} --timeout 60");
        let output = self.run(&format!(
            "millrace consume orders {options} {cluster} 2> consume.log | xargs"
        ))?;
        ensure!(
            output.trim() == expected,
            "the group read {output:?}, not {expected:?}"
        );
        Ok(())
    }

    /// The imported files name subdirectories of Kafka's log directory.
    fn check_kafka_directory_is_rejected(&self) -> Result<()> {
        for role in ["controller", "broker"] {
            let listener = if role == "broker" {
                "SASL_SSL"
            } else {
                "CONTROLLER"
            };
            let address = format!("127.0.0.1:{}", ports::free()?);
            let voter = if role == "broker" {
                "localhost:19094"
            } else {
                &address
            };
            let line = format!(
                "timeout 60 millrace-{role} --config nodes/{role}.properties --set listeners={listener}://{address} \
                 --set controller.quorum.voters=1@{voter}"
            );
            let output = combined_output(&self.command(&line).output()?);
            ensure!(
                output.contains("is a log directory of Apache Kafka"),
                "{role}: {output}"
            );
        }
        Ok(())
    }
}

fn write_script(path: &Path, command: &Command) -> Result<()> {
    let words = [command.get_program()].into_iter().chain(command.get_args());
    let quoted: Vec<String> = words.map(|word| format!("'{}'", word.display())).collect();
    fs::write(path, format!("#!/bin/sh\nexec {} \"$@\"\n", quoted.join(" ")))?;
    Ok(fs::set_permissions(path, fs::Permissions::from_mode(0o755))?)
}
