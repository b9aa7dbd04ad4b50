//! Recovery from the permanent loss of a cluster, of its controllers and of a broker.

use tests::cluster::{broker, controller};
use tests::fixtures::mirrors;
use tests::fixtures::session::{numbers, run, run_with_input, wait_for_values};
use tests::raw::requests::NewTopic;
use tests::scenarios::transactions::{TIMEOUT, brokers, start_with_topic};
use tests::{queries, wait};

#[test]
fn a_promoted_mirror_continues_the_records_of_its_source() {
    let source = mirrors::start_source(mirrors::builder(1));
    let standby = mirrors::builder(1).start().unwrap();
    mirrors::create_mirror(&source, &standby, "");

    run(&standby, "mirror promote m --quiet-period 100ms").success();
    run_with_input(&standby, "produce orders", numbers(10..12)).success();

    wait_for_values(&standby, &numbers(0..12));
}

#[test]
fn a_metadata_backup_brings_back_the_topics_of_a_wiped_controller() {
    let (mut cluster, bootstrap) = start_with_topic(brokers(1)).unwrap();
    let quorum = format!("--controllers {}", cluster.address(controller(1)).unwrap());
    let backup = cluster.dir().join("metadata.backup").display().to_string();
    run(&cluster, &format!("metadata backup {backup} {quorum}")).success();
    run_with_input(&cluster, "produce orders", numbers(0..10)).success();

    cluster.expect_in_logs("has seen metadata that these controllers do not have");
    cluster.kill(controller(1)).unwrap();
    cluster.wipe(controller(1)).unwrap();
    cluster.start(controller(1)).unwrap();
    run(&cluster, &format!("metadata restore {backup} {quorum} --execute")).success();

    queries::wait_for_full_isr(&bootstrap, "orders", TIMEOUT).unwrap();
    run_with_input(&cluster, "produce orders", numbers(10..20)).success();
    wait_for_values(&cluster, &numbers(0..20));
}

#[test]
fn the_balancer_replaces_the_replica_of_a_lost_broker() {
    let builder = brokers(3)
        .set("balancer.mode", "repair")
        .set("balancer.interval.ms", 200)
        .set("balancer.repair.delay.ms", 1000)
        .set("balancer.disk.limit.percent", 100);
    let mut cluster = builder.start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(
        &bootstrap,
        NewTopic::new("orders", -1, -1).assigned(&[(0, &[1, 2])]),
    )
    .unwrap();

    cluster.kill(broker(2)).unwrap();

    wait::until_equal("the replicas", TIMEOUT, vec![1, 3], || {
        Ok(queries::partitions(&bootstrap, "orders")?.remove(0).replicas)
    })
    .unwrap();
}
