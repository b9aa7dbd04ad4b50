//! The cluster and the database of the pipelines, and the manual's examples with their addresses.
#![cfg(feature = "nightly")]

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::binaries::workspace;
use harness::cluster::{Cluster, NodeId};
use harness::tools::connect::Worker;
use harness::{apache_kafka, clients, wait};
use serde_json::Value;

use super::postgres::Postgres;

pub const TOPIC: &str = "outbox.event.order";
/// A JVM starts slowly on a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(240);

pub struct Pipeline {
    pub cluster: Cluster,
    pub postgres: Postgres,
}

/// An event of the outbox.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Order {
    pub customer: String,
    pub id: u64,
}

impl Pipeline {
    pub fn start() -> Result<Pipeline> {
        let builder = Cluster::builder().controllers(3).brokers(3).production_timers();
        let mut cluster = builder.set("default.replication.factor", 3).start()?;
        cluster.keep_if_requested();
        Ok(Pipeline {
            cluster,
            postgres: Postgres::start()?,
        })
    }

    /// Returns the manual's code block that contains `marker`.
    pub fn example(&self, marker: &str) -> Result<String> {
        let page = std::fs::read_to_string(workspace().join("deploy/docs/develop/change-data-capture.md"))?;
        let mut blocks = page.split("```").skip(1).step_by(2);
        let block = blocks
            .find(|block| block.contains(marker))
            .and_then(|block| block.split_once('\n'));
        let (_, text) = block.with_context(|| format!("the manual has no example with {marker}"))?;
        let dir = self.cluster.dir().display();
        Ok(text
            .replace("5432", &self.postgres.port.to_string())
            .replace("localhost:9092", &self.cluster.bootstrap())
            .replace("/opt/plugins", &format!("{dir}/plugins"))
            .replace("/var/lib/warehouse", &format!("{dir}/warehouse")))
    }

    /// Replaces the workers' plugins with the connector of a Maven profile.
    pub fn install_plugin(&self, profile: &str) -> Result<()> {
        let plugins = self.cluster.dir().join("plugins");
        std::fs::create_dir_all(&plugins)?;
        let link = plugins.join("connector");
        if link.exists() {
            std::fs::remove_file(&link)?;
        }
        // The worker supplies these libraries.
        let jars = jars(profile, &["-DexcludeGroupIds=org.apache.kafka,org.slf4j"])?;
        Ok(std::os::unix::fs::symlink(jars, link)?)
    }

    pub fn start_worker(&self, jars: &Path) -> Result<Worker> {
        Worker::start_from(jars, &self.cluster, &self.example("plugin.path")?)
    }

    /// Kills a node, and starts it again once `progress` has succeeded without it.
    pub fn kill_and_restart(
        &mut self,
        node: NodeId,
        progress: impl FnOnce(&Self) -> Result<()>,
    ) -> Result<()> {
        self.cluster.kill(node)?;
        progress(self).with_context(|| format!("without node {node}"))?;
        self.cluster.start(node)?;
        wait::until("the cluster is healthy", TIMEOUT, || {
            self.millrace("status --check")
        })
        .map(drop)
    }

    pub fn millrace(&self, line: &str) -> Result<String> {
        clients::millrace(&self.cluster.bootstrap(), line)
    }

    /// Returns the committed rows, sorted by customer and ID.
    pub fn rows(&self) -> Result<Vec<Order>> {
        let rows = self
            .postgres
            .query("postgres", "select row_to_json(orders) from orders")?;
        let mut orders = parse_orders(&rows)?;
        orders.sort();
        Ok(orders)
    }

    /// Returns the events of a topic by customer, and for each in the order of the log.
    pub fn events(&self, topic: &str, isolation: &str) -> Result<Vec<Order>> {
        let line =
            format!("consume {topic} --from-beginning --exit-at-end --timeout 20 --isolation {isolation}");
        let mut orders = parse_orders(&self.millrace(&line)?)?;
        orders.sort_by(|one, other| one.customer.cmp(&other.customer));
        Ok(orders)
    }

    /// Waits until a topic has at least as many committed events as `expected`, and fails unless it has exactly those.
    pub fn expect_events(&self, topic: &str, expected: &[Order]) -> Result<()> {
        let events = self.wait_for_events(topic, expected.len())?;
        let difference = events.iter().zip(expected).find(|(event, row)| event != row);
        ensure!(
            events == expected,
            "{} events for {} rows; the first difference is {difference:?}",
            events.len(),
            expected.len()
        );
        Ok(())
    }

    pub fn wait_for_events(&self, topic: &str, count: usize) -> Result<Vec<Order>> {
        wait::until("the events arrive", TIMEOUT, || {
            wait::sleep(Duration::from_millis(500));
            let events = self.events(topic, "read_committed")?;
            ensure!(count <= events.len(), "{} of {count} have arrived", events.len());
            Ok(events)
        })
    }
}

fn parse_orders(lines: &str) -> Result<Vec<Order>> {
    let parse = |line: &str| {
        let value: Value = line.parse().ok()?;
        Some(Order {
            customer: value["customer"].as_str()?.to_owned(),
            id: value["id"].as_u64()?,
        })
    };
    lines
        .lines()
        .map(|line| parse(line).with_context(|| format!("{line} is not an order")))
        .collect()
}

/// Returns the folder with the jars of a profile of `tests/process/pom.xml`, and fetches them if needed.
pub fn jars(profile: &str, options: &[&str]) -> Result<PathBuf> {
    let dir = apache_kafka::cache()?.join("pipelines").join(profile);
    let selection = format!("-P{profile}");
    let options = [&[selection.as_str(), "-DincludeScope=runtime"], options].concat();
    apache_kafka::fetch_project("tests/process/pom.xml", &dir, &options)?;
    Ok(dir)
}
