//! The cluster and the topic `orders` with which most tests start.

use anyhow::{Result, ensure};
use wire::ErrorCode;

use crate::cluster::{Cluster, ClusterBuilder};
use crate::raw::Connection;
use crate::raw::admin::{ConfigOp, resource};
use crate::raw::requests::{NewTopic, code};
use crate::raw::transactions::TopicPartition;
use crate::{TIMEOUT, error_codes, queries, wait};

/// The transaction coordinator's state topic.
pub const TXN_STATE_TOPIC: &str = "__transaction_state";
/// The group coordinator's state topic.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";
/// The topic that most scenarios use.
pub const TOPIC: &str = "orders";
/// Partition 0 of `TOPIC`.
pub const ORDERS: TopicPartition<'static> = (TOPIC, 0);

/// Returns a builder for `count` brokers that each replicate the single partition of both internal topics. All but one
/// must be in sync.
pub fn brokers(count: u32) -> ClusterBuilder {
    Cluster::builder()
        .brokers(count)
        .set("offsets.topic.num.partitions", 1)
        .set("offsets.topic.replication.factor", count)
        .set("transaction.state.log.num.partitions", 1)
        .set("transaction.state.log.replication.factor", count)
        .set("transaction.state.log.min.isr", (count - 1).max(1))
}

/// Starts the cluster and creates `TOPIC` with one partition replicated on every broker.
pub fn start_with_topic(builder: ClusterBuilder) -> Result<(Cluster, String)> {
    let cluster = builder.start()?;
    let bootstrap = cluster.bootstrap();
    queries::create_topic(
        &bootstrap,
        NewTopic::new(TOPIC, 1, i16::try_from(cluster.brokers().len())?),
    )?;
    Ok((cluster, bootstrap))
}

/// Creates a topic with one partition per broker: broker n has partition n − 1.
pub fn create_partition_per_broker(cluster: &Cluster, topic: &str) -> Result<()> {
    let mut new = NewTopic::new(topic, -1, -1);
    new.assignment = (0..)
        .zip(cluster.brokers())
        .map(|(index, id)| (index, vec![id.0.cast_signed()]))
        .collect();
    queries::create_topic(&cluster.bootstrap(), new)
}

/// Fails unless `actual` is one of `allowed`.
pub fn expect(what: &str, actual: ErrorCode, allowed: &[ErrorCode]) -> Result<()> {
    ensure!(
        allowed.contains(&actual),
        "{what}: {actual} instead of {allowed:?}"
    );
    Ok(())
}

/// Sets topic configs and waits until every broker has applied them.
pub fn configure_topic(cluster: &Cluster, topic: &str, keys: &[(&str, &str)]) -> Result<()> {
    let changes: Vec<_> = keys
        .iter()
        .map(|(key, value)| (*key, ConfigOp::Set(value)))
        .collect();
    let actual =
        queries::leader(&cluster.bootstrap(), topic, 0)?.alter_config(resource::TOPIC, topic, &changes)?;
    error_codes::expect(topic, actual, &[code::NONE])?;
    for id in cluster.brokers() {
        let mut connection = Connection::open(&cluster.address(id)?)?;
        for (key, value) in keys {
            wait::until_equal(key, TIMEOUT, (*value).to_owned(), || {
                Ok(connection.describe_config(resource::TOPIC, topic, key)?.value)
            })?;
        }
    }
    Ok(())
}

/// Shuts down every broker gracefully and restarts it with these settings.
pub fn restart_with(cluster: &mut Cluster, keys: &[(&str, &str)]) -> Result<()> {
    for id in cluster.brokers() {
        cluster.terminate(id)?;
        cluster.configure(id, keys)?;
    }
    cluster.start_all()
}
