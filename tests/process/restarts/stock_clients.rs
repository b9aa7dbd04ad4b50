//! A graceful rolling restart of all six nodes under load from stock clients.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, NodeId};
use harness::queries;
use harness::raw::NewTopic;
use harness::tools::load::java::JavaLoad;
use harness::tools::verified_load::{PARTITIONS, VerifiedLoad};

use crate::report::{Report, at_least};

/// Duration of the fault-free baseline.
const BASELINE_DURATION: Duration = Duration::from_secs(12);
/// Maximum that a step may add to the baseline's longest gap.
const EXTRA_GAP_MAX: Duration = Duration::from_millis(500);
/// The goal for that extra gap.
const EXTRA_GAP_GOAL: Duration = Duration::from_millis(100);
/// From SIGTERM to the end of the process.
const SHUTDOWN_MAX: Duration = Duration::from_secs(5);
/// The fewest records acknowledged to either client in one step.
const STEP_RECORDS_MIN: u64 = 1_000;
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(60);
/// The Java client's own topic, because the oracle must know every record in the other one.
const JAVA_TOPIC: &str = "roll-java";

/// Runs one check per node, and one for client errors and lost records.
pub fn checks(report: &mut Report) {
    if !report.selects_any("roll") {
        return;
    }
    let mut roll = match RollingRestart::start() {
        Ok(roll) => roll,
        Err(error) => return report.check("roll", || Err(error)),
    };
    let nodes = [roll.load.cluster.brokers(), roll.load.cluster.controllers()].concat();
    for id in nodes {
        report.check(&format!("roll SIGTERM {}, restart", name(id)), || roll.step(id));
    }
    report.check("roll errors and lost records", || roll.finish());
}

fn name(id: NodeId) -> String {
    if id.0 > 100 {
        format!("controller {id}")
    } else {
        format!("broker {id}")
    }
}

struct RollingRestart {
    load: VerifiedLoad,
    java: JavaLoad,
    /// The Java client's longest gap during the baseline.
    java_baseline: Duration,
}

impl RollingRestart {
    fn start() -> Result<RollingRestart> {
        let cluster = Cluster::builder().controllers(3).brokers(3).start()?;
        let bootstrap = cluster.bootstrap();
        let mut load = VerifiedLoad::start_with_defaults(cluster)?;
        let topic = NewTopic::new(JAVA_TOPIC, PARTITIONS, 3).with("min.insync.replicas", "2");
        queries::create_topic(&bootstrap, topic)?;
        let java = JavaLoad::start(&bootstrap, JAVA_TOPIC)?;
        java.wait_for_more(5_000, PROGRESS_TIMEOUT)?;
        let from = Instant::now();
        load.measure_baseline(BASELINE_DURATION);
        let java_baseline = java.report().acknowledgements.longest_gap(from, Instant::now());
        Ok(RollingRestart {
            load,
            java,
            java_baseline,
        })
    }

    fn step(&mut self, id: NodeId) -> Result<String> {
        let from = Instant::now();
        let mut shutdown_time = None;
        let timing = self.load.inject(|load| {
            load.cluster.send_sigterm(id)?;
            let status = load.cluster.wait_for_exit(id)?;
            shutdown_time = Some(from.elapsed());
            ensure!(status.success(), "it ended with {status}");
            load.wait_for_acks(1_000)?;
            load.cluster.start(id)
        })?;
        queries::wait_for_full_isr(&self.load.cluster.bootstrap(), JAVA_TOPIC, PROGRESS_TIMEOUT)?;
        self.java.wait_for_more(1_000, PROGRESS_TIMEOUT)?;
        let java_report = self.java.report();
        let java_gap = java_report.acknowledgements.longest_gap(from, Instant::now());
        let java_acknowledged = java_report.acknowledgements.count_between(from, Instant::now());
        let shutdown_time = shutdown_time.context("its end")?;

        at_least(
            "records acknowledged to librdkafka",
            timing.acknowledged as u64,
            STEP_RECORDS_MIN,
        )?;
        at_least(
            "records acknowledged to the Java client",
            java_acknowledged as u64,
            STEP_RECORDS_MIN,
        )?;
        let summary = format!(
            "ended after {} ms; longest gap: librdkafka {} ms (quiet {}), Java {} ms (quiet {}); goal quiet + {}: {}",
            shutdown_time.as_millis(),
            timing.gap.as_millis(),
            self.load.baseline_gap.as_millis(),
            java_gap.as_millis(),
            self.java_baseline.as_millis(),
            EXTRA_GAP_GOAL.as_millis(),
            if timing.gap <= self.load.baseline_gap + EXTRA_GAP_GOAL
                && java_gap <= self.java_baseline + EXTRA_GAP_GOAL
            {
                "met"
            } else {
                "missed"
            }
        );
        ensure!(
            java_report.errors.is_empty(),
            "the Java client saw {:?}; {summary}",
            java_report.errors
        );
        ensure!(
            timing.gap <= self.load.baseline_gap + EXTRA_GAP_MAX,
            "librdkafka; {summary}"
        );
        ensure!(java_gap <= self.java_baseline + EXTRA_GAP_MAX, "Java; {summary}");
        ensure!(shutdown_time <= SHUTDOWN_MAX, "too slow; {summary}");
        Ok(summary)
    }

    fn finish(self) -> Result<String> {
        let java_report = self.java.finish()?;
        ensure!(
            java_report.errors.is_empty(),
            "the Java client saw {:?}",
            java_report.errors
        );
        let verdict = self.load.finish()?;
        ensure!(verdict.is_valid(), "{verdict}");
        let java = java_report.acknowledgements.count();
        Ok(format!(
            "{verdict}; no error surfaced by either client, {java} acknowledged to the Java client"
        ))
    }
}
