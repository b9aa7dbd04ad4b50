//! A cluster under load from an idempotent producer and a tail reader. The checker verifies the history at the end.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use oracle::{History, Reader, Verdict, check};

use super::load::{Load, LoadConfig, TailReader, read_all};
use crate::cluster::Cluster;
use crate::load::Acknowledgements;
use crate::raw::Connection;
use crate::raw::requests::{NewTopic, code};
use crate::{queries, wait};

/// The topic under load: replication factor 3, min.insync.replicas 2.
pub const TOPIC: &str = "siege";

/// The partition count of `TOPIC`.
pub const PARTITIONS: i32 = 12;

/// The timeout for the cluster to recover from any fault.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(90);

/// A cluster under load.
pub struct VerifiedLoad {
    pub cluster: Cluster,
    /// The longest gap between a partition's acknowledgements while no fault was injected.
    pub baseline_gap: Duration,
    load: Load,
    tail: TailReader,
    probe_count: u32,
}

/// The impact of one fault.
#[derive(Clone, Copy, Debug)]
pub struct FaultTiming {
    /// The number of records acknowledged during the fault and recovery.
    pub acknowledged: usize,
    /// The longest gap between a partition's acknowledgements.
    pub gap: Duration,
}

impl VerifiedLoad {
    /// Creates the topic, starts the load, and measures the baseline gap for the `baseline` duration.
    pub fn start(cluster: Cluster, baseline: Duration) -> Result<VerifiedLoad> {
        let mut this = VerifiedLoad::start_with(cluster, |plan| plan)?;
        this.measure_baseline(baseline);
        Ok(this)
    }

    /// Like `start`, but with default client settings and without measuring the baseline.
    pub fn start_with_defaults(cluster: Cluster) -> Result<VerifiedLoad> {
        VerifiedLoad::start_with(cluster, LoadConfig::with_defaults)
    }

    /// Measures the baseline gap for the `baseline` duration.
    pub fn measure_baseline(&mut self, baseline: Duration) {
        let from = Instant::now();
        wait::sleep(baseline);
        self.baseline_gap = self.load.acknowledgements().longest_gap(from, Instant::now());
    }

    fn start_with(cluster: Cluster, plan: fn(LoadConfig) -> LoadConfig) -> Result<VerifiedLoad> {
        let bootstrap = cluster.bootstrap();
        let topic = NewTopic::new(TOPIC, PARTITIONS, 3).with("min.insync.replicas", "2");
        queries::create_topic(&bootstrap, topic)?;
        let tail = TailReader::start(&bootstrap, TOPIC, PARTITIONS, Reader(1))?;
        let load = Load::start(plan(LoadConfig::new(&bootstrap, TOPIC, PARTITIONS)))?;
        load.wait_for_more(5_000, Duration::from_secs(60))?;
        Ok(VerifiedLoad {
            cluster,
            baseline_gap: Duration::ZERO,
            load,
            tail,
            probe_count: 0,
        })
    }

    /// Injects a fault, waits until the cluster is healthy and acknowledges writes again, and returns the impact.
    pub fn inject(&mut self, fault: impl FnOnce(&mut VerifiedLoad) -> Result<()>) -> Result<FaultTiming> {
        let from = Instant::now();
        fault(self)?;
        self.wait_until_healthy()?;
        self.load.wait_for_more(2_000, RECOVERY_TIMEOUT)?;
        self.wait_for_all_partitions(Instant::now())?;
        let to = Instant::now();
        let acks: Acknowledgements = self.load.acknowledgements();
        Ok(FaultTiming {
            acknowledged: acks.count_between(from, to),
            gap: acks.longest_gap(from, to),
        })
    }

    /// Waits until every partition has acknowledged a record after `since`, so that one fault's cost is not attributed
    /// to the next.
    fn wait_for_all_partitions(&self, since: Instant) -> Result<()> {
        wait::until_equal(
            "every partition acknowledges",
            RECOVERY_TIMEOUT,
            PARTITIONS as usize,
            || Ok(self.load.acknowledgements().partitions_since(since)),
        )
    }

    /// Waits for `records` more acknowledgements.
    pub fn wait_for_acks(&self, records: usize) -> Result<()> {
        self.load.wait_for_more(records, RECOVERY_TIMEOUT)
    }

    /// Waits until every broker reports a full ISR.
    pub fn wait_until_healthy(&mut self) -> Result<()> {
        self.cluster.wait_until_serving()?;
        queries::wait_for_full_isr(&self.cluster.bootstrap(), TOPIC, RECOVERY_TIMEOUT)
    }

    /// Returns the time from `since` to the next metadata commit, by creating topics through any broker until one
    /// succeeds. Each topic has three replicas: a broker that holds the only replica is not fenced before its session
    /// timeout, which would skew later measurements.
    pub fn time_to_next_commit(&mut self, since: Instant) -> Result<Duration> {
        let brokers = self.cluster.brokers();
        let addresses = brokers
            .into_iter()
            .filter(|id| self.cluster.is_running(*id))
            .collect::<Vec<_>>();
        let addresses = addresses
            .into_iter()
            .map(|id| self.cluster.address(id))
            .collect::<Result<Vec<_>>>()?;
        wait::until("a metadata commit", Duration::from_secs(30), || {
            self.probe_count += 1;
            let at = &addresses[self.probe_count as usize % addresses.len()];
            let mut connection = Connection::open(at)?;
            connection.set_timeout(Duration::from_secs(5))?;
            let topic = NewTopic::new(&format!("commit-{}", self.probe_count), 1, 3);
            let response = connection.create_topics(&[topic])?;
            let error = response.first().context("an answer")?.1;
            ensure!(error == code::NONE, "error {error}");
            Ok(())
        })?;
        Ok(since.elapsed())
    }

    /// Stops the load, reads all records, and runs the checker. An unexpected line in any node's log is an error.
    pub fn finish(self) -> Result<Verdict> {
        let bootstrap = self.cluster.bootstrap();
        let written = self.load.finish()?;
        ensure!(written.errors.is_empty(), "the producer saw {:?}", written.errors);
        let mut reads = self.tail.finish()?;
        reads.extend(read_all(
            &bootstrap,
            TOPIC,
            PARTITIONS,
            Reader(2),
            RECOVERY_TIMEOUT,
        )?);
        let complete = [Reader(2)].into();
        let verdict = check(&History {
            sends: written.sends,
            reads,
            complete,
            ..History::default()
        });
        let unexpected = self.cluster.unexpected_log_lines();
        ensure!(
            unexpected.is_empty(),
            "alarms in the logs:\n{}",
            unexpected.join("\n")
        );
        Ok(verdict)
    }
}
