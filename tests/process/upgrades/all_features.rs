//! A rolling upgrade from the previous release and back, under load on every kind of topic and group.
#![cfg(feature = "nightly")]

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::cli::Cli;
use harness::client_config::ConnectionConfig;
use harness::cluster::{Cluster, NodeId};
use harness::diskless::diskless_topic;
use harness::orders::brokers;
use harness::process::Process;
use harness::raw::NewTopic;
use harness::tiered::{Bucket, TieredCluster, tiered_topic};
use harness::tools::load::under_load;
use harness::tools::load::write::{Load, LoadConfig};
use harness::tools::{consumers, kafka};
use harness::{queries, wait};

use crate::mirrors;
use crate::streams_groups::application::Application;

const TIMEOUT: Duration = Duration::from_secs(240);
const PARTITIONS: i32 = 3;
const MIRRORED: &str = "mirrored";

/// The highest level of the previous release.
const PREVIOUS_LEVEL: &str = "millrace.version=7";

/// A topic, and the tool and the option with which a group reads it.
const READERS: [(&str, &str, &str); 4] = [
    ("classic", "kafka-console-share-consumer", "client.id=share"),
    ("tiered", "kafka-console-consumer", "group.protocol=classic"),
    ("diskless", "kafka-console-consumer", "group.protocol=consumer"),
    (MIRRORED, "kafka-console-consumer", "group.protocol=consumer"),
];

/// A topic's producer and the only member of its group.
struct Workload {
    topic: &'static str,
    load: Load,
    _member: Process,
    printed: PathBuf,
}

/// Upgrades and rolls back twice: without finalising, and after finalising and lowering the level again.
pub fn upgrade_and_roll_back(previous: &Path) -> Result<String> {
    let source = mirrors::fixture::builder(1).start()?;
    let TieredCluster {
        cluster,
        bucket: _bucket,
        cli,
        ..
    } = start_cluster(previous, &source)?;
    let mut workloads = Vec::new();
    for reader in READERS {
        workloads.push(Workload::start(&cluster, &source, &cli, reader)?);
    }
    let mut streams = Application::on_cluster(cluster)?;
    streams.start_instance(1, "streams")?;
    let progress = |streams: &Application| {
        workloads.iter().try_for_each(Workload::wait_for_progress)?;
        streams.wait_for_progress()
    };
    progress(&streams)?;
    for finalises in [false, true] {
        roll(&mut streams.cluster, &cli, None)?;
        progress(&streams)?;
        if finalises {
            cli.run("features upgrade")?;
            progress(&streams)?;
            cli.run(&format!("features downgrade --feature {PREVIOUS_LEVEL}"))?;
        }
        roll(&mut streams.cluster, &cli, Some(previous))?;
        progress(&streams)?;
    }

    let groups = cli.run("group list")?;
    let mut lines = vec![format!("24 restarts\n{}", groups.trim_end())];
    for workload in workloads {
        lines.push(workload.finish(&streams.cluster)?);
    }
    let tiers = &cli.json("topic describe tiered")?[0]["tiers"];
    ensure!(
        tiers[0]["remote_bytes"].as_u64() > Some(0),
        "no segment was copied: {tiers}"
    );
    lines.push(format!("streams: {}", streams.finish()?));
    Ok(lines.join("\n"))
}

fn start_cluster(previous: &Path, source: &Cluster) -> Result<TieredCluster> {
    let builder = brokers(3)
        .controllers(3)
        .set("min.insync.replicas", 2)
        .set("share.coordinator.state.topic.num.partitions", 1)
        .binaries(previous.to_owned());
    let tiered = TieredCluster::start(builder, Bucket::directory()?, &[])?;
    let remote = tiered_topic("tiered", PARTITIONS, &[1, 2, 3])
        .with("internal.segment.bytes", "65536")
        .with("local.retention.ms", "1000");
    for topic in [
        NewTopic::new("classic", PARTITIONS, 3),
        remote,
        diskless_topic("diskless", PARTITIONS),
    ] {
        queries::create_topic(&tiered.bootstrap, topic)?;
    }
    queries::create_topic(&source.bootstrap(), NewTopic::new(MIRRORED, PARTITIONS, 1))?;
    tiered.cli.run(&format!(
        "mirror create m --source {} --topic {MIRRORED} --replication-factor 3",
        source.bootstrap()
    ))?;
    Ok(tiered)
}

/// Restarts every node on this release, or on the one in `previous`, each when `millrace roll check` allows it.
fn roll(cluster: &mut Cluster, cli: &Cli, previous: Option<&Path>) -> Result<()> {
    for id in [cluster.controllers(), cluster.brokers()].concat() {
        restart(cluster, cli, id, previous)?;
    }
    Ok(())
}

/// Restarts one node as [`roll`] does.
pub fn restart(cluster: &mut Cluster, cli: &Cli, id: NodeId, previous: Option<&Path>) -> Result<()> {
    ensure!(cluster.terminate(id)?.success(), "node {id} has failed to stop");
    match previous {
        Some(dir) => cluster.roll_back(id, dir)?,
        None => cluster.upgrade(id)?,
    }
    cluster.start_all()?;
    wait::until("every node is in sync", TIMEOUT, || cli.run("roll check"))?;
    Ok(())
}

impl Workload {
    fn start(
        cluster: &Cluster,
        source: &Cluster,
        cli: &Cli,
        (topic, tool, option): (&'static str, &str, &str),
    ) -> Result<Self> {
        let writable = if topic == MIRRORED { source } else { cluster };
        let load = Load::start(LoadConfig {
            records_per_second: 100,
            ..LoadConfig::new(&writable.bootstrap(), topic, PARTITIONS).with_defaults()
        })?;
        let group = format!("{topic}-readers");
        let mut command = kafka::tool(tool)?;
        command.args(["--bootstrap-server", &cluster.bootstrap(), "--topic", topic]);
        command.args(["--group", &group, "--command-property", option]);
        if tool.contains("share") {
            cli.run(&format!(
                "config set group:{group} share.auto.offset.reset=earliest"
            ))?;
        } else {
            command.arg("--from-beginning");
        }
        let printed = cluster.dir().join(format!("{group}.out"));
        Ok(Self {
            topic,
            load,
            _member: Process::start(command, &printed)?,
            printed,
        })
    }

    /// Waits until the group has read records that are produced after this call.
    fn wait_for_progress(&self) -> Result<()> {
        self.load.wait_for_more(100, TIMEOUT)?;
        wait_until_printed(&self.printed, self.load.acknowledged())
    }

    fn finish(self, cluster: &Cluster) -> Result<String> {
        let history = self.load.finish()?;
        let count = history.sends.len();
        if self.topic == MIRRORED {
            mirrors::fixture::wait_until_caught_up(&cluster.bootstrap(), "m")?;
        }
        wait_until_printed(&self.printed, count)?;
        let client_config = ConnectionConfig::from(cluster.bootstrap().as_str());
        let verdict = under_load::verify(&client_config, self.topic, PARTITIONS, history)?;
        Ok(format!("{}: {verdict}; its group has read all", self.topic))
    }
}

/// Waits until a member has printed each of the first `count` records.
fn wait_until_printed(file: &Path, count: usize) -> Result<()> {
    wait::until("the group has read every record", TIMEOUT, || {
        wait::sleep(Duration::from_millis(200));
        let printed = consumers::numbers(&String::from_utf8_lossy(&std::fs::read(file)?));
        let missing = (0..count).find(|number| !printed.contains(number));
        ensure!(missing.is_none(), "{} lacks record {missing:?}", file.display());
        Ok(())
    })
}
