//! Checks of an idempotent producer's sequences, on a cluster that other tests may use too.

use anyhow::{Result, ensure};
use harness::cluster::Cluster;
use harness::error_codes::expect;
use harness::queries;
use harness::raw::{Batch, Connection, NewTopic, code};

/// Creates a topic with two partitions and connects to its leader.
pub fn topic_with_leader(cluster: &Cluster, name: &str, configs: &[(&str, &str)]) -> Result<Connection> {
    let new_topic = NewTopic::new(name, 2, 1).assigned(&[(0, &[1]), (1, &[1])]);
    let new_topic = configs
        .iter()
        .fold(new_topic, |topic, (key, value)| topic.with(key, value));
    queries::create_topic(&cluster.bootstrap(), new_topic)?;
    queries::leader(&cluster.bootstrap(), name, 0)
}

pub fn end_offset(leader: &mut Connection, topic: &str) -> Result<i64> {
    let (error, _, offset) = leader.list_offset(topic, 0, -1)?;
    expect("ListOffsets", error, &[code::NONE])?;
    Ok(offset)
}

/// A duplicate sequence number returns the original offset, and a gap is rejected.
pub fn sequences(cluster: &Cluster) -> Result<String> {
    let name = "sequences";
    let mut leader = topic_with_leader(cluster, name, &[])?;
    let (id, epoch) = queries::producer_id(&cluster.address(cluster.brokers()[0])?)?;
    let one = |sequence: i32| Batch::new(&[b"x"]).with_producer(id, epoch, sequence).bytes();
    for sequence in 0..5 {
        let actual = leader.produce(name, 0, -1, &one(sequence))?;
        ensure!(
            (actual.error, actual.base_offset) == (code::NONE, i64::from(sequence)),
            "{sequence}: {actual:?}"
        );
    }
    let again = leader.produce(name, 0, -1, &one(3))?;
    ensure!(
        (again.error, again.base_offset) == (code::NONE, 3),
        "a repeated batch: {again:?}"
    );
    expect(
        "a gap",
        leader.produce(name, 0, -1, &one(7))?.error,
        &[code::OUT_OF_ORDER_SEQUENCE_NUMBER],
    )?;
    ensure!(
        end_offset(&mut leader, name)? == 5,
        "something was stored twice or out of order"
    );
    Ok("a duplicate answered with its offset, a gap refused".to_owned())
}
