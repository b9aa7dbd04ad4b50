//! SASL authentication of clients and between brokers in a running cluster.
#![cfg(feature = "ci")]

use std::process::Command;

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, broker};
use harness::raw::NewTopic;
use harness::tools::kcat;
use harness::{TIMEOUT, clients, needs, queries, wait};

/// The brokers' own credentials, and the users that they accept.
const JAAS_CONFIG: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"broker\" \
                     password=\"among-us\" user_broker=\"among-us\" user_alice=\"wonder\";";

/// Returns a kcat command that authenticates with SASL.
fn kcat(cluster: &Cluster, mechanism: &str, user: &str, password: &str) -> Command {
    let mut command = kcat::command(&cluster.tls_config());
    for setting in [
        "security.protocol=sasl_ssl".to_owned(),
        format!("sasl.mechanism={mechanism}"),
        format!("sasl.username={user}"),
        format!("sasl.password={password}"),
    ] {
        command.args(["-X", &setting]);
    }
    command
}

/// Returns the number of successful authentications on both brokers.
fn authentication_count(cluster: &Cluster) -> Result<f64> {
    let count_on = |id| {
        let series = "kafka_server_socket_server_metrics_successful_authentication_total{listener=\"SSL\"}";
        cluster.metric(broker(id), series)
    };
    Ok(count_on(1)? + count_on(2)?)
}

#[test]
fn clients_and_brokers_authenticate_and_replication_survives_session_expiry() {
    needs!(Kcat);
    let cluster = Cluster::builder()
        .brokers(2)
        .tls()
        .set(
            "listener.security.protocol.map",
            "CONTROLLER:SSL,PLAINTEXT:PLAINTEXT,SSL:SASL_SSL",
        )
        .set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256")
        .set("sasl.mechanism.inter.broker.protocol", "PLAIN")
        .set("listener.name.ssl.plain.sasl.jaas.config", JAAS_CONFIG)
        .set("listener.name.ssl.plain.connections.max.reauth.ms", 1000)
        .set(
            "initial.scram.credentials",
            "SCRAM-SHA-256=[name=carol,password=pw]",
        )
        .start()
        .unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 1, 2)).unwrap();

    // Only brokers authenticate so far.
    let before = authentication_count(&cluster).unwrap();
    wait::until("brokers have re-authenticated", TIMEOUT, || {
        let now = authentication_count(&cluster)?;
        ensure!(before + 3.0 <= now, "{before}, then {now}");
        Ok(())
    })
    .unwrap();

    for (mechanism, user, password) in [("SCRAM-SHA-256", "carol", "pw"), ("PLAIN", "alice", "wonder")] {
        let mut producer = kcat(&cluster, mechanism, user, password);
        producer.args(["-P", "-t", "orders", "-p", "0", "-X", "acks=all"]);
        clients::run(producer, format!("{user}\n").as_bytes()).unwrap();
    }
    let mut consumer = kcat(&cluster, "SCRAM-SHA-256", "carol", "pw");
    consumer.args(["-C", "-q", "-t", "orders", "-p", "0", "-o", "0", "-c", "2"]);
    assert_eq!(clients::run(consumer, &[]).unwrap(), b"carol\nalice\n");
    assert_eq!(
        queries::partitions(&cluster.bootstrap(), "orders").unwrap()[0].isr,
        [1, 2]
    );

    let mut wrong = kcat(&cluster, "PLAIN", "alice", "guess");
    wrong.args(["-L", "-m", "5"]);
    let output = clients::run(wrong, &[]).unwrap_err().to_string();
    assert!(output.contains("Invalid username or password"), "{output}");
}
