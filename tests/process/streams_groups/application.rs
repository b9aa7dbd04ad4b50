//! The instances of `Join.java` on a cluster, with their input and the check of their output.
#![cfg(feature = "nightly")]

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::cluster::Cluster;
use harness::orders::brokers;
use harness::process::Process;
use harness::raw::NewTopic;
use harness::raw::transactions::IsolationLevel;
use harness::tools::kafka;
use harness::tools::load::keyed::KeyedProducer;
use harness::{queries, wait};
use wire::messages::streams_group_describe::{DescribedGroup, StreamsGroupDescribeRequest, TaskIds};

use crate::mirrors::comparison;
use crate::transactions::applications::Background;

/// The application ID.
pub const GROUP: &str = "join";
const TIMEOUT: Duration = Duration::from_secs(240);
/// Each of the three subtopologies has this many tasks. Two of them have state.
const PARTITIONS: usize = 3;

/// A cluster with a steady input, and the running instances by their numbers.
pub struct Application {
    instances: BTreeMap<u16, Process>,
    feeder: Background<Result<usize>>,
    pub cluster: Cluster,
    /// The number of polls in which the group had a warm-up task.
    pub warmups_seen: usize,
}

impl Application {
    /// Starts three brokers and the input.
    pub fn start() -> Result<Self> {
        let cluster = brokers(3)
            .set("group.streams.num.standby.replicas", 1)
            .set("group.streams.min.session.timeout.ms", 10_000)
            .set("group.streams.session.timeout.ms", 10_000)
            .set("group.streams.min.heartbeat.interval.ms", 1_000)
            .set("group.streams.heartbeat.interval.ms", 1_000)
            .set("group.streams.max.assignment.interval.ms", 120_000)
            .start()?;
        Self::on_cluster(cluster)
    }

    /// Starts the input on a running cluster of at least three brokers.
    pub fn on_cluster(cluster: Cluster) -> Result<Self> {
        for topic in ["orders", "payments", "counts"] {
            queries::create_topic(
                &cluster.bootstrap(),
                NewTopic::new(topic, PARTITIONS.try_into()?, 3),
            )?;
        }
        // Kafka Streams partitions with murmur2.
        let producer = KeyedProducer::new(&cluster.bootstrap(), &[("partitioner", "murmur2")])?;
        let feeder = Background::start(move |stop| {
            let mut fed = 0;
            while !stop.load(Ordering::Relaxed) {
                let numbers = || (fed..fed + 10).map(|number: usize| number.to_string());
                producer.write("orders", numbers().map(|number| (number.clone(), Some(number))))?;
                producer.write(
                    "payments",
                    numbers().map(|number| (format!("payment {number}"), Some(number))),
                )?;
                fed += 10;
                wait::sleep(Duration::from_millis(200));
            }
            Ok(fed)
        });
        Ok(Self {
            instances: BTreeMap::new(),
            feeder,
            cluster,
            warmups_seen: 0,
        })
    }

    /// Starts an instance with this `group.protocol`. It keeps its state directory through restarts.
    pub fn start_instance(&mut self, number: u16, protocol: &str) -> Result<()> {
        let mut command = kafka::application("process/streams_groups/Join.java", &[kafka::streams_jars()?])?;
        let dir = self.cluster.dir();
        command
            .arg(self.cluster.bootstrap())
            .arg(dir.join(format!("state-{number}")));
        // The endpoint is only advertised. Nothing listens there or connects to it.
        command
            .args([protocol, &format!("127.0.0.1:{number}")])
            .env("JDK_JAVA_OPTIONS", "-XX:TieredStopAtLevel=1");
        self.instances.insert(
            number,
            Process::start(command, &dir.join(format!("instance-{number}.log")))?,
        );
        Ok(())
    }

    /// Removes an instance. It is killed when the result is dropped.
    pub fn take_instance(&mut self, number: u16) -> Result<Process> {
        self.instances
            .remove(&number)
            .context("the instance is not running")
    }

    /// Waits until the running instances share the tasks evenly, with a standby for each stateful task, and know each
    /// other's endpoints.
    pub fn wait_until_balanced(&mut self) -> Result<()> {
        let count = |tasks: &[TaskIds]| {
            tasks
                .iter()
                .map(|task_ids| task_ids.partitions.len())
                .sum::<usize>()
        };
        let instances = self.instances.len();
        wait::until("a balanced group", TIMEOUT, || {
            wait::sleep(Duration::from_millis(200));
            let group = self.describe()?;
            let assignments = || group.members.iter().map(|member| &member.assignment);
            self.warmups_seen +=
                usize::from(assignments().any(|assignment| !assignment.warmup_tasks.is_empty()));
            let standbys: usize = assignments()
                .map(|assignment| count(&assignment.standby_tasks))
                .sum();
            let is_balanced = (group.group_state == "Stable" && group.members.len() == instances)
                && assignments().all(|assignment| {
                    3 * PARTITIONS / instances <= count(&assignment.active_tasks)
                        && assignment.warmup_tasks.is_empty()
                })
                && standbys == 2 * PARTITIONS * usize::from(instances > 1);
            ensure!(is_balanced, "{group:?}");
            ensure!(
                group.topology_description.is_some(),
                "the group has no topology description"
            );
            let expected = format!("knows {instances} endpoints with {} partitions", 4 * PARTITIONS);
            for number in self.instances.keys() {
                let log = self.log(*number)?;
                let known = log.lines().rfind(|line| line.starts_with("knows"));
                ensure!(known == Some(&expected), "instance {number} {known:?}");
            }
            Ok(())
        })
    }

    /// Waits until the output has grown.
    pub fn wait_for_progress(&self) -> Result<()> {
        let before = output(&self.cluster)?.len();
        wait::until("more output", TIMEOUT, || {
            ensure!(before < output(&self.cluster)?.len(), "it has {before} records");
            Ok(())
        })
    }

    /// Stops the input, and fails unless every pair was counted exactly once.
    pub fn finish(self) -> Result<String> {
        let failures = self.thread_failures()?;
        let fed = self.feeder.finish()??;
        let mut actual = wait::until("the whole output", TIMEOUT, || {
            let output = output(&self.cluster)?;
            ensure!(fed <= output.len(), "{} of {fed} records", output.len());
            Ok(output)
        })?;
        let mut expected: Vec<_> = (0..fed)
            .map(|number| format!("{} {}", number % 10, number / 10 + 1))
            .collect();
        actual.sort();
        expected.sort();
        ensure!(
            actual == expected,
            "{} records for {fed} pairs, with repeated or missing counts",
            actual.len()
        );
        Ok(format!(
            "{fed} pairs, each counted once; {} stream threads failed\n{}",
            failures.len(),
            failures.join("\n")
        ))
    }

    /// Returns the errors that have ended stream threads of the running instances.
    pub fn thread_failures(&self) -> Result<Vec<String>> {
        let logs = self.instances.keys().map(|number| self.log(*number));
        let logs = logs.collect::<Result<String>>()?;
        let failures = logs.lines().filter(|line| line.starts_with("fails: "));
        Ok(failures.map(str::to_owned).collect())
    }

    /// Returns a running instance.
    pub fn instance(&mut self, number: u16) -> Result<&mut Process> {
        self.instances
            .get_mut(&number)
            .context("the instance is not running")
    }

    /// Describes the group.
    pub fn describe(&self) -> Result<DescribedGroup> {
        let request = StreamsGroupDescribeRequest {
            group_ids: vec![GROUP.to_owned()],
            include_topology_description: true,
            ..Default::default()
        };
        let response = queries::loaded_coordinator(&self.cluster.bootstrap(), GROUP)?.call(1, &request)?;
        response
            .groups
            .into_iter()
            .next()
            .context("the response is empty")
    }

    fn log(&self, number: u16) -> Result<String> {
        Ok(std::fs::read_to_string(
            self.cluster.dir().join(format!("instance-{number}.log")),
        )?)
    }
}

fn output(cluster: &Cluster) -> Result<Vec<String>> {
    let records = comparison::read_topic(&cluster.bootstrap(), "counts", IsolationLevel::Committed)?;
    records
        .into_iter()
        .map(|record| Ok(String::from_utf8(record.value.unwrap_or_default())?))
        .collect()
}
