//! Configurations in the style of common Kafka distributions are imported, start, and serve a SASL client.
#![cfg(feature = "ci")]

use std::process::{Command, Output};
use std::time::Duration;

use anyhow::ensure;
use harness::binaries::binary;
use harness::cluster::ports;
use harness::process::Process;
use harness::wait;

const STARTUP_TIMEOUT: Duration = Duration::from_secs(60);

const APACHE_IMAGE: &str = "\
CLUSTER_ID=4L6g3nShT-eMCtK--X86sw
KAFKA_NODE_ID=1
KAFKA_PROCESS_ROLES=broker,controller
KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:PORT1,SASL_HOST://127.0.0.1:PORT0,CONTROLLER://127.0.0.1:PORT2
KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_HOST:SASL_PLAINTEXT
KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
KAFKA_CONTROLLER_QUORUM_VOTERS=1@127.0.0.1:PORT2
KAFKA_LISTENER_NAME_SASL__HOST_SASL_ENABLED_MECHANISMS=PLAIN
KAFKA_LOG_DIRS=WORK/data
KAFKA_HEAP_OPTS=-Xmx1g
KAFKA_OPTS=-Djava.security.auth.login.config=WORK/jaas.conf
";

const JAAS_FILE: &str = "KafkaServer {\n  org.apache.kafka.common.security.plain.PlainLoginModule required\n  user_ann=\"wonder\";\n};\n";

const BITNAMI: &str = "\
KAFKA_CFG_NODE_ID=0
KAFKA_CFG_PROCESS_ROLES=controller,broker
KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@127.0.0.1:PORT2
KAFKA_CFG_LISTENERS=CLIENT://127.0.0.1:PORT0,INTERNAL://127.0.0.1:PORT1,CONTROLLER://127.0.0.1:PORT2
KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
KAFKA_CFG_INTER_BROKER_LISTENER_NAME=INTERNAL
KAFKA_CFG_SASL_ENABLED_MECHANISMS=PLAIN,SCRAM-SHA-256
KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN
KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN
KAFKA_CFG_LOG_DIRS=WORK/data
KAFKA_CLIENT_USERS=ben,ann
KAFKA_CLIENT_PASSWORDS=builder,wonder
KAFKA_INTER_BROKER_USER=inter
KAFKA_INTER_BROKER_PASSWORD=wonder-1
KAFKA_CONTROLLER_USER=control
KAFKA_CONTROLLER_PASSWORD=wonder-2
";

const STRIMZI: &str = r#"
node.id=0
process.roles=broker,controller
config.providers=strimzienv,strimzidir
config.providers.strimzienv.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.strimzienv.param.allowlist.pattern=.*
config.providers.strimzidir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.strimzidir.param.allowed.paths=WORK
listeners=CONTROLPLANE-9090://127.0.0.1:PORT2,REPLICATION-9091://127.0.0.1:PORT1,PLAIN-9092://127.0.0.1:PORT0
listener.security.protocol.map=CONTROLPLANE-9090:PLAINTEXT,REPLICATION-9091:PLAINTEXT,PLAIN-9092:SASL_PLAINTEXT
controller.listener.names=CONTROLPLANE-9090
controller.quorum.voters=0@127.0.0.1:PORT2
inter.broker.listener.name=REPLICATION-9091
sasl.enabled.mechanisms=
listener.name.plain-9092.sasl.enabled.mechanisms=SCRAM-SHA-512
listener.name.plain-9092.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
broker.rack=${strimzidir:WORK:rack.id}
log.dirs=WORK/data
inter.broker.protocol.version=3.7
cruise.control.metrics.topic=metrics
num.io.threads=8
"#;

/// A directory and three ports: for SASL clients, for brokers and for the controller.
struct Setup {
    dir: tempfile::TempDir,
    port: u16,
}

impl Setup {
    fn new(files: &[(&str, &str)]) -> Self {
        let setup = Self {
            dir: tempfile::tempdir().unwrap(),
            port: ports::consecutive(3).unwrap(),
        };
        files.iter().for_each(|(name, text)| setup.write(name, text));
        setup
    }

    fn fill(&self, text: &str) -> String {
        let with_port =
            |text: String, at: u16| text.replace(&format!("PORT{at}"), &(self.port + at).to_string());
        (0..3)
            .fold(text.to_owned(), with_port)
            .replace("WORK", &self.dir.path().display().to_string())
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.dir.path().join(name), self.fill(text)).unwrap();
    }

    fn command(&self, program: &str, line: &str) -> Command {
        let mut command = Command::new(binary(program).unwrap());
        command.args(self.fill(line).split(' ')).current_dir(&self.dir);
        command
    }

    fn millrace(&self, line: &str) -> Output {
        self.command("millrace", line).output().unwrap()
    }

    /// Imports the configuration, starts both nodes, and returns them with the report.
    fn import_and_start(&self, input: &str) -> ([Process; 2], String) {
        let imported = self.millrace(&format!("config import {input} --out nodes"));
        let report = String::from_utf8_lossy(&imported.stdout).into_owned();
        assert!(
            imported.status.success() && !report.contains("wonder"),
            "{imported:?}"
        );
        let nodes = ["controller", "broker"].map(|role| {
            let checked = self.millrace(&format!("config check nodes/{role}.properties"));
            assert!(
                checked.status.success() && checked.stderr.is_empty(),
                "{checked:?}"
            );
            let command = self.command(
                &format!("millrace-{role}"),
                &format!("--config nodes/{role}.properties"),
            );
            Process::start(command, &self.dir.path().join(role)).unwrap()
        });
        (nodes, report)
    }

    fn wait_for_success(&self, line: &str) {
        let succeeds = || {
            let output = self.millrace(line);
            ensure!(output.status.success(), "{output:?}");
            Ok(())
        };
        wait::until(line, STARTUP_TIMEOUT, succeeds).unwrap();
    }

    fn assert_serves_ann(&self, mechanism: &str) {
        let module = if mechanism == "PLAIN" {
            "plain.PlainLoginModule"
        } else {
            "scram.ScramLoginModule"
        };
        for password in ["wonder", "wrong"] {
            let text = format!(
                "bootstrap.servers=127.0.0.1:PORT0\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\n\
                 sasl.jaas.config=org.apache.kafka.common.security.{module} required username=ann password={password};"
            );
            self.write(password, &text);
        }
        self.wait_for_success("topic create orders --if-not-exists --command-config wonder");
        assert!(
            !self
                .millrace("topic list --command-config wrong")
                .status
                .success()
        );
    }
}

fn has_status(report: &str, key: &str, status: &str) -> bool {
    report.lines().any(|line| {
        line.strip_prefix(key)
            .is_some_and(|rest| rest.trim_start().starts_with(status))
    })
}

#[test]
fn variables_of_the_apache_image_with_a_jaas_file() {
    let setup = Setup::new(&[("env", APACHE_IMAGE), ("jaas.conf", JAAS_FILE)]);
    let _running = setup.import_and_start("--env-file env");
    setup.assert_serves_ann("PLAIN");
}

#[test]
fn variables_of_the_bitnami_image() {
    let setup = Setup::new(&[("env", BITNAMI)]);
    let _running = setup.import_and_start("--env-file env");
    setup.assert_serves_ann("PLAIN");
    setup.assert_serves_ann("SCRAM-SHA-256");
}

#[test]
fn a_file_in_the_style_of_strimzi() {
    let setup = Setup::new(&[
        ("kafka", STRIMZI),
        ("rack.id", "north"),
        ("password", "wonder\r\n"),
    ]);
    let (_running, report) = setup.import_and_start("kafka");
    for (key, status) in [
        ("broker.rack", "served"),
        ("num.io.threads", "without effect"),
        ("inter.broker.protocol.version", "removed in Kafka 4.0"),
        ("cruise.control.metrics.topic", "vendor-specific"),
    ] {
        assert!(has_status(&report, key, status), "{report}");
    }
    setup.wait_for_success("user set ann --password-file password --bootstrap 127.0.0.1:PORT1");
    setup.assert_serves_ann("SCRAM-SHA-512");
}

#[test]
fn an_unsupported_protection_stays_in_the_file_and_fails_the_check() {
    let setup = Setup::new(&[(
        "kafka",
        "broker.id=3\nzookeeper.connect=zk:2181\nauthorizer.class.name=io.example.Opa\n",
    )]);
    let imported = setup.millrace("config import kafka");
    assert_eq!(imported.status.code(), Some(3), "{imported:?}");
    assert!(has_status(
        &String::from_utf8_lossy(&imported.stdout),
        "authorizer.class.name",
        "unsupported"
    ));
    for role in ["controller", "broker"] {
        let checked = setup.millrace(&format!("config check {role}.properties"));
        let errors = String::from_utf8_lossy(&checked.stderr);
        assert!(
            errors.lines().count() == 1 && errors.contains("authorizer.class.name"),
            "{errors}"
        );
    }
    assert_eq!(
        setup.millrace("config import kafka").status.code(),
        Some(2),
        "the files exist"
    );
}
