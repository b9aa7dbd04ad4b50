//! Runs one measurement on Millrace and on Apache Kafka, and formats the results.

use std::time::Duration;

use anyhow::{Context, Result};

use super::kafka;
use crate::cluster::{Cluster, ClusterBuilder, Role, broker};

/// How long each system runs a workload before it is measured, so that the JVM has compiled its code.
pub const WARM_UP: Duration = Duration::from_secs(25);

/// A goal for the ratio of Millrace's measurement to Apache Kafka's.
#[derive(Clone, Copy)]
pub enum Goal {
    AtMost(f64),
    AtLeast(f64),
    None,
}

/// Measures Millrace and then Apache Kafka. Only one runs at a time, so neither takes CPU time from the other.
pub fn measure_both<T>(
    builder: fn() -> ClusterBuilder,
    measure: fn(&mut Cluster) -> Result<T>,
) -> Result<[T; 2]> {
    let run = |builder: ClusterBuilder| {
        let mut cluster = builder.start()?;
        measure(&mut cluster).inspect_err(|_| cluster.keep_if_requested())
    };
    let theirs =
        builder()
            .apache_kafka()
            .environment(Role::Broker, "_JAVA_OPTIONS", kafka::PRODUCTION_JVM_OPTIONS);
    Ok([
        run(builder()).context("Millrace")?,
        run(theirs).context("Apache Kafka")?,
    ])
}

/// Returns the CPU time that the first broker has used.
pub fn broker_cpu(cluster: &Cluster) -> Result<Duration> {
    Ok(cluster.process_stats(broker(1))?.cpu)
}

/// Formats Millrace's measurement, Apache Kafka's, their ratio, and whether it meets the goal.
pub fn row(what: &str, [ours, theirs]: [f64; 2], goal: Goal) -> String {
    let ratio = ours / theirs;
    let goal = match goal {
        Goal::AtMost(max) => format!(" (goal at most {max}: {})", verdict(ratio, max)),
        Goal::AtLeast(min) => format!(" (goal at least {min}: {})", verdict(min, ratio)),
        Goal::None => String::new(),
    };
    format!("{what}: {ours:.1}, Apache Kafka {theirs:.1}: {ratio:.2} ×{goal}")
}

/// Returns whether a goal of the form `value <= max` is met, as a word.
pub fn verdict(value: f64, max: f64) -> &'static str {
    if value <= max { "met" } else { "MISSED" }
}

/// Returns the median of at least one sample.
pub fn median(samples: impl Iterator<Item = f64>) -> f64 {
    let mut samples: Vec<f64> = samples.collect();
    samples.sort_by(f64::total_cmp);
    samples[samples.len() / 2]
}

pub fn millis(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}
