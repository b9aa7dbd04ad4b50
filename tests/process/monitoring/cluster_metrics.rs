//! Cluster metrics are correct and include everything that dashboards and alerts use.
#![cfg(feature = "ci")]

use std::process::Command;

use anyhow::{Result, ensure};
use harness::binaries::binary;
use harness::cluster::{Cluster, NodeId, broker, controller};
use harness::raw::{Batch, NewTopic, code};
use harness::tools::{chart, kcat};
use harness::{TIMEOUT, clients, http_probe, needs, queries, wait};

/// Returns the scrapes of these nodes, one after the other.
pub fn scrape_all(cluster: &Cluster, nodes: &[NodeId]) -> Result<String> {
    nodes.iter().map(|id| cluster.scrape(*id)).collect()
}

/// The values of all series of a name.
pub fn values(scrape: &str, name: &str) -> Vec<f64> {
    let named = scrape
        .lines()
        .filter(|line| line.split([' ', '{']).next() == Some(name));
    named
        .map(|line| line.rsplit(' ').next().unwrap().parse().unwrap())
        .collect()
}

/// Returns the sum of all series of a name.
pub fn sum(scrape: &str, name: &str) -> f64 {
    values(scrape, name).iter().sum()
}

/// Uses more partitions than get per-partition series.
#[test]
fn under_replicated_counts_follow_the_isr() {
    let mut cluster = Cluster::builder()
        .brokers(2)
        .set("min.insync.replicas", 2)
        .start()
        .unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 230, 2)).unwrap();
    wait::until_equal("its logs are shown", TIMEOUT, 201, || {
        Ok(values(&scrape_all(&cluster, &[broker(1)])?, "kafka_log_log_size").len())
    })
    .unwrap();
    let counted = |cluster: &Cluster| {
        let scrape = scrape_all(cluster, &[broker(1)])?;
        assert_eq!(values(&scrape, "kafka_log_log_size").len(), 201);
        let names = [
            "kafka_server_replicamanager_underreplicatedpartitions",
            "kafka_server_replicamanager_underminisrpartitioncount",
            "kafka_cluster_partition_underminisr",
            "kafka_cluster_partition_atminisr",
            "kafka_server_replicamanager_isrexpands_total",
        ];
        Ok(names.map(|name| sum(&scrape, name) as u32))
    };
    cluster.terminate(broker(2)).unwrap();
    wait::until_equal("one is away", TIMEOUT, [230, 230, 230, 0, 0], || {
        counted(&cluster)
    })
    .unwrap();
    cluster.start(broker(2)).unwrap();
    wait::until_equal("it is back", TIMEOUT, [0, 0, 0, 230, 230], || counted(&cluster)).unwrap();
}

#[test]
fn an_unclean_election_is_counted_once_and_the_log_names_its_partition() {
    let mut cluster = Cluster::builder().start().unwrap();
    let (bootstrap, only) = (cluster.bootstrap(), controller(1));
    queries::create_topic(&bootstrap, NewTopic::new("orders", 1, 1)).unwrap();
    cluster.terminate(broker(1)).unwrap();
    cluster.wipe(broker(1)).unwrap();
    cluster.start_all().unwrap();
    let counted = |cluster: &Cluster| {
        http_probe::ready(&cluster.metrics_address(only)?)?;
        Ok(sum(
            &scrape_all(cluster, &[only])?,
            "kafka_controller_controllerstats_uncleanleaderelections_total",
        ))
    };
    wait::until_equal("it is counted", TIMEOUT, 1.0, || counted(&cluster)).unwrap();

    cluster.terminate(only).unwrap();
    let log = cluster.log(only).unwrap();
    let output = log.lines().find(|line| line.contains("unclean leader election"));
    assert!(output.unwrap().ends_with("partition=orders-0 leader=1"), "{log}");
    cluster.start(only).unwrap();
    assert_eq!(
        wait::until("it has replayed its log", TIMEOUT, || counted(&cluster)).unwrap(),
        0.0
    );
}

/// Each follower's session holds 200 idle partitions, so reading them all would cost 400 reads per record.
#[test]
fn replica_fetches_do_not_read_idle_partitions() {
    const RECORDS: u32 = 300;
    let cluster = Cluster::builder().brokers(3).start().unwrap();
    let bootstrap = cluster.bootstrap();
    for (topic, partitions) in [("idle", 600), ("busy", 1)] {
        queries::create_topic(&bootstrap, NewTopic::new(topic, partitions, 3)).unwrap();
    }
    let batch = Batch::new(&[b"x"]).bytes();
    wait::until_equal("a first write", TIMEOUT, code::NONE, || {
        let mut leader = queries::leader(&bootstrap, "busy", 0)?;
        Ok(leader.produce("busy", 0, -1, &batch)?.error)
    })
    .unwrap();
    let reads = || {
        let scrape = scrape_all(&cluster, &[broker(1), broker(2), broker(3)]).unwrap();
        sum(&scrape, "millrace_broker_fetch_partition_reads_total")
    };

    let before = reads();
    let mut leader = queries::leader(&bootstrap, "busy", 0).unwrap();
    for _ in 0..RECORDS {
        assert_eq!(leader.produce("busy", 0, -1, &batch).unwrap().error, code::NONE);
    }

    let reads_per_record = (reads() - before) / f64::from(RECORDS);
    assert!((2.0..50.0).contains(&reads_per_record), "{reads_per_record}");
}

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

/// The metrics of Prometheus, of the pods' `scale` container, and of a cluster with a mirror, which `mirrors::cutover` checks.
const EXPORTED_ELSEWHERE: &[&str] = &[
    "up",
    "millrace_scale_down_blocked",
    "millrace_broker_mirror_lag_seconds",
];

/// Takes a metadata backup with the nodes' certificate, so that the controllers export its age.
pub fn back_up_over_tls(cluster: &Cluster) -> anyhow::Result<()> {
    let config = cluster
        .tls_config()
        .with_keystore(&cluster.dir().join("keystore.pem"));
    let file = cluster.dir().join("node.properties");
    std::fs::write(&file, config.properties())?;
    let backup = cluster.dir().join("backup");
    let line = format!("metadata backup {} -F {}", backup.display(), file.display());
    clients::millrace(&config.bootstrap, &line).map(drop)
}

#[test]
fn metrics_used_by_dashboards_and_alerts_have_values() {
    needs!(Kcat);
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
    back_up_over_tls(&cluster).unwrap();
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
        let names: Vec<&str> = names.filter(|name| !EXPORTED_ELSEWHERE.contains(name)).collect();
        assert!(names.len() > 10);
        names
            .iter()
            .for_each(|name| assert!(!values(&scrape, name).is_empty(), "{file}: {name}"));
    }
}

#[test]
fn every_alert_names_a_command_that_exists() {
    needs!(Helm, Python);
    for alert in chart::values("monitoring/alerts.yaml").unwrap()["alerts"]
        .as_array()
        .unwrap()
    {
        if let Some(line) = alert["onServers"].as_str()
            && let Some(words) = line.strip_prefix("millrace ")
        {
            let words = words.replace("POD", "kafka-1.example:9404");
            let mut command = Command::new(binary("millrace").unwrap());
            command.args(words.split(' ')).arg("--help");
            clients::run(command, &[]).unwrap();
        }
        if alert["only"] == "servers" {
            assert!(alert["onServers"].is_string(), "{alert}");
            continue;
        }
        let line = alert["command"].as_str().unwrap();
        let (mut command, words) = match line.split_once(" -- millrace ") {
            Some((_, ours)) => (Command::new(binary("millrace").unwrap()), ours),
            None => (chart::tool("kubectl").unwrap(), line),
        };
        command.args(words.split(' ')).arg("--help");
        clients::run(command, &[]).unwrap();
    }
}
