//! Transaction throughput and end-to-end `read_committed` latency, measured alternately on Millrace and Apache Kafka.
//!
//! Both have three brokers and three replicas. One stock Java client warms up and measures both.
#![cfg(feature = "nightly")]

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, Role};
use harness::raw::NewTopic;
use harness::tools::kafka;
use harness::{clients, queries};

use crate::report::Report;

/// Duration of each warm-up run. The runs repeat until the system is steady.
const WARM_UP_SECONDS: u32 = 20;
/// Duration of each throughput measurement. Latency measurements take twice as long.
const EACH_SECONDS: u32 = 4;
const ROUNDS: u32 = 3;

pub fn checks(report: &mut Report) {
    report.check("speed", compare_with_kafka);
}

fn compare_with_kafka() -> Result<String> {
    let builder = || Cluster::builder().brokers(3);
    let theirs = builder().apache_kafka();
    let theirs = theirs.environment(Role::Broker, "_JAVA_OPTIONS", kafka::PRODUCTION_JVM_OPTIONS);
    let both = [builder().start()?, theirs.start()?];
    let mut command = kafka::application("process/transactions/Speed.java", &[])?;
    for cluster in &both {
        queries::create_topic(
            &cluster.bootstrap(),
            NewTopic::new("speed", 3, 3).with("min.insync.replicas", "2"),
        )?;
        command.arg(cluster.bootstrap());
    }
    command.args([WARM_UP_SECONDS, EACH_SECONDS, ROUNDS].map(|number| number.to_string()));
    let printed = String::from_utf8(clients::run(command, b"")?)?;

    let both = |what, share| {
        anyhow::Ok((
            quantile(&printed, 0, what, share)?,
            quantile(&printed, 1, what, share)?,
        ))
    };
    let verdict = |is_met| if is_met { "met" } else { "MISSED" };
    let mut lines = Vec::new();
    for (cluster, name) in ["Millrace", "Apache Kafka"].into_iter().enumerate() {
        let prefix = format!("figure {cluster} warm-up ");
        let rates: Vec<_> = printed
            .lines()
            .filter_map(|line| line.strip_prefix(&prefix))
            .collect();
        lines.push(format!("warm-up of {name}, transactions/s: {}", rates.join(" ")));
    }
    for records in ["1", "100"] {
        let (ours, theirs) = both(records, 0.5)?;
        let (ratio, goal) = (ours / theirs, verdict(2.0 * theirs <= ours));
        lines.push(format!("transactions of {records}: {ours:.0}/s, Apache Kafka {theirs:.0}/s: {ratio:.1} × (goal 2: {goal})"));
    }
    let ((ours, theirs), medians) = (both("latency", 0.99)?, both("latency", 0.5)?);
    let (ratio, goal) = (ours / theirs, verdict(2.0 * ours <= theirs));
    lines.push(format!(
        "end to end, p99: {ours:.1} ms, Apache Kafka {theirs:.1} ms: {ratio:.2} × (goal 0.5: {goal})"
    ));
    lines.push(format!(
        "end to end, p50: {:.1} ms, Apache Kafka {:.1} ms",
        medians.0, medians.1
    ));
    Ok(lines.join("\n"))
}

/// Returns a quantile of one kind of measurement for one cluster.
fn quantile(printed: &str, cluster: usize, what: &str, share: f64) -> Result<f64> {
    let prefix = format!("figure {cluster} {what} ");
    let stats = printed.lines().filter_map(|line| line.strip_prefix(&prefix));
    let mut stats = stats.map(str::parse).collect::<Result<Vec<f64>, _>>()?;
    ensure!(stats.len() >= ROUNDS as usize, "only {stats:?} for {prefix}");
    stats.sort_by(f64::total_cmp);
    Ok(stats[(stats.len() as f64 * share) as usize])
}
