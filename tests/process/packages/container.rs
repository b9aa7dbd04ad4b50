//! `millrace container`: a node from Kafka's variables, and the stand-ins for Kafka's tools.
#![cfg(feature = "ci")]

use std::path::Path;
use std::process::{Command, Output};

use anyhow::{Result, ensure};
use harness::binaries::binary;
use harness::cluster::ports;
use harness::process::Process;
use harness::{TIMEOUT, clients, wait};
use rustix::process::{Pid, Signal, kill_process};

use super::exercises::{self, Keys, System};

/// The variables of a combined node, with a directory and the ports for clients and for the controller.
struct Container {
    dir: tempfile::TempDir,
    port: u16,
}

impl Container {
    fn new() -> Self {
        Self {
            dir: tempfile::tempdir().unwrap(),
            port: ports::consecutive(2).unwrap(),
        }
    }

    fn command(&self, line: &str) -> Command {
        let clients = format!("127.0.0.1:{}", self.port);
        let controller = format!("127.0.0.1:{}", self.port + 1);
        let line = line
            .replace("BROKER", &clients)
            .replace("CONTROLLER", &controller);
        let mut command = Command::new(binary("millrace").unwrap());
        command
            .arg("container")
            .args(line.split(' '))
            .env("KAFKA_NODE_ID", "7")
            .env("KAFKA_PROCESS_ROLES", "broker,controller")
            .env(
                "KAFKA_LISTENERS",
                format!("PLAINTEXT://{clients},CONTROLLER://{controller}"),
            )
            .env("KAFKA_CONTROLLER_QUORUM_VOTERS", format!("7@{controller}"))
            .env("KAFKA_LOG_DIRS", self.dir.path().join("data"))
            .env("MILLRACE_FORMAT_FILE", self.dir.path().join("format.json"));
        command
    }

    fn log(&self) -> String {
        std::fs::read_to_string(self.dir.path().join("log")).unwrap()
    }

    fn start(&self, variables: &[(&str, &str)]) -> Process {
        let log = self.dir.path().join("log");
        std::fs::write(&log, "").unwrap();
        let mut command = self.command("run");
        command.envs(variables.iter().copied());
        let process = Process::start(command, &log).unwrap();
        let is_ready = || {
            ensure!(
                self.log().contains("[KafkaServer id=7] started"),
                "{}",
                self.log()
            );
            Ok(())
        };
        wait::until("the node is ready", TIMEOUT, is_ready).unwrap();
        process
    }

    fn output(&self, line: &str) -> Output {
        self.command(line).output().unwrap()
    }

    #[track_caller]
    fn tool(&self, line: &str) -> String {
        let output = self.output(&format!("tool {line}"));
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }
}

#[test]
fn a_node_serves_kafkas_tools_stops_on_sigterm_and_keeps_its_data() {
    let container = Container::new();
    container.tool("kafka-storage format --ignore-formatted -t first -c unused --release-version 4.2");
    let mut node = container.start(&[("KAFKA_CREATE_TOPICS", "initial:2:1:compact")]);

    let create =
        "kafka-topics.sh --bootstrap-server BROKER --create --if-not-exists --topic orders --partition 3";
    assert_eq!(container.tool(create), "Created topic orders.\n");
    assert_eq!(container.tool(create), "");
    let described = container.tool("kafka-topics --bootstrap-server BROKER --describe --topic initial");
    assert!(
        described.contains(
            "PartitionCount: 2\tReplicationFactor: 1\tConfigs: min.insync.replicas=1,cleanup.policy=compact"
        ),
        "{described}"
    );
    assert!(
        container
            .tool("kafka-broker-api-versions --bootstrap-server=BROKER")
            .contains("(id: 7 rack: null")
    );
    assert!(
        container
            .tool("kafka-cluster list-endpoints --bootstrap-controller CONTROLLER")
            .contains("9007")
    );
    let features = container.tool("kafka-features --bootstrap-controller CONTROLLER describe");
    assert!(features.contains("FinalizedVersionLevel: 4.2-IV1"), "{features}");
    let upgraded = container.tool("kafka-features --bootstrap-server BROKER upgrade --release-version 4.4");
    assert!(
        upgraded.contains("metadata.version was upgraded to 33.\nshare.version was upgraded to 2."),
        "{upgraded}"
    );
    container.tool("cub kafka-ready -b BROKER 1 30s");
    assert_eq!(
        container
            .output("tool cub kafka-ready -b BROKER 2 0")
            .status
            .code(),
        Some(1)
    );
    assert_eq!(
        node.terminate(TIMEOUT).unwrap().code(),
        Some(0),
        "{}",
        container.log()
    );

    container.tool("kafka-storage format --ignore-formatted -t second -c unused");
    let mut node = container.start(&[]);
    assert_eq!(
        container.tool("kafka-topics --bootstrap-server BROKER --list"),
        "initial\norders\n"
    );
    assert_eq!(
        container.tool("kafka-cluster cluster-id -b BROKER"),
        "Cluster ID: first\n"
    );
    node.terminate(TIMEOUT).unwrap();
}

struct WithoutImage;

impl System for WithoutImage {
    fn node(&self, keys: Keys, dir: &Path) -> Result<Command> {
        let mut command = Command::new(binary("millrace")?);
        command
            .args(["container", "run"])
            .envs(exercises::variables(&keys))
            .env("KAFKA_LOG_DIRS", dir.join("data"));
        Ok(command)
    }

    fn shell(&self, script: &str) -> Result<Command> {
        let millrace = binary("millrace")?;
        Ok(exercises::shell_with_tools(script, |name, _| {
            format!("'{}' container tool -- {name}", millrace.display())
        }))
    }
}

#[test]
fn the_exercises_of_a_course_print_what_they_print_with_apache_kafka() {
    exercises::check(&WithoutImage).unwrap();
}

#[test]
fn the_console_tools_take_the_old_spellings_and_client_properties() {
    let container = Container::new();
    let with_trailing_comma = format!("PLAINTEXT://127.0.0.1:{},", container.port);
    let mut node = container.start(&[
        ("KAFKA_NUM_PARTITIONS", "2"),
        ("KAFKA_ADVERTISED_LISTENERS", &with_trailing_comma),
    ]);
    let producer = "tool kafka-console-producer.sh --broker-list BROKER --topic t --property parse.key=true \
                    --property key.separator=: --producer-property \
                    partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner";
    clients::run(container.command(producer), b"a:\0\0\0\x07\na:\0\0\0\x08\n").unwrap();

    let consumer = "kafka-console-consumer.sh --bootstrap-server BROKER --topic t --partition 1 --max-messages 1 \
                    --consumer-property auto.offset.reset=earliest --property print.key=true --property key.separator=- \
                    --value-deserializer org.apache.kafka.common.serialization.IntegerDeserializer";
    assert_eq!(container.tool(consumer), "a-8\n");
    let offsets = "kafka-run-class.sh kafka.tools.GetOffsetShell --broker-list BROKER --topic t --time -1";
    assert_eq!(container.tool(offsets), "t:0:1\nt:1:1\n");
    let single_dash = format!("kafka-topics -bootstrap-server :{} -list", container.port);
    assert_eq!(container.tool(&single_dash), "t\n");
    let file = container.dir.path().join("offsets.csv");
    std::fs::write(&file, "t,0,0\n").unwrap();
    for options in [
        format!(
            "--reset-offsets --all-groups --execute --from-file {}",
            file.display()
        ),
        "--delete-offsets --group g --all-topics".to_owned(),
    ] {
        let output = container.output(&format!("tool kafka-consumer-groups -b BROKER {options}"));
        assert_eq!(output.status.code(), Some(2), "{output:?}");
    }
    let secured = container.output(&format!(
        "tool {consumer} --consumer-property security.protocol=SASL_PLAINTEXT"
    ));
    assert_eq!(
        secured.status.code(),
        Some(2),
        "a security setting must not be ignored"
    );
    node.terminate(TIMEOUT).unwrap();
}

#[test]
fn a_broker_with_zookeeper_s_variables_restarts_to_change_its_advertised_listeners() {
    let container = Container::new();
    let with_zookeeper = |line: &str| {
        let mut command = container.command(line);
        for name in [
            "KAFKA_NODE_ID",
            "KAFKA_PROCESS_ROLES",
            "KAFKA_CONTROLLER_QUORUM_VOTERS",
        ] {
            command.env_remove(name);
        }
        command
            .env("KAFKA_ZOOKEEPER_CONNECT", "localhost:2181")
            .env("KAFKA_BROKER_ID", "1");
        command.env(
            "KAFKA_LISTENERS",
            format!("PLAINTEXT://127.0.0.1:{}", container.port),
        );
        command
    };
    let mut node = Process::start(with_zookeeper("run"), &container.dir.path().join("log")).unwrap();
    let alter = |listeners: &str| {
        let line = format!(
            "tool kafka-configs --bootstrap-server BROKER --alter --broker 1 --add-config advertised.listeners=[{listeners}]"
        );
        with_zookeeper(&line).output().unwrap()
    };

    assert_eq!(alter("nonsense").status.code(), Some(2));
    let endpoint = format!("localhost:{}", container.port);
    let changed = alter(&format!("PLAINTEXT://{endpoint}"));

    assert!(changed.status.success(), "{changed:?}");
    assert!(
        container
            .tool("kafka-cluster list-endpoints -b BROKER")
            .contains(&endpoint)
    );
    assert_eq!(node.terminate(TIMEOUT).unwrap().code(), Some(0));
}

#[test]
fn the_command_fails_and_stops_the_other_node_when_one_dies() {
    for (index, role) in ["controller", "broker"].into_iter().enumerate() {
        let container = Container::new();
        let mut node = container.start(&[]);
        let children = std::fs::read_to_string(format!("/proc/{0}/task/{0}/children", node.id())).unwrap();
        let children: Vec<&str> = children.split_whitespace().collect();

        kill_process(
            Pid::from_raw(children[index].parse().unwrap()).unwrap(),
            Signal::KILL,
        )
        .unwrap();

        wait::until_equal("its exit code", TIMEOUT, Some(1), || {
            Ok(node.exit_status().and_then(|status| status.code()))
        })
        .unwrap();
        assert!(
            container
                .log()
                .contains(&format!("the {role} has exited (killed by signal 9)"))
        );
        assert!(!std::fs::exists(format!("/proc/{}", children[1 - index])).unwrap());
    }
}

#[test]
fn a_directory_of_kafka_is_left_as_it_is() {
    let container = Container::new();
    let data = container.dir.path().join("data");
    std::fs::create_dir(&data).unwrap();
    std::fs::write(data.join("meta.properties"), "version=0\nbroker.id=7\n").unwrap();

    let output = container.output("run");

    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&output.stderr).contains("has the data of Apache Kafka"));
    assert_eq!(std::fs::read_dir(data).unwrap().count(), 1);
}

#[test]
fn an_unsupported_option_names_the_command_to_use() {
    for (line, advice) in [
        (
            "kafka-topics --bootstrap-server BROKER --alter --topic t --replica-assignment 1",
            "`millrace topic --help`",
        ),
        (
            "kafka-topics --zookeeper zk:2181 --list",
            "pass a broker to --bootstrap-server",
        ),
        ("kafka-dump-log.sh --files a.log", "`millrace log dump --help`"),
        ("kafka-run-class.sh kafka.tools.JmxTool", "`millrace --help`"),
        (
            "kafka-configs --bootstrap-server BROKER --describe --client app",
            "`millrace config --help`",
        ),
    ] {
        let output = Container::new().output(&format!("tool {line}"));
        assert_eq!(output.status.code(), Some(2));
        assert!(
            String::from_utf8_lossy(&output.stderr).contains(advice),
            "{output:?}"
        );
    }
}

/// Regression: each health check left a zombie. A child from before the `exec` is like one that PID 1 inherits.
#[test]
fn a_process_that_the_container_has_inherited_is_reaped() {
    let container = Container::new();
    let run = container.command("run");
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"sleep 600 & echo $! >inherited; exec "$0" "$@""#]);
    shell
        .arg(run.get_program())
        .args(run.get_args())
        .current_dir(container.dir.path());
    shell.envs(run.get_envs().filter_map(|(name, value)| Some((name, value?))));
    let _running = Process::start(shell, &container.dir.path().join("log")).unwrap();
    let has_started = || Ok(container.log().contains("[KafkaServer id=7] started"));
    wait::until_equal("the node is ready", TIMEOUT, true, has_started).unwrap();
    let inherited = std::fs::read_to_string(container.dir.path().join("inherited")).unwrap();
    let inherited: i32 = inherited.trim().parse().unwrap();

    kill_process(Pid::from_raw(inherited).unwrap(), Signal::KILL).unwrap();

    let exists = || Ok(Path::new(&format!("/proc/{inherited}")).exists());
    wait::until_equal("the process is gone", TIMEOUT, false, exists).unwrap();
}
