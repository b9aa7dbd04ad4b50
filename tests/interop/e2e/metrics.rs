//! Cluster metrics are correct and include everything that dashboards and alerts use.

use std::process::Command;
use std::time::Duration;

use anyhow::ensure;
use interop::{chart, kcat};
use tests::binaries::binary;
use tests::cluster::Cluster;
use tests::fixtures::metrics::{scrape_all, sum, values};
use tests::raw::requests::NewTopic;
use tests::{clients, http_probe, queries, wait};

const TIMEOUT: Duration = Duration::from_secs(60);

/// Metrics on Strimzi's dashboards that are above zero in a working cluster, without the `kafka_server_` prefix.
const ABOVE_ZERO: &[&str] = &[
    "raftmetrics_append_records_rate",
    "raftmetrics_fetch_records_rate",
    "raftmetrics_commit_latency_avg",
    "raftmetrics_current_epoch",
    "raftmetrics_current_leader",
    "raftmetrics_current_state",
    "raftmetrics_current_vote",
    "raftchannelmetrics_incoming_byte_total",
    "raftchannelmetrics_outgoing_byte_total",
    "raftchannelmetrics_request_total",
    "raftchannelmetrics_response_total",
    "brokermetadatametrics_last_applied_record_offset",
];

#[test]
fn metrics_used_by_dashboards_and_alerts_have_values() {
    let cluster = Cluster::builder()
        .controllers(3)
        .set("offsets.topic.replication.factor", 1)
        .set("share.coordinator.state.topic.num.partitions", 1)
        .tls()
        .start()
        .unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 100, 1)).unwrap();
    kcat::produce(&cluster.bootstrap(), "orders", "none", b"one\n").unwrap();
    for group in ["billing", "workers --share"] {
        let line = format!("group reset-offsets {group} --topic orders --to-earliest --execute");
        clients::millrace(&cluster.bootstrap(), &line).unwrap();
    }
    let scrape = wait::until("all have figures", TIMEOUT, || {
        let scrape = scrape_all(&cluster, &[cluster.controllers(), cluster.brokers()].concat())?;
        for name in ABOVE_ZERO {
            ensure!(sum(&scrape, &format!("kafka_server_{name}")) > 0.0, "{name}");
        }
        ensure!(sum(&scrape, "millrace_consumer_group_lag") > 0.0, "no lag yet");
        ensure!(
            sum(&scrape, "millrace_consumer_group_lag_seconds") > 0.0,
            "no lag in seconds yet"
        );
        ensure!(
            sum(&scrape, "millrace_share_group_lag") > 0.0,
            "no share group lag yet"
        );
        Ok(scrape)
    })
    .unwrap();

    assert!(
        sum(
            &scrape,
            "kafka_controller_kafkacontroller_newactivecontrollerscount"
        ) > 0.0
    );
    let ends = values(&scrape, "kafka_server_raftmetrics_log_end_offset");
    let marks = values(&scrape, "kafka_server_raftmetrics_high_watermark");
    assert!((0..3).all(|at| marks[at] <= ends[at]), "{marks:?} {ends:?}");
    assert_eq!(values(&scrape, "kafka_server_raft_metrics_log_end_offset"), ends);
    assert!(http_probe::value(&scrape, r#"kafka_log_log_size{topic="orders",partition="0"}"#).unwrap() > 0.0);
    for file in ["alerts.yaml", "dashboard.yaml"] {
        let text = std::fs::read_to_string(chart::path("chart/monitoring").join(file)).unwrap();
        let names = text
            .match_indices("{OURS")
            .filter_map(|(at, _)| text[..at].rsplit([' ', '(']).next());
        // Prometheus and the pods' `scale` container export the other two.
        let names: Vec<&str> = names
            .filter(|name| !["up", "millrace_scale_down_blocked"].contains(name))
            .collect();
        assert!(names.len() > 10);
        names
            .iter()
            .for_each(|name| assert!(!values(&scrape, name).is_empty(), "{file}: {name}"));
    }
}

#[test]
fn every_alert_names_a_command_that_exists() {
    for alert in chart::values("monitoring/alerts.yaml").unwrap()["alerts"]
        .as_array()
        .unwrap()
    {
        let line = alert["command"].as_str().unwrap();
        let (mut command, words) = match line.split_once(" -- millrace ") {
            Some((_, ours)) => (Command::new(binary("millrace").unwrap()), ours),
            None => (chart::tool("kubectl").unwrap(), line),
        };
        command.args(words.split(' ')).arg("--help");
        clients::run(command, &[]).unwrap();
    }
}
