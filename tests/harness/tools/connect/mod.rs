//! A Kafka Connect worker, and a source connector that counts into the topic `counted`.
#![allow(
    clippy::unwrap_used,
    reason = "these functions are parts of tests, and fail as tests do"
)]

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use serde_json::{Value, json};

use crate::cluster::{Cluster, ports};
use crate::process::Process;
use crate::{apache_kafka, clients, wait};

const TIMEOUT: Duration = Duration::from_secs(180);

/// The topics in which a worker keeps its state.
pub const TOPICS: [&str; 3] = ["connect-configs", "connect-offsets", "connect-status"];

/// A worker in distributed mode.
pub struct Worker {
    /// It is killed when the worker is dropped.
    pub process: Process,
    port: u16,
}

impl Worker {
    /// Starts a worker with the extra property lines in `more`.
    pub fn start(cluster: &Cluster, more: &str) -> Result<Worker> {
        Self::start_from(&apache_kafka::jars()?, cluster, more)
    }

    /// Starts a worker of the release of Kafka that is in the folder `jars`.
    pub fn start_from(jars: &Path, cluster: &Cluster, more: &str) -> Result<Worker> {
        let (dir, port) = (cluster.dir(), ports::free()?);
        let [configs, offsets, status] = TOPICS;
        let properties = format!(
            "bootstrap.servers={}\ngroup.id=connect\nlisteners=http://127.0.0.1:{port}\n\
             config.storage.topic={configs}\noffset.storage.topic={offsets}\nstatus.storage.topic={status}\n\
             offset.storage.partitions=1\nstatus.storage.partitions=1\noffset.flush.interval.ms=100\n\
             key.converter=org.apache.kafka.connect.storage.StringConverter\n\
             value.converter=org.apache.kafka.connect.storage.StringConverter\n\
             plugin.path={}\nplugin.discovery=only_scan\nscheduled.rebalance.max.delay.ms=0\n{more}",
            cluster.bootstrap(),
            dir.join("plugins").display()
        );
        fs::write(dir.join("worker.properties"), properties)?;
        let mut command = apache_kafka::java(jars, "org.apache.kafka.connect.cli.ConnectDistributed", "768m");
        command.arg(dir.join("worker.properties"));
        let process = Process::start(command, &dir.join("worker.log"))?;
        Ok(Worker { process, port })
    }

    /// Calls the worker's REST API, retrying until it succeeds.
    pub fn request(&self, method: &str, path: &str, body: &Value) -> Result<Value> {
        wait::until(&format!("{method} {path}"), TIMEOUT, || {
            let mut curl = Command::new("curl");
            curl.args(["-sS", "--noproxy", "*", "--fail-with-body", "-X", method]);
            if !body.is_null() {
                curl.args(["-H", "Content-Type: application/json", "-d", &body.to_string()]);
            }
            curl.arg(format!("http://127.0.0.1:{}/connectors{path}", self.port));
            Ok(serde_json::from_slice(&clients::run(curl, b"")?).unwrap_or_default())
        })
    }

    /// Makes a connector count to `upto`, and waits for that offset.
    pub fn count_up_to(&self, name: &str, upto: i64) -> Result<()> {
        let config = json!({ "connector.class": "Counter", "upto": upto.to_string() });
        self.request("PUT", &format!("/{name}/config"), &config)?;
        wait::until_equal("its offset", TIMEOUT, json!(upto), || self.offset(name))
    }

    /// Returns a connector's stored offset.
    pub fn offset(&self, name: &str) -> Result<Value> {
        let offsets = self.request("GET", &format!("/{name}/offsets"), &Value::Null)?;
        Ok(offsets["offsets"][0]["offset"]["last"].clone())
    }
}

/// Compiles `Counter` into the plugin directory of the cluster in `dir`.
pub fn compile_connector(dir: &Path) -> Result<()> {
    let source = dir.join("Counter.java");
    fs::write(&source, include_str!("Counter.java"))?;
    let mut javac = Command::new("javac");
    javac
        .arg("-cp")
        .arg(format!("{}/*", apache_kafka::jars()?.display()));
    javac.arg("-d").arg(dir.join("plugins/counter")).arg(source);
    clients::run(javac, b"").map(drop)
}
