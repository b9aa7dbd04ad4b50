//! The clusters and files that the command lines refer to.
#![cfg(feature = "ci")]

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use harness::binaries::binary;
use harness::cluster::{Cluster, broker, controller, ports};
use harness::diskless::kill_and_wipe;
use harness::load::transactional::{TxnProducer, TxnVersion};
use harness::local_cluster::LocalCluster;
use harness::raw::NewTopic;
use harness::{TIMEOUT, queries};

use crate::quorum::faults;
use crate::{cli, mirrors};

const NODE_KEYS: [&str; 7] = [
    "offsets.topic.num.partitions=1",
    "offsets.topic.replication.factor=2",
    "transaction.state.log.num.partitions=1",
    "transaction.state.log.replication.factor=2",
    "transaction.state.log.min.isr=1",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS",
];

const FILES: [(&str, &str); 6] = [
    ("int.avsc", r#"{"type": "int"}"#),
    ("long.avsc", r#"{"type": "long"}"#),
    ("schemas.jsonl", r#"{"records": 0}"#),
    ("password", "correct horse battery staple\n"),
    ("cluster.yaml", "topics:\n  - name: applied\n    partitions: 1\n"),
    (
        "kafka.properties",
        "process.roles=broker\nnode.id=1\nlog.dirs=data\ncontroller.quorum.voters=101@localhost:9093\n",
    ),
];

pub struct Sandbox {
    up: LocalCluster,
    variables: Vec<(&'static str, String)>,
    _others: [Cluster; 3],
}

impl Sandbox {
    pub fn start() -> Result<Self> {
        let keys = NODE_KEYS.join(" --set ");
        let up = LocalCluster::start(&format!(
            "--controllers 3 --brokers 3 --tiered --no-console --set {keys}"
        ))?;
        for (name, contents) in FILES {
            std::fs::write(up.dir().join(name), contents)?;
        }
        open_transaction(&up.bootstrap()?)?;
        let source = start_source()?;
        let mut empty = Cluster::builder().prepare()?;
        empty.start(controller(1))?;
        let minority = start_minority()?;
        let segment = source
            .data_dir(broker(1))?
            .join("copied-0/00000000000000000000.log");
        let variables = vec![
            ("$SOURCE", source.address(broker(1))?),
            ("$EMPTY", empty.address(controller(1))?),
            ("$MINORITY", minority.address(controller(1))?),
            ("$METRICS", source.metrics_address(controller(1))?),
            ("$SEGMENT", segment.display().to_string()),
            (
                "$BROKER_CONFIG",
                "millrace-data/broker-1/server.properties".to_owned(),
            ),
            ("$PORT", ports::free()?.to_string()),
            ("$USER", up.dir().metadata()?.uid().to_string()),
        ];
        Ok(Self {
            up,
            variables,
            _others: [source, empty, minority],
        })
    }

    pub fn dir(&self) -> &Path {
        self.up.dir()
    }

    /// Builds a command with `--json`. It does not see the pod in which the tests may run.
    pub fn command(&self, arguments: &str) -> Result<Command> {
        let mut line = arguments.to_owned();
        for (name, value) in &self.variables {
            line = line.replace(name, value);
        }
        let mut command = Command::new(binary("millrace")?);
        command
            .arg("--json")
            .args(line.split_whitespace())
            .current_dir(self.dir())
            .env("MILLRACE_BOOTSTRAP", self.up.bootstrap()?)
            .env("XDG_CONFIG_HOME", self.dir())
            .env_remove("KUBERNETES_SERVICE_HOST");
        Ok(command)
    }
}

fn open_transaction(bootstrap: &str) -> Result<()> {
    queries::create_topic(bootstrap, NewTopic::new("payments", 1, 2))?;
    TxnProducer::start(bootstrap, "open", TxnVersion::Second)?.write(("payments", 0), &["pending"])
}

/// Starts a cluster with records in `copied-0`, without a leader of `leaderless-0`, and with a restart lease of broker 3.
fn start_source() -> Result<Cluster> {
    let mut source = mirrors::fixture::builder(3)
        .set("restart.lease.wait.ms", 500)
        .start()?;
    cli::fixture::create_topic(&source, "copied", &[1]);
    mirrors::fixture::write(&source, "copied", 0..3);
    cli::fixture::create_topic(&source, "leaderless", &[2, 1]);
    for id in [3, 1, 2] {
        source.terminate(broker(id))?;
    }
    source.start(broker(1))?;
    source.wait_until_serving()?;
    Ok(source)
}

fn start_minority() -> Result<Cluster> {
    let mut cluster = Cluster::builder().controllers(3).prepare()?;
    for id in cluster.controllers() {
        cluster.start(id)?;
    }
    faults::wait_for_convergence(&cluster, TIMEOUT)?;
    let lost = [controller(2), controller(3)];
    kill_and_wipe(&mut cluster, &lost)?;
    for id in lost {
        cluster.start(id)?;
    }
    Ok(cluster)
}
