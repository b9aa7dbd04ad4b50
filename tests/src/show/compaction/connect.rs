//! A worker of Kafka Connect keeps all that it knows in three compacted topics: a new one must find it there.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::cases::compaction::eager;
use crate::cluster::{Cluster, ports};
use crate::load::keyed::{newest, read};
use crate::process::Process;
use crate::raw::requests::NewTopic;
use crate::{ask, clients, kafka, wait};

const LIMIT: Duration = Duration::from_secs(180);
const TOPICS: [&str; 3] = ["connect-configs", "connect-offsets", "connect-status"];
const ROUNDS: i64 = 6;
const EACH: i64 = 50;

struct Worker {
    process: Process,
    port: u16,
}

impl Worker {
    fn start(cluster: &Cluster) -> Result<Worker> {
        let (folder, port) = (cluster.folder(), ports::free()?);
        let [configs, offsets, status] = TOPICS;
        let properties = format!(
            "bootstrap.servers={}\ngroup.id=connect\nlisteners=http://127.0.0.1:{port}\n\
             config.storage.topic={configs}\noffset.storage.topic={offsets}\nstatus.storage.topic={status}\n\
             offset.storage.partitions=1\nstatus.storage.partitions=1\noffset.flush.interval.ms=100\n\
             key.converter=org.apache.kafka.connect.storage.StringConverter\n\
             value.converter=org.apache.kafka.connect.storage.StringConverter\n\
             plugin.path={}\nplugin.discovery=only_scan\nscheduled.rebalance.max.delay.ms=0\n",
            cluster.bootstrap(),
            folder.join("plugins").display()
        );
        fs::write(folder.join("worker.properties"), properties)?;
        let mut command = kafka::tool("connect-distributed")?;
        command.arg(folder.join("worker.properties"));
        let process = Process::start(command, &folder.join("worker.log"))?;
        Ok(Worker { process, port })
    }

    /// Asks its REST interface, until it has an answer that is no error.
    fn ask(&self, method: &str, path: &str, body: &Value) -> Result<Value> {
        wait::until(&format!("{method} {path}"), LIMIT, || {
            let mut curl = Command::new("curl");
            curl.args(["-sS", "--noproxy", "*", "--fail-with-body", "-X", method]);
            if !body.is_null() {
                curl.args(["-H", "Content-Type: application/json", "-d", &body.to_string()]);
            }
            curl.arg(format!("http://127.0.0.1:{}/connectors{path}", self.port));
            Ok(serde_json::from_slice(&clients::run(curl, b"")?).unwrap_or_default())
        })
    }

    /// Lets a connector count up to there, and waits until that is its offset.
    fn count(&self, name: &str, upto: i64) -> Result<()> {
        let config = json!({ "connector.class": "Counter", "upto": upto.to_string() });
        self.ask("PUT", &format!("/{name}/config"), &config)?;
        wait::until_equal("its offset", LIMIT, json!(upto), || self.offset(name))
    }

    fn offset(&self, name: &str) -> Result<Value> {
        let offsets = self.ask("GET", &format!("/{name}/offsets"), &Value::Null)?;
        Ok(offsets["offsets"][0]["offset"]["last"].clone())
    }
}

fn compile_connector(folder: &Path) -> Result<()> {
    let source = folder.join("Counter.java");
    fs::write(&source, include_str!("Counter.java"))?;
    let mut javac = Command::new("javac");
    javac.arg("-cp").arg(format!("{}/*", kafka::jars()?.display()));
    javac.arg("-d").arg(folder.join("plugins/counter")).arg(source);
    clients::run(javac, b"").map(drop)
}

pub(super) fn rebuilt_after_kills() -> Result<String> {
    let mut cluster = eager()
        .brokers(3)
        .set("log.cleaner.max.compaction.lag.ms", 500)
        .start()?;
    let bootstrap = cluster.bootstrap();
    compile_connector(cluster.folder())?;
    ask::create(&bootstrap, NewTopic::new("counted", 1, 3))?;
    let mut worker = Worker::start(&cluster)?;
    worker.count("removed", 1)?;
    worker.ask("DELETE", "/removed", &Value::Null)?;
    for (round, id) in (1..=ROUNDS).zip(cluster.brokers().into_iter().cycle()) {
        worker.count("kept", round * EACH)?;
        cluster.restart(id)?;
        cluster.wait_until_serving()?;
        TOPICS
            .iter()
            .try_for_each(|topic| ask::everything_in_sync(&bootstrap, topic, LIMIT))?;
    }
    worker.process.kill()?;
    let left = TOPICS.map(|topic| until_compacted(&bootstrap, topic));
    let left = left.into_iter().collect::<Result<Vec<_>>>()?;
    cluster.kill_all(&cluster.brokers())?;
    cluster.start_all()?;

    let worker = Worker::start(&cluster)?;
    wait::until_equal("its connectors", LIMIT, json!(["kept"]), || {
        worker.ask("GET", "", &Value::Null)
    })?;
    let config = worker.ask("GET", "/kept/config", &Value::Null)?;
    ensure!(config["upto"] == json!((ROUNDS * EACH).to_string()), "{config}");
    ensure!(worker.offset("kept")? == json!(ROUNDS * EACH), "another offset");
    let before = read(&bootstrap, "counted", 1)?.len();
    worker.count("kept", (ROUNDS + 1) * EACH)?;
    let counted = read(&bootstrap, "counted", 1)?;
    let first = counted.get(before).context("nothing new")?;
    ensure!(
        first.pair.1 == Some((ROUNDS * EACH + 1).to_string()),
        "it went on at {first:?}"
    );
    Ok(format!(
        "after {} kills of brokers a new worker has the connector, its last config and its offset\n{}",
        ROUNDS + 3,
        left.join(", ")
    ))
}

fn until_compacted(bootstrap: &str, topic: &str) -> Result<String> {
    wait::until(&format!("{topic} is compacted"), LIMIT, || {
        let records = read(bootstrap, topic, 1)?;
        let written = records.last().context("it is empty")?.offset + 1;
        ensure!(
            records == newest(&records) && (records.len() as i64) < written,
            "{records:?}"
        );
        Ok(format!("{topic}: {} of {written} records", records.len()))
    })
}
