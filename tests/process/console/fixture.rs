//! Clusters and data for the console's tests.

use harness::cluster::{Cluster, ClusterBuilder, ports};
use harness::console::Console;
use harness::queries;
use harness::raw::{Batch, NewTopic};
use harness::session::millrace_with_input;

/// Configures one controller, and internal topics with one partition and one replica.
pub fn unreplicated(builder: ClusterBuilder) -> ClusterBuilder {
    let keys = [
        "offsets.topic",
        "transaction.state.log",
        "share.coordinator.state.topic",
    ]
    .into_iter();
    let keys =
        keys.flat_map(|topic| ["replication.factor", "num.partitions"].map(|key| format!("{topic}.{key}")));
    let builder = builder
        .controllers(1)
        .set("transaction.state.log.min.isr", 1)
        .set("share.coordinator.state.topic.min.isr", 1);
    keys.fold(builder, |builder, key| builder.set(&key, 1))
}

/// Starts one controller and one broker, with a topic `orders` of two partitions.
pub fn small_cluster() -> Cluster {
    let cluster = unreplicated(Cluster::builder().brokers(1)).start().unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 2, 1)).unwrap();
    cluster
}

/// Runs a command whose arguments have no spaces.
pub fn millrace(bootstrap: &str, line: &str) -> String {
    millrace_with_input(bootstrap, &Vec::from_iter(line.split(' ')), b"")
}

/// Appends one batch to a partition of `orders`.
pub fn append(cluster: &Cluster, partition: i32, batch: &Batch) {
    let mut leader = queries::leader(&cluster.bootstrap(), "orders", partition).unwrap();
    assert_eq!(
        leader
            .produce("orders", partition, -1, &batch.bytes())
            .unwrap()
            .error,
        0
    );
}

/// Commits an offset in partition 0 of `orders` for a group without members.
pub fn commit(cluster: &Cluster, group: &str, offset: i64) {
    let mut coordinator = queries::loaded_coordinator(&cluster.bootstrap(), group).unwrap();
    assert_eq!(coordinator.commit(group, "orders", &[(0, offset)]).unwrap(), [0]);
}

/// Starts a console whose broker is a port on which nothing listens.
pub fn console_without_cluster(options: &[&str]) -> Console {
    Console::start(&format!("127.0.0.1:{}", ports::free().unwrap()), options).unwrap()
}
