//! Cluster queries, each on a new connection: brokers, leaders and ISRs.

use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::raw::requests::{Metadata, NewTopic, Partition, code};
use crate::raw::{Batch, Connection};
use crate::wait;

/// The time after which another broker is tried, because this one may be paused.
const FIRST_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
/// The time for a broker on a busy machine to respond.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);

/// The ids of the brokers that `address` lists, sorted.
pub fn brokers(address: &str) -> Result<Vec<i32>> {
    let connection = &mut Connection::open(address)?;
    connection.set_timeout(RESPONSE_TIMEOUT)?;
    Ok(connection
        .metadata(Some(&[]))?
        .brokers
        .into_iter()
        .map(|(id, _)| id)
        .collect())
}

/// Returns one topic's metadata from the first bootstrap broker that responds.
pub fn metadata(bootstrap: &str, topic: &str) -> Result<Metadata> {
    let mut last = anyhow::anyhow!("no address in {bootstrap}");
    for timeout in [FIRST_ATTEMPT_TIMEOUT, RESPONSE_TIMEOUT] {
        for address in bootstrap.split(',') {
            let response = Connection::open(address).and_then(|mut connection| {
                connection.set_timeout(timeout)?;
                connection.metadata(Some(&[topic]))
            });
            match response {
                Ok(response) => return Ok(response),
                Err(error) => last = error,
            }
        }
    }
    Err(last)
}

/// The partitions of a topic.
pub fn partitions(bootstrap: &str, topic: &str) -> Result<Vec<Partition>> {
    let topics = metadata(bootstrap, topic)?.topics;
    let found = topics
        .into_iter()
        .next()
        .context("the topic is not in the answer")?;
    ensure!(found.error == code::NONE, "{topic}: error {}", found.error);
    ensure!(!found.partitions.is_empty(), "{topic} has no partitions");
    Ok(found.partitions)
}

/// The address of the leader of a partition.
pub fn leader_address(bootstrap: &str, topic: &str, index: i32) -> Result<String> {
    let response = metadata(bootstrap, topic)?;
    let partitions = response
        .topics
        .first()
        .context("the topic is not in the answer")?
        .partitions
        .iter();
    let leader = partitions
        .clone()
        .find(|partition| partition.index == index)
        .context("no partition")?
        .leader;
    let found = response.brokers.into_iter().find(|(id, _)| *id == leader);
    Ok(found.with_context(|| format!("leader {leader} is not listed"))?.1)
}

/// Connects to a partition's leader once it responds as the leader. Metadata can name a leader slightly earlier.
pub fn leader(bootstrap: &str, topic: &str, index: i32) -> Result<Connection> {
    wait::until(
        &format!("a leader of {topic}-{index}"),
        Duration::from_secs(30),
        || {
            let mut connection = Connection::open(&leader_address(bootstrap, topic, index)?)?;
            let (error, ..) = connection.list_offset(topic, index, -2)?;
            ensure!(error == code::NONE, "the leader answers with error {error}");
            Ok(connection)
        },
    )
}

/// A producer id and its epoch, once the cluster gives them out.
pub fn producer_id(address: &str) -> Result<(i64, i16)> {
    wait::until("a producer id", Duration::from_secs(60), || {
        Connection::open(address)?.init_producer_id()
    })
}

/// Creates a topic, and waits until every partition has a leader and all its replicas in sync.
pub fn create_topic(bootstrap: &str, topic: NewTopic) -> Result<()> {
    let name = topic.name.clone();
    let address = bootstrap.split(',').next().context("an address")?;
    let responses = Connection::open(address)?.create_topics(&[topic])?;
    let (_, error, message) = responses.first().context("no answer for the topic")?;
    ensure!(*error == code::NONE, "create {name}: error {error} {message}");
    wait_for_full_isr(bootstrap, &name, Duration::from_secs(30))
}

/// Waits until every broker shows every partition of a topic with a leader and all its replicas in sync.
pub fn wait_for_full_isr(bootstrap: &str, topic: &str, timeout: Duration) -> Result<()> {
    for address in bootstrap.split(',') {
        wait::until(&format!("all of {topic} in sync, by {address}"), timeout, || {
            let partitions = partitions(address, topic)?;
            let behind = partitions
                .iter()
                .find(|p| p.leader < 0 || p.isr.len() < p.replicas.len());
            ensure!(behind.is_none(), "{behind:?}");
            Ok(())
        })?;
    }
    Ok(())
}

/// Finds a group's coordinator through any broker that responds.
pub fn coordinator(bootstrap: &str, group: &str) -> Result<(i32, String)> {
    let mut last = anyhow::anyhow!("no address in {bootstrap:?}");
    for address in bootstrap.split(',') {
        match Connection::open(address).and_then(|mut connection| connection.find_coordinator(group)) {
            Ok(found) => return Ok(found),
            Err(error) => last = error,
        }
    }
    Err(last)
}

/// Connects to a group's coordinator once it has loaded the group's partition.
pub fn loaded_coordinator(bootstrap: &str, group: &str) -> Result<Connection> {
    wait::until(
        &format!("the coordinator of {group}"),
        Duration::from_secs(60),
        || {
            let mut connection = Connection::open(&coordinator(bootstrap, group)?.1)?;
            connection.fetch_offsets(5, group, None)?;
            Ok(connection)
        },
    )
}

/// Writes a batch to a partition's leader with acks=all, and returns its offset.
pub fn append(bootstrap: &str, (topic, index): (&str, i32), batch: &Batch) -> Result<i64> {
    let produced = leader(bootstrap, topic, index)?.produce(topic, index, -1, &batch.bytes())?;
    ensure!(produced.error == code::NONE, "{produced:?}");
    Ok(produced.base_offset)
}
