//! One fault run: three replicas under load from two stock clients, a host fault, and an audit of every record. It must
//! not know what the fault is.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use harness::cluster::{Cluster, ClusterBuilder, NodeId};
use harness::raw::NewTopic;
use harness::tools::load::java::JavaLoad;
use harness::tools::load::{Load, LoadConfig};
use harness::{http_probe, queries, wait};

use super::reading;
use super::record_audit::RecordAudit;

/// The topics: one for each client, since the oracle must know every record.
const TOPICS: [&str; 2] = ["librdkafka", "java"];
const PARTITIONS: i32 = 6;
/// Small, so that segments roll and sync during the fault.
const SEGMENT_BYTES: &str = "1048576";
const PAYLOAD_BYTES: usize = 500;
/// Minimum acknowledged records per client for a check to be meaningful.
pub const RECORDS_MIN: usize = 10_000;
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);
/// A follower learns the high watermark from its next fetch response, within `replica.fetch.wait.max.ms`. If it is left
/// alone before that, below min ISR, it has the last records but cannot expose them.
const HIGH_WATERMARK_DELAY: Duration = Duration::from_millis(1500);

/// The broker that single-host faults target.
pub const FAULTY_BROKER: NodeId = NodeId(1);

/// Three replicas, each with a host of its own.
pub fn three_brokers() -> ClusterBuilder {
    Cluster::builder().controllers(1).brokers(3)
}

/// A cluster under load.
pub struct FaultRun<'a> {
    pub cluster: &'a mut Cluster,
    load: Load,
    java: JavaLoad,
}

impl FaultRun<'_> {
    /// Runs `fault` under load, waits for recovery, and audits the records. `fault` returns a description of what it
    /// did.
    pub fn run(
        cluster: &mut Cluster,
        fault: impl FnOnce(&mut FaultRun<'_>) -> Result<String>,
    ) -> Result<String> {
        let (summary, audits) = FaultRun::run_load(cluster, fault)?;
        verify(cluster, summary, &audits)
    }

    /// Like `run`, but also checks that broker `id` alone has every record, because the others could hide a loss.
    pub fn run_and_verify_replica(
        cluster: &mut Cluster,
        id: NodeId,
        fault: impl FnOnce(&mut FaultRun<'_>) -> Result<String>,
    ) -> Result<String> {
        let (summary, mut audits) = FaultRun::run_load(cluster, fault)?;
        let summary = summary.and_then(|summary| {
            stop_other_brokers(cluster, id)?;
            read(&cluster.address(id)?, &format!("broker {id} alone"), &mut audits);
            Ok(summary)
        });
        verify(cluster, summary, &audits)
    }

    fn run_load(
        cluster: &mut Cluster,
        fault: impl FnOnce(&mut FaultRun<'_>) -> Result<String>,
    ) -> Result<(Result<String>, [RecordAudit; 2])> {
        let bootstrap = cluster.bootstrap();
        for topic in TOPICS {
            let topic = NewTopic::new(topic, PARTITIONS, 3).with("min.insync.replicas", "2");
            queries::create_topic(&bootstrap, topic.with("segment.bytes", SEGMENT_BYTES))?;
        }
        let plan = LoadConfig {
            payload_bytes: PAYLOAD_BYTES,
            ..LoadConfig::new(&bootstrap, TOPICS[0], PARTITIONS)
        };
        let mut run = FaultRun {
            cluster,
            load: Load::start(plan.with_defaults())?,
            java: JavaLoad::start(&bootstrap, TOPICS[1])?,
        };
        run.wait_for_acks(2_000)?;
        let from = Instant::now();
        let summary = fault(&mut run).and_then(|summary| run.wait_until_healthy().map(|()| summary));
        let to = Instant::now();
        // Collect the measurements even after a failure, when they matter most.
        let (written, java_report) = (run.load.finish_lenient(), run.java.finish_lenient());
        let mut audits = RecordAudit::of_both_clients(written, java_report, from..to);
        read(&bootstrap, "read back", &mut audits);
        Ok((summary, audits))
    }

    /// Waits until each client has this many more acknowledged records.
    pub fn wait_for_acks(&self, records: usize) -> Result<()> {
        self.load.wait_for_more(records, RECOVERY_TIMEOUT)?;
        self.java.wait_for_more(records, RECOVERY_TIMEOUT)
    }

    /// Restarts `id` whenever it exits, as a service manager does, until it is ready. Returns the number of restarts.
    pub fn restart_until_ready(&mut self, id: NodeId) -> Result<u32> {
        let (mut starts, address) = (0, self.cluster.metrics_address(id)?);
        wait::until(&format!("broker {id} serves again"), RECOVERY_TIMEOUT, || {
            starts += u32::from(self.cluster.restart_if_exited(id)?.is_some());
            http_probe::ready(&address)
        })?;
        Ok(starts)
    }

    /// Waits until every ISR is full and every partition acknowledges writes from both clients.
    pub fn wait_until_healthy(&mut self) -> Result<()> {
        self.cluster.wait_until_serving()?;
        for topic in TOPICS {
            queries::wait_for_full_isr(&self.cluster.bootstrap(), topic, RECOVERY_TIMEOUT)?;
        }
        let since = Instant::now();
        let all = PARTITIONS.unsigned_abs() as usize;
        wait::until_equal(
            "every partition acknowledges",
            RECOVERY_TIMEOUT,
            [all, all],
            || {
                let (load, java) = (self.load.acknowledgements(), self.java.report().acknowledgements);
                Ok([load.partitions_since(since), java.partitions_since(since)])
            },
        )
    }
}

/// Stops all other brokers gracefully, and waits until `id` leads every partition.
fn stop_other_brokers(cluster: &mut Cluster, id: NodeId) -> Result<()> {
    wait::sleep(HIGH_WATERMARK_DELAY);
    for other in cluster.brokers().into_iter().filter(|other| *other != id) {
        let status = cluster.terminate(other)?;
        ensure!(status.success(), "broker {other} ended with {status}");
    }
    let (address, leader) = (cluster.address(id)?, id.0.cast_signed());
    for topic in TOPICS {
        wait::until(
            &format!("broker {id} leads all of {topic}"),
            RECOVERY_TIMEOUT,
            || {
                let partitions = queries::partitions(&address, topic)?;
                let other = partitions.iter().find(|partition| partition.leader != leader);
                ensure!(other.is_none(), "{other:?}");
                Ok(())
            },
        )?;
    }
    Ok(())
}

fn read(bootstrap: &str, source: &str, audits: &mut [RecordAudit; 2]) {
    for (topic, audit) in TOPICS.into_iter().zip(audits) {
        audit.verify(source, reading::read(bootstrap, topic, PARTITIONS));
    }
}

fn verify(cluster: &mut Cluster, summary: Result<String>, audits: &[RecordAudit; 2]) -> Result<String> {
    let result = summarize(summary, audits);
    if result.is_err() {
        cluster.keep_if_requested();
    }
    result
}

fn summarize(summary: Result<String>, audits: &[RecordAudit; 2]) -> Result<String> {
    let stats = format!("{}\n{}", audits[0], audits[1]);
    let summary = match summary {
        Ok(summary) => format!("{summary}\n{stats}"),
        Err(error) => bail!("{error:#}\n{stats}"),
    };
    ensure!(audits.iter().all(RecordAudit::is_clean), "{summary}");
    let min = audits.iter().map(|audit| audit.acknowledged).min();
    ensure!(
        min >= Some(RECORDS_MIN),
        "fewer than {RECORDS_MIN} acknowledged prove nothing: {summary}"
    );
    Ok(summary)
}
