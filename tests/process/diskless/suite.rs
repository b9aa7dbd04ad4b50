//! `cargo acceptance diskless`: exactly-once processing, speed, recovery and costs of diskless topics on MinIO and Azurite.
#![cfg(feature = "nightly")]

use harness::cluster::Cluster;
use harness::tools::{azurite, minio};

use super::costs::{self, Period};
use super::recovery::{self, Fault};
use super::{exactly_once, goals, scaling, speed};
use crate::measurement::Measurement;
use crate::report::Report;

/// Runs all checks, each on its own cluster.
pub fn run_suite(report: &mut Report) {
    report.check("exactly-once", || {
        let tiered = goals::start(Cluster::builder().brokers(3), 3, &[])?;
        exactly_once::run(tiered.cluster)
    });
    report.check("latency: produce", speed::produce_latency);
    report.check("latency: transaction", speed::transaction_latency);
    report.check("latency: default Java producer", speed::default_java_producer);
    report.check("throughput", speed::throughput);
    report.measure("failover: kill", || recovery::failover(Fault::KillAndWipe));
    report.measure("failover: pause", || recovery::failover(Fault::Pause));
    report.measure("failover: SIGTERM", || recovery::failover(Fault::Sigterm));
    report.measure("failover: store", || recovery::failover(Fault::StoreOutage));
    report.measure("new broker: 100 MiB", || recovery::new_broker(100));
    report.measure("new broker: 5 GiB", || recovery::new_broker(5 << 10));
    report.measure("scaling", || Measurement::median_of(5, scaling::scale_and_roll));
    report.check("cost: network", costs::network);
    report.check("cost: 12 partitions", || costs::per_gib(12, Period::FLUSH, 0.002));
    report.check("cost: 1000 partitions", || {
        costs::per_gib(1_000, Period::MERGE, 0.006)
    });
    report.check("cost: trickle", costs::trickle);
    report.check("cost: idle", costs::idle);
    report.measure("restore", || recovery::restore(minio::bucket()?));
    report.check("Azurite: exactly-once", || {
        let tiered = goals::start_on(azurite::container()?, Cluster::builder().brokers(3), 3, &[])?;
        exactly_once::run(tiered.cluster)
    });
    report.measure("Azurite: restore", || recovery::restore(azurite::container()?));
}
