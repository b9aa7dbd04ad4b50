//! A broker's metrics and health probes.
#![cfg(feature = "ci")]

use anyhow::ensure;
use harness::single_broker::{Broker, TEST_TIMEOUT, waiting_fetch};
use harness::{http_probe, wait};
use wire::messages::{ApiVersionsRequest, FetchRequest};

use crate::protocol::frames::{create_topic, produce_request};

fn value(text: &str, series: &str) -> Option<f64> {
    http_probe::value(text, series).ok()
}

#[test]
fn metrics_listener_serves_probes_and_metrics() {
    let broker = Broker::start(&["metrics.listener=127.0.0.1:0"]);

    assert_eq!(broker.http_get("/livez").0, 200);
    assert_eq!(broker.http_get("/readyz"), (200, "ready\n".into()));
    let mut peer = broker.connect();
    peer.call(4, &ApiVersionsRequest::default());
    peer.call(4, &ApiVersionsRequest::default());
    create_topic(&mut peer, "orders");
    peer.call(9, &produce_request("orders", b"one"));

    let (_, text) = broker.http_get("/metrics");
    let request = "kafka_network_requestmetrics_requests_total{request=\"ApiVersions\",version=\"4\"}";
    assert_eq!(value(&text, request), Some(2.0), "{text}");
    let times = "kafka_network_requestmetrics_totaltimems_count{request=\"ApiVersions\"}";
    assert_eq!(value(&text, times), Some(2.0), "{text}");
    assert_eq!(
        value(&text, "kafka_server_replicamanager_partitioncount"),
        Some(1.0),
        "{text}"
    );
    let of_dir = |name: &str| {
        let dir = broker.data_dir();
        value(&text, &format!("{name}{{logDirectory=\"{}\"}}", dir.display()))
    };
    assert_eq!(
        of_dir("kafka_log_logmanager_logdirectoryoffline"),
        Some(0.0),
        "{text}"
    );
    let usable = of_dir("millrace_log_directory_usable_bytes").unwrap();
    let total = of_dir("millrace_log_directory_total_bytes").unwrap();
    assert!(0.0 < usable && usable <= total, "{text}");
    assert_eq!(
        value(&text, "kafka_server_replicamanager_leadercount"),
        Some(1.0),
        "{text}"
    );
    assert_eq!(
        value(&text, "kafka_server_replicamanager_underreplicatedpartitions"),
        Some(0.0),
        "{text}"
    );
    assert_eq!(
        value(&text, "kafka_server_socket_server_metrics_connection_count"),
        Some(1.0),
        "{text}"
    );
    assert_eq!(
        value(&text, "kafka_server_kafkaserver_brokerstate"),
        Some(3.0),
        "{text}"
    );
}

/// A scraper may reject the whole page if a metric has two TYPE or HELP lines.
#[test]
fn each_metric_has_one_type_and_help_line() {
    let disks = tempfile::tempdir().unwrap();
    let paths: Vec<String> = ["a", "b", "c"]
        .iter()
        .map(|name| disks.path().join(name).display().to_string())
        .collect();
    let log_dirs = format!("log.dirs={}", paths.join(","));
    let broker = Broker::start(&["metrics.listener=127.0.0.1:0", &log_dirs]);
    let mut peer = broker.connect();
    create_topic(&mut peer, "orders");
    create_topic(&mut peer, "payments");
    peer.call(9, &produce_request("orders", b"one"));
    peer.call(9, &produce_request("payments", b"one"));
    peer.call(4, &ApiVersionsRequest::default());

    let (_, text) = broker.http_get("/metrics");

    for about in ["# TYPE ", "# HELP "] {
        let lines = text.lines().filter_map(|line| line.strip_prefix(about));
        let mut names: Vec<&str> = lines.filter_map(|line| line.split(' ').next()).collect();
        assert!(names.len() > 40, "{text}");
        names.sort_unstable();
        let twice: Vec<_> = names.windows(2).filter(|pair| pair[0] == pair[1]).collect();
        assert!(twice.is_empty(), "{about}{twice:?}");
    }
    for path in &paths {
        for name in [
            "kafka_log_logmanager_logdirectoryoffline",
            "millrace_log_directory_usable_bytes",
            "millrace_log_directory_total_bytes",
        ] {
            let series = format!("{name}{{logDirectory=\"{path}\"}}");
            assert!(value(&text, &series).is_some(), "{series}");
        }
    }
}

/// Polls until the series have the expected values.
pub fn wait_for_metrics(broker: &Broker, expected: &[(&str, f64)]) {
    let reached = wait::until(&format!("{expected:?}"), TEST_TIMEOUT, || {
        let (_, text) = broker.http_get("/metrics");
        for (series, number) in expected {
            ensure!(value(&text, series) == Some(*number), "{text}");
        }
        Ok(())
    });
    reached.unwrap();
}

#[test]
fn purgatory_size_and_request_errors_are_reported() {
    let broker = Broker::start(&["metrics.listener=127.0.0.1:0"]);
    let mut peer = broker.connect();
    create_topic(&mut peer, "orders");
    let fetch = |topic: &str, max_wait_ms| waiting_fetch(topic, max_wait_ms, 1000);
    let delayed = "kafka_server_delayedoperationpurgatory_purgatorysize{delayedOperation=\"Fetch\"}";
    wait_for_metrics(&broker, &[(delayed, 0.0)]);

    peer.send_request(11, &fetch("orders", 600_000));
    wait_for_metrics(&broker, &[(delayed, 1.0)]);
    broker.connect().call(9, &produce_request("orders", b"one"));
    peer.receive::<FetchRequest>(11);
    peer.call(11, &fetch("nowhere", 0));

    let error =
        "kafka_network_requestmetrics_errors_total{request=\"Fetch\",error=\"UNKNOWN_TOPIC_OR_PARTITION\"}";
    wait_for_metrics(&broker, &[(delayed, 0.0), (error, 1.0)]);
    let (_, text) = broker.http_get("/metrics");
    for threads in [
        "kafka_network_socketserver_networkprocessoravgidle_percent",
        "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
    ] {
        let idle = value(&text, threads).unwrap();
        assert!((0.0..=1.0).contains(&idle), "{threads} {idle}");
    }
    let lag = "kafka_server_replicafetchermanager_maxlag{clientId=\"Replica\"}";
    assert_eq!(value(&text, lag), Some(0.0), "{text}");
}

#[test]
fn metrics_are_off_without_a_metrics_listener() {
    assert_eq!(Broker::start(&[]).metrics, None);
}
