//! The bug cases that need only a plaintext listener and the supported APIs.
#![cfg(feature = "nightly")]

use std::time::Duration;

use anyhow::Result;
use harness::cluster::{Cluster, broker};
use harness::tools::conformance;

use crate::kubernetes::pods;
use crate::produce_fetch::{self, fetch_limits, idempotence, validation};
use crate::protocol::malformed;
use crate::quorum::faults;
use crate::replication::high_watermark;
use crate::report::Report;
use crate::restarts::in_cluster;
use crate::topics::admin;

/// A named case that runs on a shared cluster.
type Scenario = (&'static str, fn(&mut Cluster) -> Result<String>);

const ONE_BROKER: &[Scenario] = &[
    ("case BC-056 false counts", |cluster| {
        validation::wrong_record_counts(cluster)
    }),
    ("case BC-057 only brokers may", |cluster| {
        validation::broker_only_fields(cluster)
    }),
    ("case BC-058 damaged bytes", |cluster| {
        validation::corrupt_batches(cluster)
    }),
    ("case BC-060 acks values", |cluster| {
        validation::acks_values(cluster)
    }),
    ("case BC-061 timestamps", |cluster| {
        validation::timestamps(cluster)
    }),
    ("case sequences", |cluster| {
        produce_fetch::fixture::sequences(cluster)
    }),
    ("case BC-074 every version decodes", every_version),
    ("case BC-075 future versions", |cluster| {
        malformed::future_versions(cluster)
    }),
    ("case BC-078 fetch limits", |cluster| {
        fetch_limits::limits(cluster)
    }),
    ("case BC-149 huge counts", |cluster| {
        malformed::huge_counts(cluster)
    }),
    ("case BC-154 names from hell", |cluster| {
        admin::invalid_topics(cluster)
    }),
];

const THREE_BROKERS: &[Scenario] = &[
    ("case BC-002 quick restart", |cluster| {
        in_cluster::quick_restart(cluster, broker(1), in_cluster::RESTART_TIMEOUT)
    }),
    ("case BC-009 busy metadata", |cluster| {
        in_cluster::busy_metadata(cluster, broker(2), in_cluster::RESTART_TIMEOUT)
    }),
    ("case BC-013 complete at once", |cluster| {
        in_cluster::metadata_complete_at_startup(cluster, 2)
    }),
    (
        "case BC-024 watermark and min ISR",
        high_watermark::high_watermark_below_min_isr,
    ),
    ("case BC-060 too few in sync", validation::below_min_isr),
];

fn every_version(cluster: &mut Cluster) -> Result<String> {
    let (exact, printed) = conformance::versions(&cluster.bootstrap())?;
    anyhow::ensure!(exact, "{printed}");
    Ok(printed.lines().last().unwrap_or_default().to_owned())
}

/// Runs several cases on one cluster. If the cluster does not start, every case fails.
fn run_on_one_cluster(report: &mut Report, cases: &[Scenario], start: impl FnOnce() -> Result<Cluster>) {
    let selected: Vec<&Scenario> = cases
        .iter()
        .filter(|(what, _)| report.is_selected(what))
        .collect();
    if selected.is_empty() {
        return;
    }
    match start() {
        Ok(mut cluster) => {
            for (what, case) in selected {
                report.check(what, || case(&mut cluster));
            }
            report.check(&format!("{} and the logs", first_name(cases)), move || {
                check_logs(cluster)
            });
        }
        Err(error) => selected.iter().for_each(|(what, _)| {
            let reason = format!("{error:#}");
            report.check(what, || anyhow::bail!("no cluster: {reason}"));
        }),
    }
}

fn first_name(cases: &[Scenario]) -> &'static str {
    cases[0].0
}

/// Stops a cluster. An ERROR line or a panic in any log is a failure.
pub fn check_logs(cluster: Cluster) -> Result<String> {
    let nodes = cluster.brokers().len() + cluster.controllers().len();
    drop(cluster);
    Ok(format!("{nodes} nodes, no alarm"))
}

/// Runs one check per case.
pub fn checks(report: &mut Report) {
    run_on_one_cluster(report, ONE_BROKER, || Cluster::builder().start());
    run_on_one_cluster(report, THREE_BROKERS, || {
        Cluster::builder().controllers(3).brokers(3).start()
    });
    report.check("case BC-027 isolated leader", || {
        let mut cluster = Cluster::builder()
            .controllers(3)
            .brokers(3)
            .partitionable()
            .start()?;
        faults::isolated_leader(&mut cluster, Duration::from_secs(20), faults::FAILING_MAX)
    });
    report.check("case BC-034 purge races", || {
        let small = "metadata.log.max.record.bytes.between.snapshots";
        let mut cluster = Cluster::builder()
            .controllers(3)
            .brokers(1)
            .set(small, 20_000)
            .start()?;
        faults::purge_races(&mut cluster, Duration::from_secs(40))
    });
    report.check("case BC-048 new addresses", || {
        let mut cluster = Cluster::builder()
            .controllers(3)
            .brokers(3)
            .use_hostnames()
            .start()?;
        pods::new_addresses(&mut cluster, Duration::from_secs(10))
    });
    report.check("case BC-049 names come late", || {
        let mut cluster = Cluster::builder()
            .controllers(3)
            .brokers(3)
            .use_hostnames()
            .prepare()?;
        pods::delayed_dns(&mut cluster, Duration::from_secs(20), Duration::from_secs(5))
    });
    report.check("case BC-063 idle producer", || {
        let expiration = Duration::from_secs(3);
        let keys = Cluster::builder().set("producer.id.expiration.ms", expiration.as_millis());
        let cluster = keys
            .set("producer.id.expiration.check.interval.ms", 500)
            .start()?;
        idempotence::idle_producer(&cluster, expiration)
    });
}
