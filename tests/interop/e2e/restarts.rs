//! Broker restarts: graceful, after a kill, and after a topic was recreated.

use std::fs;
use std::time::Duration;

use interop::kcat;
use interop::scenarios::rolling_restart;
use tests::cluster::{Cluster, broker};
use tests::raw::Connection;
use tests::raw::requests::NewTopic;
use tests::{http_probe, queries, wait};

const TIMEOUT: Duration = Duration::from_secs(60);

/// BC-006: the liveness probe must pass from process start, long before the broker serves.
#[test]
fn a_broker_that_comes_back_is_alive_before_it_is_ready() {
    let mut cluster = Cluster::builder().start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("orders", 20, 1)).unwrap();
    kcat::produce(&bootstrap, "orders", "none", b"one\ntwo\n").unwrap();
    let metrics_address = cluster.metrics_address(broker(1)).unwrap();
    http_probe::ready(&metrics_address).unwrap();

    cluster.kill(broker(1)).unwrap();
    cluster.start(broker(1)).unwrap();
    let alive = wait::until("it is alive", TIMEOUT, || {
        http_probe::get(&metrics_address, "/livez")
    })
    .unwrap();
    assert_eq!(alive.status, 200);
    let mut obstacles = Vec::new();
    wait::until("it is ready", TIMEOUT, || {
        assert_eq!(http_probe::get(&metrics_address, "/livez")?.status, 200);
        let response = http_probe::get(&metrics_address, "/readyz")?;
        if response.status != 200 {
            obstacles.push(response.body.clone());
        }
        anyhow::ensure!(response.status == 200, "{}", response.body);
        Ok(())
    })
    .unwrap();

    assert!(
        obstacles.iter().all(|reason| reason.starts_with("starting: ")),
        "{obstacles:?}"
    );
    let log = cluster.log(broker(1)).unwrap();
    assert!(log.contains("recovering logs"), "{log}");
    let scrape = http_probe::scrape(&metrics_address).unwrap().body;
    let left = http_probe::value(&scrape, "kafka_log_logmanager_remaininglogstorecover").unwrap();
    assert!(left.abs() < 0.5, "{left} logs are left");
    let read = kcat::consume(&bootstrap, "orders", 0, 2).unwrap();
    assert_eq!(String::from_utf8(read).unwrap(), "one\ntwo\n");
}

/// BC-087: the directory of a deleted topic must not block a new topic of the same name.
#[test]
fn topic_recreated_while_a_broker_was_down_gets_its_replica_there() {
    let mut cluster = Cluster::builder().brokers(3).start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("orders", 1, 3)).unwrap();
    kcat::produce(&bootstrap, "orders", "none", b"old\n").unwrap();
    let status = cluster.terminate(broker(3)).unwrap();
    assert!(status.success(), "{status}");

    let up = format!(
        "{},{}",
        cluster.address(broker(1)).unwrap(),
        cluster.address(broker(2)).unwrap()
    );
    let mut connection = Connection::open(&cluster.address(broker(1)).unwrap()).unwrap();
    connection.delete_topics(&["orders"]).unwrap();
    let new_topic = NewTopic::new("orders", 1, 3).assigned(&[(0, &[1, 2, 3])]);
    wait::until("the topic is created again", TIMEOUT, || {
        let responses = connection.create_topics(std::slice::from_ref(&new_topic))?;
        anyhow::ensure!(responses[0].1 == 0, "{responses:?}");
        Ok(())
    })
    .unwrap();
    let lines: String = (0..10).map(|n| format!("new {n}\n")).collect();
    kcat::produce(&up, "orders", "none", lines.as_bytes()).unwrap();

    cluster.start(broker(3)).unwrap();
    cluster.wait_until_serving().unwrap();
    queries::wait_for_full_isr(&bootstrap, "orders", TIMEOUT).unwrap();
    let kept = strays(&cluster);
    assert_eq!(kept.len(), 1, "what the old topic held is set aside: {kept:?}");
    let read = kcat::consume(&bootstrap, "orders", 0, 10).unwrap();
    assert_eq!(String::from_utf8(read).unwrap(), lines);

    cluster.terminate(broker(3)).unwrap();
    cluster.start(broker(3)).unwrap();
    cluster.wait_until_serving().unwrap();
    queries::wait_for_full_isr(&bootstrap, "orders", TIMEOUT).unwrap();
    assert_eq!(
        strays(&cluster),
        kept,
        "a second start deletes and sets aside nothing"
    );
}

#[test]
fn producers_continue_when_leadership_returns() {
    let cluster = Cluster::builder()
        .controllers(3)
        .brokers(3)
        .set("auto.leader.rebalance.enable", false)
        .start()
        .unwrap();
    rolling_restart::leadership_returns(cluster).unwrap();
}

fn strays(cluster: &Cluster) -> Vec<String> {
    let entries = fs::read_dir(cluster.data_dir(broker(3)).unwrap()).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    names.filter(|name| name.ends_with("-stray")).collect()
}
