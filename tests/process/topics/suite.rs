//! `cargo acceptance partitions`: the cost of idle partitions on one controller and three brokers, with three replicas each.
//!
//! A check fails if an operation fails. Its time is printed and not asserted, because it depends on the machine.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::clients::{millrace, millrace_command};
use harness::cluster::{Cluster, broker};
use harness::raw::requests::Partition;
use harness::raw::{Batch, Connection, NewTopic, code};
use harness::{queries, wait};
use serde_json::Value;

use crate::report::{Report, at_least};

const PARTITIONS_PER_TOPIC: i32 = 1_000;
/// With this many, only `millrace cluster check` is measured.
const CHECKED_PARTITIONS: i32 = 100_000;
const TIMEOUT: Duration = Duration::from_secs(300);
/// The time for the kernel to write the new directories to disk.
const SETTLE_TIME: Duration = Duration::from_secs(10);
const REST_TIME: Duration = Duration::from_secs(20);

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    for count in [0, 3_000, 30_000, CHECKED_PARTITIONS] {
        let name = format!("{count} idle:");
        if !report.selects_any(&name) {
            continue;
        }
        let topics = (0..count / PARTITIONS_PER_TOPIC)
            .map(|index| format!("idle-{index}"))
            .collect();
        let Some(mut idle) = report.setup(&format!("{name} create"), || IdlePartitions::create(topics))
        else {
            continue;
        };
        if count == CHECKED_PARTITIONS {
            report.check(&format!("{name} cluster check"), || idle.cluster_check());
            continue;
        }
        report.check(&format!("{name} at rest"), || idle.at_rest());
        report.check(&format!("{name} light load"), || idle.light_load());
        if count > 0 {
            report.check(&format!("{name} restart"), || idle.restart());
            report.check(&format!("{name} fence"), || idle.fence());
            report.check(&format!("{name} delete"), || idle.delete());
        }
    }
}

struct IdlePartitions {
    cluster: Cluster,
    topics: Vec<String>,
}

/// Returns the seconds that `work` takes.
fn timed(work: impl FnOnce() -> Result<()>) -> Result<f64> {
    let started = Instant::now();
    work()?;
    Ok(started.elapsed().as_secs_f64())
}

impl IdlePartitions {
    fn create(topics: Vec<String>) -> Result<(Self, String)> {
        let cluster = Cluster::builder()
            .brokers(3)
            .set("auto.leader.rebalance.enable", false)
            .start()?;
        let idle = Self { cluster, topics };
        let seconds = timed(|| {
            let mut connection = idle.connect()?;
            for name in &idle.topics {
                let results = connection.create_topics(&[NewTopic::new(name, PARTITIONS_PER_TOPIC, 3)])?;
                ensure!(
                    results.iter().all(|(_, error, _)| *error == code::NONE),
                    "{results:?}"
                );
            }
            idle.write_to_last_partition()
        })?;
        Ok((idle, format!("{seconds:.2} s")))
    }

    fn connect(&self) -> Result<Connection> {
        let connection = Connection::open(&self.cluster.address(broker(1))?)?;
        connection.set_timeout(TIMEOUT)?;
        Ok(connection)
    }

    /// Waits until all replicas of the newest partition have a record. Brokers open their logs in metadata order.
    fn write_to_last_partition(&self) -> Result<()> {
        let (Some(topic), index) = (self.topics.last(), PARTITIONS_PER_TOPIC - 1) else {
            return Ok(());
        };
        wait::until_equal("a write", TIMEOUT, code::NONE, || {
            let mut leader = queries::leader(&self.cluster.bootstrap(), topic, index)?;
            Ok(leader
                .produce(topic, index, -1, &Batch::new(&[b"x"]).bytes())?
                .error)
        })
    }

    /// Returns the CPU time and the resident memory of the three brokers.
    fn usage(&self) -> Result<(Duration, u64)> {
        let mut total = (Duration::ZERO, 0);
        for id in self.cluster.brokers() {
            let stats = self.cluster.process_stats(id)?;
            total = (total.0 + stats.cpu, total.1 + stats.resident_bytes);
        }
        Ok(total)
    }

    /// Times the whole command, with the download of the metadata. Its goal is 2 s.
    fn cluster_check(&self) -> Result<String> {
        wait::sleep(SETTLE_TIME);
        let seconds = timed(|| {
            let output = millrace_command(&self.cluster.bootstrap(), "cluster check --json")?.output()?;
            let report: Value = serde_json::from_slice(&output.stdout)?;
            ensure!(report["checked"]["partitions"] == CHECKED_PARTITIONS, "{report}");
            ensure!(
                report["unknown"].as_array().is_some_and(Vec::is_empty),
                "{report}"
            );
            Ok(())
        })?;
        Ok(format!("{seconds:.2} s"))
    }

    fn at_rest(&self) -> Result<String> {
        wait::sleep(SETTLE_TIME);
        let (before, _) = self.usage()?;
        wait::sleep(REST_TIME);
        let (after, resident_bytes) = self.usage()?;
        let percent = 100.0 * (after - before).as_secs_f64() / REST_TIME.as_secs_f64();
        Ok(format!(
            "three brokers use {percent:.1} % of a core and {} MiB",
            resident_bytes >> 20
        ))
    }

    fn light_load(&self) -> Result<String> {
        let line = "bench --replication-factor 3 --rate 200 --linger-ms 0 --seconds 15 --warm-up 3 --json";
        let result: Value = serde_json::from_str(&millrace(&self.cluster.bootstrap(), line)?)?;
        at_least("records", result["records"].as_u64().unwrap_or(0), 2_000)?;
        let figure = |name: &str| {
            result["figures"][name]
                .as_f64()
                .with_context(|| format!("{name} in {result}"))
        };
        Ok(format!(
            "ack p50 {:.2} ms, p99 {:.2} ms, broker CPU {:.2} ms per record",
            figure("ack p50 ms, from due")?,
            figure("ack p99 ms, from due")?,
            figure("brokers' CPU s per million records")? / 1_000.0,
        ))
    }

    fn restart(&mut self) -> Result<String> {
        let stop = timed(|| {
            let status = self.cluster.terminate(broker(3))?;
            ensure!(status.success(), "{status}");
            Ok(())
        })?;
        let start = timed(|| self.cluster.start_all())?;
        let rejoin = timed(|| self.wait_for_all(|partition| partition.isr.len() == 3))?;
        let elect = timed(|| {
            self.connect()?.elect_all_preferred_leaders()?;
            self.wait_for_all(|partition| partition.replicas.first() == Some(&partition.leader))
        })?;
        Ok(format!(
            "graceful stop {stop:.2} s, start {start:.2} s, then in every ISR after {rejoin:.2} s; preferred election {elect:.2} s"
        ))
    }

    fn fence(&mut self) -> Result<String> {
        self.cluster.kill(broker(3))?;
        let seconds = timed(|| {
            self.wait_for_all(|partition| [1, 2].contains(&partition.leader) && partition.isr.len() == 2)
        })?;
        self.cluster.start_all()?;
        self.wait_for_all(|partition| partition.isr.len() == 3)?;
        Ok(format!(
            "every partition has a live leader {seconds:.2} s after a kill"
        ))
    }

    fn delete(&self) -> Result<String> {
        let seconds = timed(|| {
            let mut connection = self.connect()?;
            for name in &self.topics {
                let results = connection.delete_topics(&[name])?;
                ensure!(
                    results.iter().all(|(_, error)| *error == code::NONE),
                    "{results:?}"
                );
            }
            wait::until("no log in place", TIMEOUT, || self.expect_no_logs())
        })?;
        Ok(format!("{seconds:.2} s"))
    }

    fn expect_no_logs(&self) -> Result<()> {
        for id in self.cluster.brokers() {
            for entry in std::fs::read_dir(self.cluster.data_dir(id)?)? {
                let name = entry?.file_name().to_string_lossy().into_owned();
                ensure!(
                    !name.starts_with("idle-") || name.ends_with("-delete"),
                    "{name} on {id}"
                );
            }
        }
        Ok(())
    }

    /// Waits until the metadata of broker 1 shows every partition in a state.
    fn wait_for_all(&self, is_reached: impl Fn(&Partition) -> bool) -> Result<()> {
        let address = self.cluster.address(broker(1))?;
        self.topics.iter().try_for_each(|topic| {
            wait::until(topic, TIMEOUT, || {
                let behind = queries::partitions(&address, topic)?
                    .into_iter()
                    .find(|partition| !is_reached(partition));
                ensure!(behind.is_none(), "{behind:?}");
                Ok(())
            })
        })
    }
}
