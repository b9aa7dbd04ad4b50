//! The cell `restart`: how long a broker with 10,000 partitions takes from its start until it serves all of them.
//!
//! Every partition has a record, and the time ends when each is found to have it still.

use std::time::Duration;

use host::{Clock as _, OsClock, WallMs};
use rustix::process::Signal;
use wire::Records;
use wire::messages::list_offsets::{ListOffsetsPartition, ListOffsetsTopic};
use wire::messages::produce::{PartitionProduceData, TopicProduceData};
use wire::messages::{ListOffsetsRequest, ProduceRequest};

use super::systems::{Ground, LIMIT, Running};
use crate::cluster::access::Access;
use crate::cluster::again::Again;
use crate::cluster::client::Client;
use crate::cluster::offsets::LATEST;
use crate::cluster::refusal::refuse;
use crate::cluster::scratch;
use crate::commands::bench::batch::{Stamp, Template};
use crate::commands::bench::report::{Better, Figure, figure, memory};
use crate::outcome::Failure;

/// Kafka makes fewer than 10,000 partitions in one request.
const TOPICS: usize = 10;
const PARTITIONS: i32 = 1000;
/// Between two looks; a start is so much late at most.
const PAUSE: Duration = Duration::from_millis(10);

/// What is done, in words.
pub const DESCRIBED: &str =
    "10 topics of 1,000 partitions with one record each; from the start of the broker until it has them all";
/// The figure by which this cell is judged.
pub const CLEAN: &str = "s to start after a stop";

/// Measures on a cluster with one broker.
///
/// # Errors
/// When the broker does not come back, or has lost a record.
pub async fn run(ground: &Ground, running: &mut Running, record_size: usize) -> Result<Vec<Figure>, Failure> {
    let mut topics = Vec::new();
    for number in 0..TOPICS {
        topics.push(scratch::create(&running.access, &format!("bench-{number}"), PARTITIONS, 1).await?);
    }
    all_end_at(&running.access, &topics, 0).await?;
    for topic in &topics {
        fill(&running.access, topic, record_size).await?;
    }
    let (clock, mut figures) = (OsClock::new(), Vec::new());
    for (name, signal) in [(CLEAN, Signal::TERM), ("s to start after a kill", Signal::KILL)] {
        running.end_a_broker(signal).await?;
        rustix::fs::sync();
        let began = clock.now();
        ground.start_again(running)?;
        all_end_at(&running.access, &topics, 1).await?;
        figures.push(figure(name, clock.now().since(began).as_secs_f64(), Better::Less));
    }
    let rss = running.eyes().brokers.usage().map(|usage| usage.rss_bytes);
    figures.extend(memory("brokers' memory MiB", rss));
    Ok(figures)
}

async fn fill(access: &Access, topic: &str, record_size: usize) -> Result<(), Failure> {
    let WallMs(now) = OsClock::new().wall();
    let batch = Template::new(record_size, 0).batch(1, now, None, Stamp { first: 0, step: 0 });
    let partition = |index| PartitionProduceData {
        index,
        records: Records::Bytes(batch.clone()),
    };
    let request = ProduceRequest {
        transactional_id: None,
        acks: 1,
        timeout_ms: i32::MAX,
        topic_data: vec![TopicProduceData {
            name: topic.to_owned(),
            partition_data: (0..PARTITIONS).map(partition).collect(),
            ..Default::default()
        }],
    };
    let mut client = Client::connect(access).await?;
    client.wait_at_most(LIMIT);
    let (_, answer) = client.ask(12, &request).await?;
    let mut results = answer
        .responses
        .iter()
        .flat_map(|topic| &topic.partition_responses);
    results.try_for_each(|result| refuse(result.error_code, None, topic))
}

/// Comes back when the broker says so of every partition.
async fn all_end_at(access: &Access, topics: &[String], end: i64) -> Result<(), Failure> {
    // Whoever asks for all of them every few milliseconds keeps a broker from starting.
    let last = &topics[topics.len() - 1..];
    for (topics, from) in [(last, PARTITIONS - 1), (topics, 0)] {
        let look = async || ends_at(access, topics, from, end).await;
        let again = Again::every(PAUSE).within(LIMIT);
        again.settled(look, Result::is_err).await?;
    }
    Ok(())
}

async fn ends_at(access: &Access, topics: &[String], from: i32, end: i64) -> Result<(), Failure> {
    let partition = |partition_index| ListOffsetsPartition {
        partition_index,
        timestamp: LATEST,
        ..Default::default()
    };
    let topic = |name: &String| ListOffsetsTopic {
        name: name.clone(),
        partitions: (from..PARTITIONS).map(partition).collect(),
    };
    let question = ListOffsetsRequest {
        replica_id: -1,
        topics: topics.iter().map(topic).collect(),
        ..Default::default()
    };
    let (_, answer) = Client::connect(access).await?.ask(9, &question).await?;
    let results = answer.topics.iter().flat_map(|topic| &topic.partitions);
    let right = results.filter(|result| !result.error_code.is_error() && result.offset == end);
    match topics.len() * (from..PARTITIONS).len() - right.count() {
        0 => Ok(()),
        wrong => Err(Failure::Refused(format!(
            "{wrong} partitions do not end at offset {end}"
        ))),
    }
}
