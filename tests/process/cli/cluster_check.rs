//! `millrace cluster check`, and what `status` finds in the nodes' reports.
#![cfg(feature = "ci")]

use std::time::Duration;

use harness::certificates::CertificateAuthority;
use harness::clients::{millrace, millrace_command};
use harness::cluster::{Cluster, broker, ports};
use harness::console::Console;
use harness::{queries, quorum};
use serde_json::{Value, json};

use super::fixture::{create_topic, wait_for};
use crate::monitoring::cluster_metrics;

/// Runs the first command that a text advises.
fn follow_advice(cluster: &Cluster, text: &str) {
    let (_, advice) = text.split_once("run `millrace ").unwrap();
    millrace(&cluster.bootstrap(), advice.split_once('`').unwrap().0).unwrap();
}

#[test]
fn findings_end_with_their_fixes_and_a_backup_outlives_the_controllers_that_took_it() {
    let mut cluster = Cluster::builder()
        .controllers(3)
        .brokers(3)
        .authorizer()
        .set("allow.everyone.if.no.acl.found", true)
        .set("min.insync.replicas", 2)
        .start()
        .unwrap();
    create_topic(&cluster, "orders", &[2]);
    let summary = "a failure of broker 2 or its disk can lose data";
    let text = wait_for(
        &cluster,
        "cluster check",
        1,
        &[summary, "no controller knows of a metadata backup"],
    );
    let output = millrace_command(&cluster.bootstrap(), "cluster check --json")
        .unwrap()
        .output()
        .unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(report["findings"][0]["failure"]["lost"], json!({ "orders": [0] }));
    let console = Console::start(&cluster.bootstrap(), &[]).unwrap();
    console.session().unwrap().wait_for("/risks", summary).unwrap();

    follow_advice(&cluster, &text);
    let backup = format!("metadata backup {}", cluster.dir().join("backup").display());
    millrace(&cluster.bootstrap(), &backup).unwrap();
    wait_for(&cluster, "cluster check", 0, &["No findings."]);

    let active = quorum::active(&cluster).unwrap();
    cluster.kill(active).unwrap();
    let parts = [
        "stops the controller quorum",
        &format!("unknown: controller {active} does not respond"),
    ];
    let text = wait_for(&cluster, "cluster check", 1, &parts);
    assert!(!text.contains("backup"), "{text}");

    let others = Vec::from_iter(cluster.controllers().into_iter().filter(|id| *id != active));
    cluster.kill_all(&others).unwrap();
    for id in cluster.controllers() {
        cluster.start(id).unwrap();
    }
    wait_for(&cluster, "cluster check", 0, &["No findings."]);
}

#[test]
fn status_notices_an_unreplicated_internal_topic_and_stray_logs_until_they_are_fixed() {
    let mut cluster = Cluster::builder()
        .brokers(2)
        .set("offsets.topic.replication.factor", 1)
        .set("offsets.topic.num.partitions", 1)
        .set("min.insync.replicas", 1)
        .set("replica.high.watermark.checkpoint.interval.ms", 200)
        .start()
        .unwrap();
    create_topic(&cluster, "orders", &[1, 2]);
    millrace(&cluster.bootstrap(), "produce orders --value one").unwrap();
    cluster.terminate(broker(2)).unwrap();
    millrace(&cluster.bootstrap(), "topic delete orders").unwrap();
    cluster.start(broker(2)).unwrap();
    queries::loaded_coordinator(&cluster.bootstrap(), "billing").unwrap();

    let parts = [
        "the internal topic __consumer_offsets has one replica",
        "broker 2 keeps 1 stray log",
    ];
    let text = wait_for(&cluster, "status --check", 0, &parts);
    let scrape = cluster_metrics::scrape_all(&cluster, &[broker(2)]).unwrap();
    assert_eq!(
        cluster_metrics::sum(&scrape, "millrace_log_directory_stray_logs"),
        1.0
    );

    follow_advice(&cluster, &text);
    cluster.restart(broker(2)).unwrap();
    wait_for(&cluster, "status --check", 0, &[parts[1]]);
    for entry in std::fs::read_dir(cluster.data_dir(broker(2)).unwrap()).unwrap() {
        let path = entry.unwrap().path();
        if path.to_string_lossy().ends_with("-stray") {
            std::fs::remove_dir_all(path).unwrap();
        }
    }
    wait_for(&cluster, "status --check --json", 0, &["\"notices\": []"]);
}

#[test]
fn status_names_a_certificate_of_another_listener_than_its_own() {
    let mut cluster = Cluster::builder().brokers(1).prepare().unwrap();
    let ca = CertificateAuthority::new("CA").unwrap();
    let expiring = ca.issue_valid_for("apps", &["127.0.0.1"], Duration::from_hours(60));
    let store = cluster.dir().join("apps.pem");
    std::fs::write(&store, expiring.unwrap()).unwrap();
    let plaintext = cluster.address(broker(1)).unwrap();
    let listeners = format!(
        "PLAINTEXT://{plaintext},APPS://127.0.0.1:{}",
        ports::free().unwrap()
    );
    let keys = [
        ("listeners", listeners.as_str()),
        ("advertised.listeners", &listeners),
        (
            "listener.security.protocol.map",
            "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,APPS:SSL",
        ),
        ("listener.name.apps.ssl.keystore.type", "PEM"),
        (
            "listener.name.apps.ssl.keystore.location",
            store.to_str().unwrap(),
        ),
    ];
    cluster.configure(broker(1), &keys).unwrap();
    cluster.start_all().unwrap();

    let problem = "CN=apps (broker 1) expires in 2 days";
    wait_for(
        &cluster,
        "status --check",
        1,
        &[problem, "listener.name.apps.ssl.keystore.location"],
    );
    wait_for(&cluster, "cluster check", 1, &[problem]);
}
