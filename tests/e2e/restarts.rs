//! Broker restarts: graceful, after a kill, and after a topic was recreated.

use std::time::Duration;

use tests::cluster::{Cluster, broker};
use tests::raw::requests::NewTopic;
use tests::scenarios::rolling_restart;
use tests::{queries, wait};

const TIMEOUT: Duration = Duration::from_secs(60);

/// BC-001: with heartbeats every ten minutes, a controlled shutdown must wait neither for the broker's own next
/// heartbeat nor for those in which other brokers report their metadata offset.
#[test]
fn a_shutdown_waits_for_no_periodic_heartbeat() {
    let mut cluster = Cluster::builder()
        .brokers(3)
        .set("broker.heartbeat.interval.ms", 600_000)
        .set("broker.session.timeout.ms", 1_800_000)
        .start()
        .unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 30, 3)).unwrap();
    let left = cluster.address(broker(2)).unwrap();

    cluster.send_sigterm(broker(1)).unwrap();
    wait::until("others lead", TIMEOUT, || {
        let partitions = queries::partitions(&left, "orders")?;
        let led = partitions.iter().find(|p| p.leader < 0 || p.leader == 1);
        anyhow::ensure!(led.is_none(), "{led:?}");
        Ok(())
    })
    .unwrap();
    let status = cluster.wait_for_exit(broker(1)).unwrap();

    assert!(status.success(), "{status}");
    for partition in queries::partitions(&left, "orders").unwrap() {
        assert!(!partition.isr.contains(&1), "{partition:?}");
    }
    let log = cluster.log(broker(1)).unwrap();
    assert!(
        log.contains("waiting for the controller to approve the controlled shutdown"),
        "{log}"
    );
    assert!(!log.contains("stopping without being let go"), "{log}");
    assert!(log.contains("closing the logs"), "{log}");
}

#[test]
fn the_only_replica_leaves_and_comes_back_with_everything() {
    let mut cluster = Cluster::builder().controllers(3).brokers(3).start().unwrap();
    rolling_restart::only_replica_leaves(&mut cluster, broker(2)).unwrap();
}

#[test]
fn heartbeats_continue_under_a_metadata_flood() {
    let mut cluster = Cluster::builder()
        .controllers(3)
        .brokers(3)
        .set("broker.heartbeat.interval.ms", 500)
        .set("broker.session.timeout.ms", 3_000)
        .start()
        .unwrap();
    rolling_restart::heartbeats_under_metadata_flood(&mut cluster, 300).unwrap();
}

#[test]
fn a_first_group_can_start_while_one_of_three_brokers_is_shut_down() {
    let mut cluster = Cluster::builder()
        .brokers(3)
        .set("offsets.topic.num.partitions", 3)
        .set("offsets.topic.replication.factor", 3)
        .start()
        .unwrap();
    let bootstrap = cluster.address(broker(1)).unwrap();
    queries::create_topic(&bootstrap, NewTopic::new("orders", 6, 3)).unwrap();
    cluster.terminate(broker(3)).unwrap();

    wait::until("a coordinator", TIMEOUT, || {
        queries::coordinator(&bootstrap, "readers")
    })
    .unwrap();

    cluster.start_all().unwrap();
    queries::wait_for_full_isr(&bootstrap, "__consumer_offsets", TIMEOUT).unwrap();
    let partitions = queries::partitions(&bootstrap, "__consumer_offsets").unwrap();
    assert!(
        partitions.iter().all(|partition| partition.isr.len() == 3),
        "{partitions:?}"
    );
}

#[test]
fn bc_009_a_broker_is_unfenced_while_the_metadata_log_grows() {
    let mut cluster = Cluster::builder().brokers(2).start().unwrap();
    rolling_restart::busy_metadata(&mut cluster, broker(2), TIMEOUT).unwrap();
}

#[test]
fn bc_013_a_broker_that_has_just_started_returns_complete_metadata() {
    let mut cluster = Cluster::builder().brokers(3).start().unwrap();
    rolling_restart::metadata_complete_at_startup(&mut cluster, 1).unwrap();
}
