//! Store requests, metadata commits, and the bytes between nodes.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, ClusterBuilder, broker};
use harness::tiered::{Operation, StoreRequest};
use harness::wait;

use super::goals::{goals, start};
use super::workload::Workload;

/// The time for which requests are counted, and the time under load before it.
#[derive(Clone, Copy)]
pub struct Period {
    warm_up: Duration,
    window: Duration,
    broker_keys: &'static [(&'static str, &'static str)],
}

impl Period {
    /// One flush interval. At a high rate, the first flush has started before it.
    pub const FLUSH: Self = Self {
        warm_up: Duration::from_secs(5),
        window: Duration::from_secs(30),
        broker_keys: &[],
    };

    /// One round of merges, at a fifth of the default interval. That shortens the check and raises the cost.
    pub const MERGE: Self = Self {
        warm_up: Duration::from_secs(120),
        window: Duration::from_secs(130),
        broker_keys: &[("diskless.merge.interval.ms", "120000")],
    };
}

/// What a cluster used during a [`Period`].
struct Usage {
    seconds: f64,
    produced_mib: f64,
    requests: Vec<StoreRequest>,
    /// Those of broker 1.
    commits: f64,
    bytes_between_nodes: usize,
}

impl Usage {
    fn measure(builder: ClusterBuilder, workload: Workload, period: Period) -> Result<Usage> {
        let tiered = start(builder, workload.partitions, period.broker_keys)?;
        let (cluster, proxy) = (&tiered.cluster, tiered.bucket.proxy());
        let commits = || -> Result<f64> { cluster.metric(broker(1), "millrace_broker_remote_commits_total") };
        let load = workload.start(&tiered.bootstrap)?;
        wait::sleep(period.warm_up);
        proxy.take_requests();
        let (started, commits_before, bytes_before) =
            (Instant::now(), commits()?, cluster.bytes_between_nodes());
        wait::sleep(period.window);
        let usage = Usage {
            seconds: period.window.as_secs_f64(),
            requests: proxy.take_requests(),
            commits: commits()? - commits_before,
            bytes_between_nodes: cluster.bytes_between_nodes() - bytes_before,
            produced_mib: workload.mib_within(&load.finish()?, started, period.window),
        };
        let rate = usage.produced_mib / usage.seconds;
        ensure!(
            0.95 * workload.mib_per_second <= rate,
            "the load reached only {rate:.2} MiB/s"
        );
        Ok(usage)
    }

    fn count(&self, operation: Operation) -> f64 {
        self.requests
            .iter()
            .filter(|request| request.operation == operation)
            .count() as f64
    }
}

/// Measures all traffic between nodes, the controller included. A replicated record would count in full.
pub fn network() -> Result<String> {
    let usage = Usage::measure(
        Cluster::builder().brokers(3).partitionable(),
        Workload::moderate(12),
        Period::FLUSH,
    )?;
    ensure!(usage.bytes_between_nodes != 0, "not even a heartbeat was counted");
    let share = usage.bytes_between_nodes as f64 / 1_048_576.0 / usage.produced_mib;
    goals(&[(100.0 * share, "% of the produced bytes", 1.0)])
}

/// Prices the requests of one broker at 32 MiB/s: $0.005 per 1,000 PUT or LIST, and $0.0004 per 1,000 GET.
pub fn per_gib(partitions: i32, period: Period, dollars_max: f64) -> Result<String> {
    let usage = Usage::measure(Cluster::builder(), Workload::bulk(partitions, 32.0), period)?;
    let [puts, lists, gets] = [Operation::Put, Operation::List, Operation::Get]
        .map(|operation| usage.count(operation) * 1_024.0 / usage.produced_mib);
    let unit = format!("dollars per GiB, for {puts:.0} PUT, {lists:.0} LIST and {gets:.0} GET");
    goals(&[
        (
            ((puts + lists) * 0.005 + gets * 0.0004) / 1e3,
            unit.as_str(),
            dollars_max,
        ),
        (usage.commits / usage.seconds, "metadata commits per second", 1.0),
    ])
}

/// Counts the PUT requests at 60 records per second, which keeps every broker's WAL busy.
pub fn trickle() -> Result<String> {
    let workload = Workload {
        partitions: 12,
        batch_records: 1,
        mib_per_second: 60.0 / 1_024.0,
    };
    let usage = Usage::measure(Cluster::builder().brokers(3), workload, Period::FLUSH)?;
    goals(&[(
        usage.count(Operation::Put) / 3.0 / usage.seconds,
        "PUT per second and broker",
        5.0,
    )])
}

/// Counts the requests of three brokers in an idle minute.
pub fn idle() -> Result<String> {
    // With these keys, the flush, the merge and the deletions after the last write take seconds instead of minutes.
    let keys = [
        ("diskless.flush.interval.ms", "1000"),
        ("diskless.merge.interval.ms", "1000"),
        ("object.store.delete.delay.ms", "2000"),
    ];
    let tiered = start(Cluster::builder().brokers(3), 12, &keys)?;
    wait::sleep(Duration::from_secs(45));
    tiered.bucket.proxy().take_requests();
    wait::sleep(Duration::from_secs(60));
    let requests = tiered.bucket.proxy().take_requests().len();
    goals(&[(requests as f64, "requests in a minute", 10.0)])
}
