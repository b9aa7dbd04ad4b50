//! Smoke tests of the balancer.

use harness::cluster::broker;
use harness::orders::brokers;
use harness::raw::NewTopic;
use harness::{TIMEOUT, queries, wait};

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
