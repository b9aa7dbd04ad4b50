//! Client telemetry (KIP-714): its limits, `millrace clients`, and the Java client and librdkafka.
#![cfg(feature = "ci")]

use std::time::Duration;

use anyhow::ensure;
use harness::clients::millrace;
use harness::cluster::{Cluster, broker};
use harness::console::Console;
use harness::orders::brokers;
use harness::process::Process;
use harness::raw::transactions::IsolationLevel;
use harness::raw::{Connection, NewTopic};
use harness::session::run;
use harness::tools::{kafka, kcat};
use harness::{apache_kafka, needs, queries, wait};
#[cfg(feature = "librdkafka")]
use rdkafka::consumer::Consumer;
use serde_json::{Value, json};
use wire::ErrorCode;
use wire::codec::Codec;

use super::telemetry_client::{gauges, push_as_new_instance, wait_for_series};
#[cfg(feature = "librdkafka")]
use crate::mirrors::comparison;

#[test]
fn pushes_are_limited_in_size_and_series() {
    let cluster = brokers(1)
        .set("telemetry.max.bytes", 1_000)
        .set("telemetry.max.series", 7)
        .start()
        .unwrap();
    run(
        &cluster,
        "config set client-metrics:some metrics=app. match=client_id=tests",
    )
    .success();
    let mut connection = Connection::open(&cluster.address(broker(1)).unwrap()).unwrap();
    let mut push = |codec, payload: &[u8]| push_as_new_instance(&mut connection, codec, payload).unwrap();
    let large = gauges(["app.".to_owned() + &"x".repeat(1_000)]);
    assert_eq!(
        [push(Codec::None, &large), push(Codec::Zstd, &large)],
        [ErrorCode::TELEMETRY_TOO_LARGE; 2]
    );
    assert_eq!(push(Codec::Gzip, b"no protobuf"), ErrorCode::INVALID_RECORD);
    for codec in Codec::ALL {
        assert_eq!(
            push(codec, &gauges(["app.a", "app.b", "other"].map(str::to_owned))),
            ErrorCode::NONE
        );
    }
    for line in [
        "telemetry_clients 5",
        "telemetry_series 7",
        "telemetry_series_dropped 3",
    ] {
        wait_for_series(&cluster, &[line]).unwrap();
    }
    let mut unmatched = connection.with_client_id("other");
    assert!(push_as_new_instance(&mut unmatched, Codec::None, &[]).is_err());
}

const TIMEOUT: Duration = Duration::from_secs(90);

#[test]
#[cfg(feature = "librdkafka")]
fn java_and_librdkafka_push_metrics_and_a_consumer_that_does_not_commit_has_two_lags() {
    needs!(Java, Kcat);
    let cluster = brokers(1)
        .set("group.initial.rebalance.delay.ms", 0)
        .start()
        .unwrap();
    let bootstrap = cluster.bootstrap();
    run(
        &cluster,
        "config set client-metrics:all metrics=org.apache.kafka.consumer. interval.ms=500",
    )
    .success();
    queries::create_topic(&bootstrap, NewTopic::new("shop.orders", 1, 1)).unwrap();
    kcat::produce(&bootstrap, "shop.orders", "none", b"a\nb\nc\n").unwrap();
    queries::loaded_coordinator(&bootstrap, "stuck")
        .unwrap()
        .commit("stuck", "shop.orders", &[(0, 0)])
        .unwrap();

    let mut command = kafka::tool("kafka-console-consumer").unwrap();
    command.args([
        "--bootstrap-server",
        &bootstrap,
        "--topic",
        "shop.orders",
        "--group",
        "stuck",
    ]);
    command.args(["--command-property", "enable.auto.commit=false"]);
    let _java = Process::start(command, &cluster.dir().join("consumer.log")).unwrap();
    let librdkafka = comparison::consumer(&bootstrap, "native", IsolationLevel::Committed).unwrap();
    librdkafka.subscribe(&["shop.orders"]).unwrap();
    comparison::poll_to_end(&librdkafka, 1, usize::MAX).unwrap();

    let partitions = "kafka_client_consumer_coordinator_assigned_partitions{";
    wait_for_series(
        &cluster,
        &[partitions, "client_id=\"rdkafka\"", "group_id=\"native\"", "} 1"],
    )
    .unwrap();
    let consumed = "kafka_client_consumer_fetch_manager_records_consumed_total{";
    wait_for_series(
        &cluster,
        &[
            consumed,
            "client_id=\"console-consumer\"",
            "principal=\"User:ANONYMOUS\"",
            "} 3",
        ],
    )
    .unwrap();
    expect_both_lags(&cluster);
    expect_both_clients(&cluster);
    drop(librdkafka);
    wait::until("a closed client is no longer listed", TIMEOUT, || {
        let text = millrace(&bootstrap, "clients --all")?;
        ensure!(
            text.contains("millrace") && !text.contains("librdkafka"),
            "{text}"
        );
        Ok(())
    })
    .unwrap();
}

fn expect_both_lags(cluster: &Cluster) {
    let bootstrap = cluster.bootstrap();
    let lags = || {
        let partition = &serde_json::from_str::<Value>(&millrace(
            &bootstrap,
            "group describe stuck --json",
        )?)?[0]["partitions"][0];
        Ok(json!([partition["lag"], partition["position_lag"]]))
    };
    wait::until_equal("both lags", TIMEOUT, json!([3, 0]), lags).unwrap();
    assert!(
        run(cluster, "group describe stuck")
            .success()
            .contains("lag  position lag")
    );
    let console = Console::start(&bootstrap, &[]).unwrap();
    console
        .session()
        .unwrap()
        .wait_for("/group?name=stuck", "0 from the position")
        .unwrap();
}

fn expect_both_clients(cluster: &Cluster) {
    let listed: Vec<Value> = serde_json::from_str(&run(cluster, "clients --json").success()).unwrap();
    let java = listed
        .iter()
        .find(|client| client["client_id"] == "console-consumer")
        .unwrap();
    let fields = json!([
        java["library"],
        java["version"],
        java["principal"],
        java["apis"]["PushTelemetry"]
    ]);
    assert_eq!(
        fields,
        json!(["apache-kafka-java", apache_kafka::RELEASE, "User:ANONYMOUS", 0])
    );
    assert!(run(cluster, "clients").success().contains("librdkafka"));
}
