//! Store requests, metadata commits, and the bytes between nodes.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::fixture::{goals, start};
use super::workload::Workload;
use crate::cluster::{Cluster, ClusterBuilder, broker};
use crate::tiered::{Operation, StoreRequest};
use crate::{http_probe, wait};

/// One flush interval.
const WINDOW: Duration = Duration::from_secs(30);

/// What a cluster used during `WINDOW`.
struct Usage {
    produced_mib: f64,
    requests: Vec<StoreRequest>,
    /// Those of broker 1.
    commits: f64,
    bytes_between_nodes: usize,
}

impl Usage {
    fn measure(builder: ClusterBuilder, workload: Workload) -> Result<Usage> {
        let tiered = start(builder, workload.partitions, &[])?;
        let (cluster, proxy) = (&tiered.cluster, tiered.bucket.proxy());
        let commits = || -> Result<f64> {
            let scrape = http_probe::scrape(&cluster.metrics_address(broker(1))?)?.body;
            http_probe::value(&scrape, "millrace_broker_remote_commits_total")
        };
        let load = workload.start(&tiered.bootstrap)?;
        // At a high rate, the first flush has started by then.
        wait::sleep(Duration::from_secs(5));
        proxy.take_requests();
        let (started, commits_before, bytes_before) =
            (Instant::now(), commits()?, cluster.bytes_between_nodes());
        wait::sleep(WINDOW);
        let usage = Usage {
            requests: proxy.take_requests(),
            commits: commits()? - commits_before,
            bytes_between_nodes: cluster.bytes_between_nodes() - bytes_before,
            produced_mib: workload.mib_within(&load.finish()?, started, WINDOW),
        };
        let rate = usage.produced_mib / WINDOW.as_secs_f64();
        ensure!(
            0.95 * workload.mib_per_second <= rate,
            "the load reached only {rate:.2} MiB/s"
        );
        Ok(usage)
    }

    fn count(&self, operation: Operation) -> f64 {
        self.requests
            .iter()
            .filter(|it| it.operation == operation)
            .count() as f64
    }
}

/// Measures all traffic between nodes, the controller included. A replicated record would count in full.
pub fn network() -> Result<String> {
    let usage = Usage::measure(
        Cluster::builder().brokers(3).partitionable(),
        Workload::moderate(12),
    )?;
    ensure!(usage.bytes_between_nodes != 0, "not even a heartbeat was counted");
    let share = usage.bytes_between_nodes as f64 / 1_048_576.0 / usage.produced_mib;
    goals(&[(100.0 * share, "% of the produced bytes", 1.0)])
}

/// Prices the requests of one broker at 32 MiB/s: $0.005 per 1,000 PUT or LIST, and $0.0004 per 1,000 GET.
pub fn per_gib(partitions: i32, dollars_max: f64) -> Result<String> {
    let usage = Usage::measure(Cluster::builder(), Workload::bulk(partitions, 32.0))?;
    let [puts, lists, gets] = [Operation::Put, Operation::List, Operation::Get]
        .map(|it| usage.count(it) * 1_024.0 / usage.produced_mib);
    let unit = format!("dollars per GiB, for {puts:.0} PUT, {lists:.0} LIST and {gets:.0} GET");
    goals(&[
        (
            ((puts + lists) * 0.005 + gets * 0.0004) / 1e3,
            unit.as_str(),
            dollars_max,
        ),
        (
            usage.commits / WINDOW.as_secs_f64(),
            "metadata commits per second",
            1.0,
        ),
    ])
}

/// Counts the PUT requests at 60 records per second, which keeps every broker's WAL busy.
pub fn trickle() -> Result<String> {
    let workload = Workload {
        partitions: 12,
        batch_records: 1,
        mib_per_second: 60.0 / 1_024.0,
    };
    let puts = Usage::measure(Cluster::builder().brokers(3), workload)?.count(Operation::Put);
    goals(&[(
        puts / 3.0 / WINDOW.as_secs_f64(),
        "PUT per second and broker",
        5.0,
    )])
}

/// Counts the requests of three brokers in an idle minute.
pub fn idle() -> Result<String> {
    // With these keys, the flush and the deletions after the last write take seconds instead of minutes.
    let keys = [
        ("diskless.flush.interval.ms", "1000"),
        ("object.store.delete.delay.ms", "2000"),
    ];
    let tiered = start(Cluster::builder().brokers(3), 12, &keys)?;
    wait::sleep(Duration::from_secs(15));
    tiered.bucket.proxy().take_requests();
    wait::sleep(Duration::from_secs(60));
    let requests = tiered.bucket.proxy().take_requests().len();
    goals(&[(requests as f64, "requests in a minute", 10.0)])
}
