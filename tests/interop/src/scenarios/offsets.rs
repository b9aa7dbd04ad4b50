//! Partition offsets as clients see them: BC-068 to BC-071, BC-077.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::error::KafkaError;
use rdkafka::message::Message;
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use tests::cluster::{Cluster, broker};
use tests::raw::requests::NewTopic;
use tests::scenarios::offsets::{LATEST, TIMEOUT, append};
use tests::{queries, wait};

/// BC-077, without transactions: a consumer reaches the end of its partition, commits it, and resumes there after a
/// broker restart.
pub fn end_of_partition(cluster: &mut Cluster) -> Result<String> {
    let (name, bootstrap) = ("bc-077", cluster.bootstrap());
    queries::create_topic(&bootstrap, NewTopic::new(name, 1, 1))?;
    append(&mut queries::leader(&bootstrap, name, 0)?, name, -1, 10)?;
    let consumer = |from: Offset| -> Result<BaseConsumer> {
        let consumer: BaseConsumer = ClientConfig::new()
            .set("bootstrap.servers", &bootstrap)
            .set("group.id", "bc-077-group")
            .set("enable.partition.eof", "true")
            .set("enable.auto.commit", "false")
            .set("isolation.level", "read_committed")
            // An out-of-range consumer would restart from the beginning, which the test detects.
            .set("auto.offset.reset", "earliest")
            .create()?;
        let mut assignment = TopicPartitionList::new();
        assignment.add_partition_offset(name, 0, from)?;
        consumer.assign(&assignment)?;
        Ok(consumer)
    };
    let first = consumer(Offset::Beginning)?;
    let read = read_to_end(&first)?;
    ensure!(read == (0..10).collect::<Vec<_>>(), "it read {read:?}");
    let position = first.position()?;
    let at = position.find_partition(name, 0).context("a position")?.offset();
    ensure!(at == Offset::Offset(10), "its position is {at:?}");
    wait::until("the commit", TIMEOUT, || {
        Ok(first.commit(&position, CommitMode::Sync)?)
    })?;
    let (_, _, latest) = queries::leader(&bootstrap, name, 0)?.list_offset(name, 0, LATEST)?;
    ensure!(latest == 10, "the partition ends at {latest}");
    // The list holds partition references that block the client's shutdown.
    drop(position);
    drop(first);

    cluster.kill(broker(1))?;
    cluster.start(broker(1))?;
    cluster.wait_until_serving()?;
    let second = consumer(Offset::Stored)?;
    let again = read_to_end(&second)?;
    ensure!(again.is_empty(), "it read {again:?} again");
    append(&mut queries::leader(&bootstrap, name, 0)?, name, -1, 1)?;
    let rest = read_to_end(&second)?;
    ensure!(rest == [10], "it read {rest:?} instead of record 10");
    Ok("the end is seen, committed at 10, and seen again after a restart".to_owned())
}

/// Reads until the client reports the end of the partition. Returns the offsets read.
fn read_to_end(consumer: &BaseConsumer) -> Result<Vec<i64>> {
    let mut read = Vec::new();
    wait::until("the end of the partition", TIMEOUT, || {
        loop {
            match consumer.poll(Duration::from_millis(100)) {
                Some(Ok(message)) => read.push(message.offset()),
                Some(Err(KafkaError::PartitionEOF(_))) => return Ok(()),
                // The client reports a temporarily unavailable broker this way.
                Some(Err(other)) => anyhow::bail!("{other}"),
                None => anyhow::bail!("nothing yet, {} records read", read.len()),
            }
        }
    })?;
    Ok(read)
}
