//! Replays the steps with which the Testcontainers modules for Rust, Go and .NET start Kafka. The modules are not run.
#![cfg(feature = "nightly")]

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::cluster::ports;
use harness::{apache_kafka, clients, wait};

use super::podman::{Image, podman};

const TIMEOUT: Duration = Duration::from_secs(30);

const COMMON: &str = "KAFKA_BROKER_ID=1 KAFKA_INTER_BROKER_LISTENER_NAME=BROKER KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1 \
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT";
const KRAFT: &str = "KAFKA_PROCESS_ROLES=broker,controller KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER";
const ZOOKEEPER: &str = "KAFKA_ZOOKEEPER_CONNECT=localhost:2181";
const TUNING: &str = "KAFKA_NODE_ID=1 KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS=1 KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0 \
    KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR=1 KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1 \
    KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=9223372036854775807";
const VOTERS: &str = "KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094";
const CLUSTER: &str = "CLUSTER_ID=5L6g3nShT-eMCtK--X86sw";
const DOTNET_LISTENERS: &str = "KAFKA_LISTENERS=PLAINTEXT://:9092,BROKER://:9093,CONTROLLER://:9094";
const RUNNING: &str = "Transitioning from RECOVERY to RUNNING";

/// In a script or a command, `PORT` stands for the published port, and `HOSTNAME` for the container's name.
pub struct Sequence {
    pub name: &'static str,
    variables: &'static [&'static str],
    port: u16,
    command: &'static str,
    steps: &'static [Step],
}

enum Step {
    /// Runs a shell command as the image's user.
    Exec(&'static str),
    /// Copies a script to a path, as root.
    Copy(&'static str, &'static str),
    /// Waits for these words on standard output.
    Log(&'static str),
}

pub const SEQUENCES: [Sequence; 5] = [
    Sequence {
        name: "Rust, Apache",
        variables: &[
            KRAFT,
            VOTERS,
            CLUSTER,
            "KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093,CONTROLLER://0.0.0.0:9094",
        ],
        port: 9092,
        command: "until [ -s /opt/kafka/start.sh ]; do sleep 0.1; done; chmod 755 /opt/kafka/start.sh && /opt/kafka/start.sh",
        steps: &[
            Step::Exec(
                "echo '#!/usr/bin/env bash\n\
                 KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:PORT,BROKER://localhost:9093 /etc/kafka/docker/run' >/opt/kafka/start.sh",
            ),
            Step::Log("Kafka Server started"),
        ],
    },
    Sequence {
        name: "Rust, Confluent",
        variables: &[
            ZOOKEEPER,
            CLUSTER,
            "KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092 \
             KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9093,BROKER://localhost:9092",
        ],
        port: 9093,
        command: "echo clientPort=2181 >zk.properties; zookeeper-server-start zk.properties & \
                  cd /etc/confluent/docker && . ./bash-config && ./configure && ./launch",
        steps: &[
            Step::Log("Creating new log file"),
            Step::Exec(
                "kafka-configs --alter --bootstrap-server 0.0.0.0:9092 --entity-type brokers --entity-name 1 \
                 --add-config 'advertised.listeners=[PLAINTEXT://127.0.0.1:PORT,BROKER://localhost:9092]'",
            ),
            Step::Log("Checking need to trigger auto leader balancing"),
        ],
    },
    Sequence {
        name: "Go",
        variables: &[
            KRAFT,
            VOTERS,
            TUNING,
            "KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094 \
             KAFKA_REST_BOOTSTRAP_SERVERS=PLAINTEXT://0.0.0.0:9093",
        ],
        port: 9093,
        command: "until [ -s /usr/sbin/start.sh ]; do sleep 0.1; done; bash /usr/sbin/start.sh",
        steps: &[
            Step::Copy(
                "cd /etc/confluent/docker; source ./bash-config\n\
                 export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:PORT,BROKER://HOSTNAME:9092\n\
                 sed -i /KAFKA_ZOOKEEPER_CONNECT/d configure\n\
                 echo 'kafka-storage format --ignore-formatted -t \"$(kafka-storage random-uuid)\" -c /etc/kafka/kafka.properties' >>configure\n\
                 echo >ensure && ./configure && ./launch",
                "/usr/sbin/start.sh",
            ),
            Step::Log(RUNNING),
        ],
    },
    Sequence {
        name: ".NET, Apache",
        variables: &[KRAFT, VOTERS, TUNING, CLUSTER, DOTNET_LISTENERS],
        port: 9092,
        command: "until [ -x /start.sh ]; do sleep 0.1; done; /start.sh",
        steps: &[
            Step::Copy(
                "export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:PORT,BROKER://$(hostname -i):9093,\n\
                 exec /etc/kafka/docker/run",
                "/start.sh",
            ),
            Step::Log(RUNNING),
        ],
    },
    Sequence {
        name: ".NET, Confluent",
        variables: &[ZOOKEEPER, VOTERS, TUNING, CLUSTER, DOTNET_LISTENERS],
        port: 9092,
        command: "until [ -x /start.sh ]; do sleep 0.1; done; /start.sh",
        steps: &[
            Step::Copy(
                "echo >/etc/confluent/docker/ensure\n\
                 echo clientPort=2181 >zk.properties; zookeeper-server-start zk.properties &\n\
                 export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:PORT,BROKER://$(hostname -i):9093,\n\
                 exec /etc/confluent/docker/run",
                "/start.sh",
            ),
            Step::Log("[KafkaServer id=1] started"),
        ],
    },
];

/// Follows the steps, and then uses the broker from outside, without a retry.
pub fn replay(image: &Image, sequence: &Sequence) -> Result<String> {
    let port = ports::free()?;
    let words = [COMMON]
        .iter()
        .chain(sequence.variables)
        .flat_map(|list| list.split_whitespace());
    let mut options = Vec::from_iter(words.map(|variable| format!("--env={variable}")));
    options.push(format!("--publish=127.0.0.1:{port}:{}", sequence.port));
    let mut run = vec!["run", "--detach"];
    run.extend(options.iter().map(String::as_str));
    run.extend([&image.name, "sh", "-c", sequence.command]);
    let container = podman(&run)?;
    let fill = |text: &str| {
        text.replace("PORT", &port.to_string())
            .replace("HOSTNAME", &container[..12])
    };
    for step in sequence.steps {
        follow(step, &container, fill).with_context(|| full_log(&container))?;
    }

    let at = format!("127.0.0.1:{port}");
    clients::millrace(&at, "topic create trip")?;
    clients::millrace(&at, "produce trip --value returned")?;
    let read = clients::millrace(
        &at,
        "consume trip --group trip --from-beginning --max-messages 1 --timeout 30",
    )?;
    ensure!(read.trim() == "returned", "{read}");
    podman(&[
        "exec",
        &container,
        "nc",
        "-zv",
        "localhost",
        &sequence.port.to_string(),
    ])?;
    podman(&["rm", "--force", "--time=0", &container])?;
    Ok("the image has started, and a consumer group has read a record".to_owned())
}

fn follow(step: &Step, container: &str, fill: impl Fn(&str) -> String) -> Result<()> {
    match step {
        Step::Exec(command) => podman(&["exec", container, "sh", "-c", &fill(command)]).map(drop),
        Step::Copy(script, path) => {
            let write = format!("printf '#!/bin/bash\\n%s\\n' \"$0\" >{path} && chmod 755 {path}");
            podman(&["exec", "--user=0", container, "sh", "-c", &write, &fill(script)]).map(drop)
        }
        Step::Log(words) => wait::until_equal(words, TIMEOUT, true, || {
            Ok(podman(&["logs", container])?.contains(words))
        }),
    }
}

fn full_log(container: &str) -> String {
    let output = Command::new("podman").args(["logs", container]).output();
    output.map_or_else(
        |error| error.to_string(),
        |output| apache_kafka::combined_output(&output),
    )
}
