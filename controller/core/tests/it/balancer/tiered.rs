//! A tiered topic in a cluster of which one broker has no object store.

use super::cluster::Cluster;

/// Returns four brokers, of which broker 3 has restarted without its object store.
fn tiered(partitions: &[&[i32]]) -> Cluster {
    let mut cluster = Cluster::new("advise", "----", partitions);
    cluster.set_on_topic("remote.storage.enable", "true");
    remove_store(&mut cluster, 3);
    cluster
}

fn remove_store(cluster: &mut Cluster, broker: i32) {
    cluster.stop(broker);
    cluster.fixture.start(&[broker]);
}

#[test]
fn a_repair_uses_only_brokers_with_the_store() {
    let mut cluster = tiered(&[&[1, 2]]);
    cluster.set("balancer.mode", "repair");
    cluster.stop(2);
    cluster.run(8);
    assert_eq!(cluster.moves(), [(2, 4)]);

    remove_store(&mut cluster, 4);
    cluster.run(4);
    cluster.assert_waits("no broker that could take it has an object store");
}

#[test]
fn a_new_broker_without_the_store_is_not_filled() {
    let mut cluster = tiered(&[&[1, 2][..]; 6]);
    cluster.run(10);
    let moves = &cluster.status().next;
    assert!(
        !moves.is_empty() && moves.iter().all(|planned| planned.to.0 == 4),
        "{moves:?}"
    );
}

#[test]
fn a_replica_without_the_store_gets_no_traffic() {
    let mut cluster = tiered(&[&[1, 3][..]; 4]);
    cluster.catch_up(3);
    cluster.write_rate = 100_000;
    cluster.set("balancer.mode", "full");
    cluster.set("balancer.throttle.bytes.per.second", "1");
    cluster.run(20);
    assert_eq!(cluster.led_by(3), 0);
}

#[test]
fn neither_a_new_partition_nor_a_reassignment_gets_a_broker_without_the_store() {
    let mut cluster = tiered(&[&[1, 2, 4]]);
    cluster.grow(5);
    assert!((0..5).all(|partition| !cluster.replicas(partition).contains(&3)));
    let reply = format!("{:?}", cluster.try_reassign(0, Some(&[1, 2, 3])));
    assert!(reply.contains("broker 3 has no object store"), "{reply}");
}
